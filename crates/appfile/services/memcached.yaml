version: "1.6"
image: memcached:{version}
variable: MEMCACHED_SERVERS
url: "{host}:11211"
# The image has no client, so bash relays lines to the server.
connect: >-
  bash -c 'exec 3<>/dev/tcp/127.0.0.1/11211;
  { while IFS= read -r line; do printf "%s\r\n" "$line"; done; printf "quit\r\n"; } <&0 >&3 & cat <&3'
app:
  cpus: 0.1
  mem: 128MiB
  ports: { memcached: { port: 11211, host: false } }
  user: memcache
  # A quarter of the memory is left for connections and the hash table. `recommend` relies on this share.
  run: exec memcached --memory-limit="$((${MARATHON_APP_RESOURCE_MEM%.*} * 3 / 4))"
  drainTimeout: 2s
  health: { tcp: true, interval: 10s, timeout: 10s, delay: 1s, maxFailures: 30 }

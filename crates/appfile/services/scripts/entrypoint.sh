# shellcheck shell=sh
# Images that extend an official one may have moved or renamed its entrypoint.
for entrypoint in /usr/local/bin/docker-entrypoint.sh /docker-entrypoint.sh /usr/local/bin/*entrypoint*; do
    [ ! -x "$entrypoint" ] || break
done

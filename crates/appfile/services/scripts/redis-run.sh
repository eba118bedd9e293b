# shellcheck shell=sh source-path=SCRIPTDIR
# Starts `$server`, which is Redis or Valkey.
set -e
. ./check-owner.sh
check_owner /data/appendonlydir
# A file keeps the password out of the process list. Without `save ""`, the volume would hold the data twice.
escaped=$(printf %s "$REDISCLI_AUTH" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g')
printf 'requirepass "%s"\nsave ""\n' "${escaped:?}" >/tmp/password.conf
# Given the bare name, an entrypoint prepares the volume and drops root. That of Redis 8 also loads its modules.
[ "$(id -u)" = 0 ] || [ -d /usr/local/lib/redis/modules ] || server=$(command -v "$server")
# A third of the memory is left for rewriting the log. `recommend` relies on this share.
exec docker-entrypoint.sh "$server" /tmp/password.conf --dir /data --appendonly yes \
    --maxmemory "$((${MARATHON_APP_RESOURCE_MEM%.*} * 2 / 3))mb" --maxmemory-policy "${MAXMEMORY_POLICY:-noeviction}"

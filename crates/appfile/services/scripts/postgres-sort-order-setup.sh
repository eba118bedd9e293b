# shellcheck shell=sh
# Writes postgres-sort-order.sh to a file, because a point-in-time recovery runs it too.
cat >/tmp/sort-order.sh <<'SCRIPT'
. ./postgres-sort-order.sh
SCRIPT
sort_order() { sh /tmp/sort-order.sh "$@"; }

# shellcheck shell=sh
# Overrides the settings of the server, a database or a role that would stop a superuser's script.
export PGOPTIONS='-c role=none -c default_transaction_read_only=off -c statement_timeout=0 -c client_min_messages=warning'
sql() { psql --no-psqlrc --quiet --no-align --tuples-only --set ON_ERROR_STOP=1 "$@"; }

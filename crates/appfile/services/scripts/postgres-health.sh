# shellcheck shell=sh source-path=SCRIPTDIR
set -e
. ./postgres-client.sh
pg_isready --host 127.0.0.1
[ ! -e /tmp/password-set ] || exit 0
# The image reads the password only on an empty volume, so the first check of each container sets it, through the
# trusted Unix socket. `\password` sends only a hash, but it reads lines.
case $POSTGRES_PASSWORD in
*[[:cntrl:]]*)
    sql <<'END'
SET log_statement = none;
\set password `printenv POSTGRES_PASSWORD`
ALTER ROLE app PASSWORD :'password';
END
    ;;
*) printf '%s\n' "$POSTGRES_PASSWORD" "$POSTGRES_PASSWORD" | sql --command '\password' ;;
esac
touch /tmp/password-set

# shellcheck shell=sh source-path=SCRIPTDIR
set -e
. ./postgres-client.sh
. ./postgres-user.sh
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
# A service that had replicas has a user for each password.
sql --set "user=$(user_of "$POSTGRES_PASSWORD")" <<'END'
. ./postgres-role-settings.sql
SELECT format('ALTER ROLE %I NOLOGIN PASSWORD NULL', rolname) FROM pg_roles
WHERE rolname ~ '^ekiden_[0-9a-f]{6}$' AND rolname <> :'user' AND rolcanlogin \gexec
END
touch /tmp/password-set

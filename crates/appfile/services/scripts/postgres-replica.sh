# shellcheck shell=sh source-path=SCRIPTDIR
# The replica command: retire|keep [GENERATION ROLE...], with the service's newest password on the standard input.
# Stores the role unless the volume has a later one, and prints the replica's state.
set -e
. ./postgres-client.sh
. ./postgres-user.sh
export PGCONNECT_TIMEOUT=3
volume=$PGDATA runtime=/tmp/replica passwords=$1
shift
if ! read -r supervisor 2>/dev/null <"$runtime/pid"; then
    printf '%s\n' 'activity starting' end
    exit
fi
NEW_PASSWORD=$(cat)

# Nothing is reported about a role until it is on the disk.
exec 9>"$runtime/lock"
flock 9
generation=0 role='' tries=0
[ ! -e "$volume/role" ] || read -r generation role <"$volume/role"
if [ $# -gt 0 ] && [ "$1" -ge "$generation" ] && [ "$*" != "$generation $role" ]; then
    printf '%s\n' "$*" >"$volume/role.new"
    sync "$volume/role.new"
    mv "$volume/role.new" "$volume/role"
    sync "$volume"
    read -r generation role <"$volume/role"
    tries=20
fi

is_applied() { { read -r applied && read -r barrier; } 2>/dev/null <"$runtime/applied" && [ "$applied" = "$role" ]; }
read -r target 2>/dev/null <"$runtime/target" || :
[ "${target:-}" = "$role" ] || kill -s USR2 "$supervisor"
until is_applied || [ $((tries -= 1)) -lt 0 ]; do sleep 0.05; done
[ -z "$role" ] || echo "role $generation $role"
! is_applied || echo "applied $barrier"
exec 9>&-

! read -r activity 2>/dev/null <"$runtime/activity" || echo "activity $activity"
[ ! -e "$runtime/copying" ] || echo copying
user=
[ -z "$NEW_PASSWORD" ] || user=$(user_of "$NEW_PASSWORD")
read -r known_user 2>/dev/null <"$runtime/user" || :
export NEW_PASSWORD
errors=$runtime/errors.$$
# A replication connection does not count toward max_connections, which the apps may have used up.
sql --dbname 'dbname=postgres replication=database' --field-separator ' ' --set "user=$user" --set "known=${known_user:-}" \
    --set "passwords=$passwords" --set "runtime=$runtime" 2>"$errors" <<'END' ||
\set system 'mod(system_identifier + 18446744073709551616, 18446744073709551616)'
SET statement_timeout = '3s';
SET synchronous_commit = local;
SET log_statement = none;
SET log_min_error_statement = panic;
SELECT NOT pg_is_in_recovery() AS is_primary, :'user' <> '' AND (:'user' <> :'known'
    OR NOT EXISTS (SELECT FROM pg_roles WHERE rolname = :'user' AND rolcanlogin)) AS lacks_user \gset
\if :is_primary
    BEGIN;
    \if :lacks_user
        \set password `printenv NEW_PASSWORD`
        SELECT format('CREATE ROLE %I', :'user') WHERE to_regrole(:'user') IS NULL \gexec
        SELECT NOT rolcanlogin AS is_disabled FROM pg_roles WHERE rolname = :'user' \gset
        \if :is_disabled
            -- A user that was retired or restored has outdated settings.
            DELETE FROM pg_db_role_setting WHERE setrole = to_regrole(:'user');
            COMMENT ON ROLE :"user" IS NULL;
            ALTER ROLE :"user" SET role = app;
        \endif
        ALTER ROLE :"user" SUPERUSER LOGIN PASSWORD :'password';
        ALTER ROLE app PASSWORD :'password';
    \endif
    . ./postgres-role-settings.sql
    COMMIT;
    \if :lacks_user
        \set ignored `echo :user >:runtime/user`
    \endif
    SELECT format('ALTER ROLE %I NOLOGIN PASSWORD NULL', rolname) FROM pg_roles
        WHERE :'passwords' = 'retire' AND :'user' NOT IN ('', rolname) AND rolname ~ '^ekiden_[0-9a-f]{6}$' AND rolcanlogin \gexec
    SELECT 'server', :system, true, pg_current_wal_flush_lsn() - '0/0', false FROM pg_control_system();
    SELECT 'standby', application_name, sync_state = 'sync', flush_lsn - '0/0', coalesce(replay_lsn - '0/0', 0) FROM pg_stat_replication
        WHERE application_name ~ '^ekiden_\w+$' AND state = 'streaming' AND flush_lsn IS NOT NULL;
\else
    SELECT 'server', :system, false, greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0',
        EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming' AND last_msg_receipt_time > now() - interval '3.5 s')
        FROM pg_control_system();
\endif
END
    [ -n "${activity:-}" ] || sed -n 's/.*\(FATAL\|ERROR\): */activity /p' "$errors"
rm "$errors"
echo end

# shellcheck shell=sh source-path=SCRIPTDIR
# Replaces everything in a new server with a dump of postgres-dump.sh, or `app` with an archive of pg_dump.
set -e
. ./postgres-client.sh
. ./restart.sh
export LC_ALL=C
wait_for_server() { until pg_isready --quiet --host 127.0.0.1; do sleep 0.2; done; }
# Limits a sed command to the lines that are not table data.
statements='/^COPY .* FROM stdin;$/,/^\\\.$/!'
# Functions in indexes, constraints and generated columns often rely on the default search path.
keep_search_path="$statements s/^(SELECT pg_catalog.set_config\('search_path', ')(', false\);)$/\1public\2/"

restore_settings() {
    : >/tmp/settings.conf
    while IFS= read -r line && [ -n "$line" ]; do
        setting=${line#-- setting: }
        case $setting in
        '-- version: '*) dumped_version=${line##* } && continue ;;
        esac
        case ${setting%% *} in
        # These refer to other machines or to files that a dump lacks. A copy must not write to the original's archive.
        archive_mode | archive_command | archive_library | synchronous_standby_names | ssl | hba_file | ident_file) continue ;;
        *.*) ;;
        # A later version may have removed the setting.
        *) sql --command "SHOW ${setting%% *}" </dev/null >/dev/null 2>&1 || continue ;;
        esac
        printf '%s\n' "$setting" >>/tmp/settings.conf
    done
    file=$(sql --command 'SHOW data_directory')/postgresql.auto.conf
    [ -s /tmp/settings.conf ] || grep -q '^[^#]' "$file" || return 0
    cat /tmp/settings.conf >"$file"
    sync "$file"
    sql --command 'SELECT pg_reload_conf()' >/dev/null
    restart_server
    wait_for_server
}

# Removes the databases and roles that the image has created. The dump recreates `postgres` and `template1` itself.
clear_server() {
    sql --dbname postgres --set "force=$force" <<'END'
SELECT format('ALTER DATABASE %I IS_TEMPLATE false', datname), format('DROP DATABASE %I%s', datname, :'force')
FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1') \gexec
\set roles 'FROM pg_roles WHERE rolname <> current_user AND rolname !~ ''^pg_'''
SELECT format('REASSIGN OWNED BY %1$I TO app; DROP OWNED BY %1$I', rolname) :roles \gexec
\connect template1
SELECT format('REASSIGN OWNED BY %1$I TO app; DROP OWNED BY %1$I; DROP ROLE %1$I', rolname) :roles \gexec
END
}

restore_server() {
    restore_settings
    clear_server
    # Since version 16, a grantor needs the ADMIN option, which older servers did not record.
    grantors=
    [ "${dumped_version:-0}" -ge 16 ] || [ "$version" -lt 16 ] || grantors='1,/^\\connect /s/^(GRANT .*) GRANTED BY .*;$/\1;/'
    # An extension's background worker may be connected to these databases.
    sed -E -e "$keep_search_path" -e "$grantors" -e "$statements s/^(DROP DATABASE (IF EXISTS )?(postgres|template1));$/\1$force;/" |
        sql --dbname postgres --output /dev/null --file - --command "DO \$\$ BEGIN
            IF current_setting('ekiden.complete', true) IS NULL THEN RAISE 'the dump is incomplete'; END IF; END \$\$"
}

# Earlier releases took such snapshots. They lack the roles that their row security policies name.
restore_archive() {
    sql --dbname postgres --command "DROP DATABASE app$force" --command 'CREATE DATABASE app TEMPLATE template0'
    name='([a-z0-9_$]+|"([^"]|"")+")'
    policy="^CREATE POLICY $name ON $name\.$name( AS RESTRICTIVE)?( FOR [A-Z]+)? TO ($name(, $name)*).*"
    {
        cat <<'SQL'
CREATE PROCEDURE pg_temp.create_roles(names text) LANGUAGE plpgsql AS $$ DECLARE name text; BEGIN
    FOR name IN SELECT (regexp_matches(names, '(?:"[^"]*")+|[^, ]+', 'g'))[1] LOOP
        IF to_regrole(name) IS NULL THEN EXECUTE 'CREATE ROLE ' || name; END IF;
    END LOOP;
END $$;
SQL
        { printf %s "$start" && cat; } | pg_restore --no-owner --no-privileges --file - |
            sed -E -e "$keep_search_path" -e "$statements {" -e "/$policy/{ h; s/$policy/CALL pg_temp.create_roles(\$names\$\9\$names\$);/p; g; }" -e '}'
    } | sql --output /dev/null
}

wait_for_server
version=$(sql --command "SELECT current_setting('server_version_num')::int / 10000" </dev/null)
force=
[ "$version" -lt 13 ] || force=' WITH (FORCE)'
# An archive starts with five letters, followed by bytes that a shell variable cannot hold.
start=$(dd bs=1 count=5 2>/dev/null)
if [ "$start" = '-- Ek' ]; then
    read -r line
    restore_server
else
    restore_archive
fi

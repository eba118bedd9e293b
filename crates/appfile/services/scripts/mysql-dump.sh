# shellcheck shell=sh source-path=SCRIPTDIR
# Writes the accounts and settings, the definitions, the rows from one transaction, and last the triggers and events.
set -e
. ./mysql-client.sh
is_ready
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# row_queries IS_ACCOUNTS
row_queries() {
    sql --init-command "SET @accounts = $1, @system_databases = '$system_databases'" <<'END'
. ./mysql-rows.sql
END
}

print_rows() {
    echo "SET NAMES utf8mb4, sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', time_zone = '+00:00', foreign_key_checks = 0;"
    echo '/*M!100201 SET check_constraint_checks = 0 */ /*M!101100 , system_versioning_insert_history = 1 */;'
    {
        echo "SET SESSION sql_mode = '', time_zone = '+00:00', character_set_results = binary, net_write_timeout = 86400,
            sql_select_limit = 18446744073709551615, sql_big_selects = 1
            /*M!100101 , max_statement_time = 0 */ /*!50708 , max_execution_time = 0 */;
            SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; START TRANSACTION WITH CONSISTENT SNAPSHOT;"
        cat
    } | sql_with_large_rows --skip-reconnect
}

definitions() {
    sql --execute "SELECT schema_name FROM information_schema.schemata WHERE schema_name NOT REGEXP '$system_databases'" | {
        set -- --user root --default-character-set utf8mb4 --no-data --skip-lock-tables --skip-comments --no-tablespaces \
            "$@" --databases --
        while IFS= read -r name; do set -- "$@" "$name"; done
        if [ "$flavor" = mariadb ]; then set -- mariadb-dump "$@"; else set -- mysqldump --set-gtid-purged=OFF "$@"; fi
        MYSQL_PWD=$password "$@"
    }
}

mariadb_settings() {
    sql <<'END'
SET sql_mode = '';
SELECT CONCAT('INSTALL PLUGIN IF NOT EXISTS ', name, ' SONAME ', QUOTE(dl), ';') FROM mysql.plugin;
SELECT CONCAT('UPDATE mysql.global_priv SET priv = JSON_MERGE_PATCH(priv, ',
    QUOTE(JSON_REMOVE(priv, '$.access', '$.version_id', '$.plugin', '$.authentication_string', '$.auth_or', '$.password_last_changed')),
    ') WHERE user = ''app'' AND host = ''%'';')
FROM mysql.global_priv WHERE user = 'app' AND host = '%';
END
}

# A later version may have removed a variable, and the image may have installed a plugin.
mysql_settings() {
    sql <<'END'
SET sql_mode = '';
SELECT CONCAT('SET @statement = IF(', wanted, ', ', QUOTE(statement), ', ''DO 0''); PREPARE setting FROM @statement; EXECUTE setting;')
FROM (
    SELECT 1 AS place, CONCAT('NOT EXISTS (SELECT 1 FROM information_schema.plugins WHERE plugin_name = ', QUOTE(name), ')') AS wanted,
        CONCAT('INSTALL PLUGIN ', name, ' SONAME ', QUOTE(dl)) AS statement
    FROM mysql.plugin
    UNION ALL
    SELECT 2, CONCAT('EXISTS (SELECT 1 FROM performance_schema.global_variables WHERE variable_name = ', QUOTE(variable_name), ')'),
        CONCAT('SET PERSIST_ONLY ', variable_name, ' = ', IF(variable_value REGEXP '^-?[0-9]+([.][0-9]+)?$', variable_value, QUOTE(variable_value)))
    FROM performance_schema.persisted_variables
) AS settings ORDER BY place;
SELECT CONCAT('CREATE TABLESPACE `', REPLACE(name, '`', '``'), '`;')
FROM information_schema.innodb_tablespaces WHERE space_type = 'General' AND name <> 'mysql';
SELECT CONCAT('ALTER USER ''app''@''%'' WITH MAX_QUERIES_PER_HOUR ', max_questions, ' MAX_UPDATES_PER_HOUR ', max_updates,
    ' MAX_CONNECTIONS_PER_HOUR ', max_connections, ' MAX_USER_CONNECTIONS ', max_user_connections, ';')
FROM mysql.user WHERE user = 'app' AND host = '%';
END
}

# Sequences are not transactional. Reading them after the rows keeps them ahead of every value in use.
mariadb_last() {
    sql <<'END' | sql
SET sql_mode = '';
SELECT CONCAT('SELECT CONCAT(''DO SETVAL('', _utf8mb4 0x', HEX(id), ', '', '', next_not_cached_value, '', 0, '', cycle_count, '');'') FROM ', id, ';')
FROM (SELECT CONCAT('`', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '`') AS id
    FROM information_schema.tables WHERE table_type = 'SEQUENCE') AS sequences;
END
}

mysql_last() {
    sql <<'END'
/*!80022 SELECT CONCAT('ALTER DATABASE `', REPLACE(schema_name, '`', '``'), '` READ ONLY = 1;')
FROM information_schema.schemata_extensions WHERE options LIKE '%READ ONLY=1%' */;
END
}

row_queries FALSE >"$work/queries"
definitions --add-drop-database --routines --skip-triggers >"$work/tables"
definitions --no-create-db --no-create-info --triggers --events >"$work/triggers"
row_queries FALSE >"$work/queries-after"
if [ "$(cksum <"$work/queries")" != "$(cksum <"$work/queries-after")" ]; then
    echo 'a table was created, changed or dropped while the dump started; try again' >&2
    exit 1
fi

echo "-- Ekiden $flavor dump"
row_queries TRUE | print_rows
"${flavor}_settings"
echo 'FLUSH PRIVILEGES;'
echo '-- End of accounts and settings'
echo 'SET innodb_strict_mode = 0 /*!80400 , restrict_fk_on_non_standard_key = 0 */;'
cat "$work/tables"
print_rows <"$work/queries"
cat "$work/triggers"
"${flavor}_last"
echo '-- Dump completed'

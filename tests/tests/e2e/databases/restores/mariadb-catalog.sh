# shellcheck shell=bash
# Prints every definition and account, and a checksum of each table.
set -euo pipefail
export MYSQL_PWD=${MARIADB_PASSWORD:-$MYSQL_PASSWORD}
sql() { mysql --user root --default-character-set utf8mb4 --skip-column-names "$@"; }
mapfile -t databases < <(sql -e 'SHOW DATABASES' | grep -vxE 'mysql|sys|(information|performance)_schema')
mysqldump --user root --no-data --routines --events --skip-comments --databases -- "${databases[@]}" |
    sed 's/ CHARACTER SET utf8mb4 COLLATE/ COLLATE/'
sql <<'END' | sql | sed -E "/app.@/s/IDENTIFIED (BY PASSWORD|WITH '[^']*' AS) '.*'//"
SELECT CONCAT('CHECKSUM TABLE `', table_schema, '`.`', table_name, '` EXTENDED;') FROM information_schema.tables
WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND table_schema NOT IN ('mysql', 'sys', 'performance_schema') ORDER BY BINARY table_name;
SELECT CONCAT('SHOW GRANTS FOR `', user, '`@`', host, '`; SHOW CREATE USER `', user, '`@`', host, '`;') FROM mysql.user
WHERE host = '%' ORDER BY user;
END
sql <<'END'
SHOW GRANTS FOR readers;
SELECT small + 0e0, fixed + 0e0, large, HEX(note), HEX(raw), doc FROM app.kinds;
SELECT @@max_connections, @@sql_mode, @@long_query_time, @@max_allowed_packet;
/*M! SELECT *, row_start, row_end FROM app.prices FOR SYSTEM_TIME ALL ORDER BY id, row_end */;
/*M! SELECT next_not_cached_value FROM app.tickets */;
END

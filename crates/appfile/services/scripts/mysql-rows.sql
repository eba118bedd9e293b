-- Prints, for each table, the queries that print its rows as INSERT statements. With @accounts, it does so for the
-- grant tables instead. mysqldump cannot do this job: it rounds FLOAT values to six digits.
SET SESSION sql_mode = '', group_concat_max_len = 16777216, sql_select_limit = 18446744073709551615;
SET @has_history = FALSE /*M!101100 OR TRUE */;
-- A current row ends at the largest timestamp, which depends on the version.
SET @row_end = 'IF(UNIX_TIMESTAMP(row_end) IN (2147483647.999999, 4294967295.999999), ''DEFAULT'', QUOTE(CAST(row_end AS CHAR)))';
WITH
all_tables AS (
    SELECT CAST(CONCAT('`', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '`') AS BINARY) AS id,
        table_name AS name, table_type = 'SYSTEM VERSIONED' AND @has_history AS is_versioned
    FROM information_schema.tables
    -- The rows of these engines are in other tables or servers.
    WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')
        AND IFNULL(engine, '') NOT IN ('MRG_MYISAM', 'MRG_MyISAM', 'FEDERATED', 'CONNECT', 'SPIDER', 'OQGRAPH')
        AND IF(@accounts, table_schema = 'mysql' AND table_name IN ('user', 'global_priv', 'global_grants', 'db',
            'tables_priv', 'columns_priv', 'procs_priv', 'proxies_priv', 'roles_mapping', 'role_edges', 'default_roles',
            'servers'), table_schema NOT REGEXP @system_databases)
),
all_columns AS (
    SELECT CAST(CONCAT('`', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '`') AS BINARY) AS id,
        CONCAT('`', REPLACE(column_name, '`', '``'), '`') AS name, ordinal_position AS place,
        CASE
            -- History by transaction ID has no meaning on another server.
            WHEN generation_expression IN ('ROW START', 'ROW END') AND data_type = 'timestamp' AND @has_history
                THEN generation_expression
            WHEN generation_expression <> '' THEN 'generated'
            WHEN data_type = 'float' THEN 'float'
            WHEN data_type IN ('bit', 'enum', 'set', 'year') THEN 'unsigned'
            WHEN data_type REGEXP '^((tiny|small|medium|big)?int|decimal|double)$' THEN 'number'
            WHEN data_type REGEXP '^(date|time|json|inet|uuid)' THEN 'text'
            ELSE 'bytes'
        END AS kind,
        generation_expression <=> 'ROW END' AS is_row_end
    FROM information_schema.columns
    WHERE IF(@accounts, table_schema = 'mysql', table_schema NOT REGEXP @system_databases)
),
lists AS (
    SELECT id,
        GROUP_CONCAT(name ORDER BY place) AS names,
        GROUP_CONCAT(IF(kind IN ('bytes', 'text'), CONCAT('IFNULL(LENGTH(', name, '), 0) + 12'), '24') SEPARATOR ' + ') AS size,
        GROUP_CONCAT(CASE kind
            WHEN 'generated' THEN '''DEFAULT'''
            WHEN 'float' THEN CONCAT(name, ' + 0e0')
            WHEN 'unsigned' THEN CONCAT('CAST(', name, ' AS UNSIGNED)')
            WHEN 'number' THEN name
            -- MySQL's QUOTE takes only text, and any bytes are valid Latin-1.
            WHEN 'bytes' THEN CONCAT('IF(', name, ' IS NULL, '''', ''_binary''), QUOTE(CONVERT(CAST(', name, ' AS BINARY) USING latin1))')
            WHEN 'ROW END' THEN REPLACE(@row_end, 'row_end', name)
            ELSE CONCAT('QUOTE(CAST(', name, ' AS CHAR))')
        END ORDER BY place SEPARATOR ', '','', ') AS fields,
        MAX(kind = 'ROW END') AS has_period, MAX(is_row_end) AS declares_period
    FROM all_columns GROUP BY id
),
-- The server's own accounts stay as they are, and so do the passwords of `app` and `root`.
filters AS (
    SELECT id, is_versioned, CASE
        WHEN NOT @accounts OR name IN ('role_edges', 'servers') THEN ''
        ELSE CONCAT(' WHERE user NOT IN (''mysql.sys'', ''mysql.session'', ''mysql.infoschema'', ''mariadb.sys'', ''healthcheck'')',
            IF(name IN ('user', 'global_priv', 'global_grants'), ' AND (user, host) NOT IN ((''app'', ''%''), (''root'', ''localhost''))', ''))
    END AS filter
    FROM all_tables
),
-- A versioned table that declares no period has two columns that the catalog does not list.
parts AS (
    SELECT id, filter, size,
        CONCAT(names, IF(is_versioned AND NOT declares_period, ',row_start,row_end', '')) AS names,
        CONCAT(fields, IF(is_versioned AND NOT declares_period, CONCAT(', '','', QUOTE(CAST(row_start AS CHAR)), '','', ', @row_end), '')) AS fields,
        IF(is_versioned AND (has_period OR NOT declares_period), ' FOR SYSTEM_TIME ALL', '') AS history
    FROM filters LEFT JOIN lists USING (id)
)
-- Each INSERT holds one row and about a megabyte more.
SELECT CONCAT(
    'SELECT ', QUOTE(IF(@accounts, CONCAT('DELETE FROM ', id, filter), 'DO 0')), '; SET @size = 1e9; ',
    'SELECT IF((@size := IF(@size + ', size, ' > 1e6, 0, @size + ', size, ')) = 0, ',
    QUOTE(CONCAT('; INSERT INTO ', id, ' (', names, ') VALUES (')), ', '',(''), ', fields, ', '')'' FROM ', id, history, filter,
    '; SELECT '';'';')
FROM parts ORDER BY id;

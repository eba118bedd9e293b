-- The steps of postgres-sort-order.sh in one database. The variable `step` names one, which concerns the collations of `providers`.
SET search_path = pg_catalog, public;
SELECT current_setting('server_version_num')::int >= 150000 AS has_database_version, :'step' = 'measure' AS measure,
    :'step' = 'examine' AS examine, :'step' = 'rebuild' AS rebuild, :'step' = 'refresh' AS refresh \gset
-- Columns that only some versions have are read through JSON. The collation 100 stands for the database's locale.
SELECT format($$WITH collations AS (
    SELECT * FROM (
        SELECT oid, collprovider::text AS provider, collcollate::text AS locale, collctype::text AS ctype, collversion AS version
        FROM pg_collation WHERE oid IN (SELECT attcollation FROM pg_attribute UNION SELECT unnest(indcollation::oid[]) FROM pg_index)
        UNION ALL
        SELECT 100, coalesce(to_jsonb(d) ->> 'datlocprovider', 'c'), datcollate::text, datctype::text, to_jsonb(d) ->> 'datcollversion'
        FROM pg_database d WHERE datname = current_database()
    ) AS used
    WHERE strpos(%L, provider) > 0 AND (provider = 'i' OR locale NOT IN ('C', 'POSIX') OR ctype NOT IN ('C', 'POSIX'))
), indexes AS (
    SELECT indexrelid::regclass AS id, indrelid, relam FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid
    WHERE relkind = 'i' AND relpersistence <> 't' AND indisvalid AND indexrelid >= 16384 AND EXISTS (
        SELECT FROM collations WHERE collations.oid = ANY (indcollation::oid[])
            OR concat(indexprs, indpred) ~ (':inputcollid ' || collations.oid || ' '))
)$$, :'providers') AS affected \gset

\if :measure
    :affected SELECT 'linguistic' FROM collations WHERE provider = 'c' AND locale !~* '^(C|POSIX)($|\.)';
    :affected SELECT 'bytes ' || coalesce(sum(pg_table_size(oid) + 1), 0) FROM pg_class WHERE oid IN (SELECT indrelid FROM indexes);
\endif

\if :examine
    \if :has_database_version
        -- glibc reports a version, and musl does not.
        :affected SELECT CASE WHEN version IS NULL OR actual IS NULL
            THEN format('conflict the database %I was created with another C library', current_database())
            ELSE 'outdated ' || provider END
        FROM collations, pg_database_collation_actual_version((SELECT oid FROM pg_database WHERE datname = current_database())) AS actual
        WHERE oid = 100 AND version IS DISTINCT FROM actual;
    \else
        -- The collation that initdb has imported for the same locale has the version.
        :affected SELECT CASE WHEN pg_collation_actual_version(imported.oid) IS NULL
            THEN format('conflict the database %I was created with another C library', current_database())
            ELSE 'outdated c' END
        FROM collations JOIN pg_collation imported ON collprovider = 'c' AND collcollate::text = locale
        WHERE collations.oid = 100 AND collversion IS NOT NULL
            AND CASE WHEN collcollate::text = locale THEN collversion IS DISTINCT FROM pg_collation_actual_version(imported.oid) END;
    \endif
    :affected SELECT 'outdated ' || provider FROM collations
    WHERE CASE WHEN oid <> 100 AND version IS NOT NULL THEN version IS DISTINCT FROM pg_collation_actual_version(oid) END;

    :affected SELECT EXISTS (SELECT FROM indexes) AS has_indexes,
        EXISTS (SELECT FROM pg_available_extensions WHERE name = 'amcheck') AS has_amcheck \gset
    \if :has_indexes
        \if :has_amcheck
            BEGIN;
            -- Keeps the user's event triggers from firing.
            SET LOCAL session_replication_role = replica;
            CREATE EXTENSION IF NOT EXISTS amcheck SCHEMA pg_catalog;
            CREATE FUNCTION pg_temp.is_sorted(id regclass) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
                EXECUTE format('SELECT %s.bt_index_check($1)', (SELECT extnamespace::regnamespace FROM pg_extension WHERE extname = 'amcheck')) USING id;
                RETURN true;
            EXCEPTION WHEN index_corrupted THEN RETURN false;
            END $$;
            -- Another order shows in almost any index, so the smallest ones keep the start short.
            :affected SELECT format('conflict the index %s of the database %I is in another order', id, current_database())
            FROM (
                SELECT id, sum(pg_relation_size(id)) OVER (ORDER BY pg_relation_size(id), id) - pg_relation_size(id) AS checked_bytes
                FROM indexes WHERE relam = (SELECT oid FROM pg_am WHERE amname = 'btree')
            ) AS smallest
            WHERE CASE WHEN checked_bytes < pg_size_bytes('64MB') THEN NOT pg_temp.is_sorted(id) END LIMIT 1;
            ROLLBACK;
        \else
            :affected SELECT 'outdated ' || provider FROM collations;
        \endif
    \endif
\endif

\if :rebuild
    :affected SELECT 'REINDEX INDEX ' || id FROM indexes \gexec
\endif

-- REFRESH VERSION rejects a change between a library that has versions and one that has none.
\if :refresh
    :affected UPDATE pg_collation SET collversion = pg_collation_actual_version(oid)
    WHERE oid <> 100 AND (oid IN (SELECT oid FROM collations) OR collcollate::text IN (SELECT locale FROM collations));
    \if :has_database_version
        UPDATE pg_database SET datcollversion = pg_database_collation_actual_version(oid) WHERE datname = current_database();
    \endif
\endif

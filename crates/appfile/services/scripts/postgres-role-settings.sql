-- PostgreSQL applies only the settings of the role that logs in, so each password's user gets those of `app`. What was
-- changed on such a user goes to `app` first, and so outlives the user. Its comment has the settings that it last got.
-- Settings are JSON objects with keys such as `0 search_path`, where the number is that of a database, or 0 for all.
-- Older servers split a replication connection's query at a semicolon in dollar quotes, so psql quotes the block.
SELECT '
DECLARE
    app oid := to_regrole(''app'');
    acts_as_app jsonb := ''{"0 role": "app"}'';
    login record;
    settings jsonb;
    wanted jsonb;
    outdated oid[];
    changed oid[];
BEGIN
    -- The first pass takes no lock, and usually finds nothing to do.
    FOR pass IN 1..2 LOOP
        SELECT jsonb_object_agg(setrole::text, own) INTO settings FROM (
            SELECT setrole, jsonb_object_agg(setdatabase || '' '' || split_part(entry, ''='', 1), substr(entry, strpos(entry, ''='') + 1)) AS own
            FROM pg_db_role_setting, unnest(setconfig) AS entry GROUP BY setrole
        ) AS roles;
        wanted := coalesce(settings -> app::text, ''{}'');
        FOR login IN
            SELECT coalesce(settings -> oid::text, ''{}'') AS own,
                coalesce(substring(shobj_description(oid, ''pg_authid'') FROM ''^Settings of app: (.*)'')::jsonb, acts_as_app) AS copied
            FROM pg_roles WHERE rolname ~ ''^ekiden_[0-9a-f]{6}$'' AND rolcanlogin ORDER BY oid
        LOOP
            wanted := wanted - ARRAY(SELECT key FROM jsonb_each(login.copied) WHERE NOT login.own ? key) || (
                SELECT coalesce(jsonb_object_agg(key, value), ''{}'') FROM jsonb_each(login.own) WHERE value IS DISTINCT FROM login.copied -> key);
        END LOOP;
        outdated := ARRAY(
            SELECT oid FROM pg_roles WHERE rolname ~ ''^ekiden_[0-9a-f]{6}$'' AND rolcanlogin
            AND (settings -> oid::text, shobj_description(oid, ''pg_authid''))
                IS DISTINCT FROM (acts_as_app || wanted, ''Settings of app: '' || (acts_as_app || wanted)::text));
        IF outdated = ''{}'' THEN RETURN; END IF;
        LOCK pg_db_role_setting IN SHARE ROW EXCLUSIVE MODE NOWAIT;
    END LOOP;
    changed := CASE wanted WHEN coalesce(settings -> app::text, ''{}'') THEN outdated ELSE outdated || app END;
    -- ALTER ROLE would parse the stored values again, which changes lists such as search_path.
    DELETE FROM pg_db_role_setting WHERE setrole = ANY (changed);
    INSERT INTO pg_db_role_setting
    SELECT split_part(key, '' '', 1)::oid, id, array_agg(split_part(key, '' '', 2) || ''='' || value ORDER BY key LIKE ''% role'', key)
    FROM unnest(changed) AS id, jsonb_each_text(CASE id WHEN app THEN wanted ELSE acts_as_app || wanted END) GROUP BY 1, 2;
    FOR login IN SELECT unnest(outdated)::regrole AS name LOOP
        EXECUTE format(''COMMENT ON ROLE %s IS %L'', login.name, ''Settings of app: '' || (acts_as_app || wanted)::text);
    END LOOP;
-- A failure must not make the server look dead. The next probe tries again.
EXCEPTION WHEN OTHERS THEN
    RAISE LOG ''cannot copy the settings of the role app: %'', SQLERRM;
END' AS share_settings \gset
DO :'share_settings';

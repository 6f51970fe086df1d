-- Lists what a move would lose or change in one database and its server, as one line of JSON.
-- It only reads, and works from PostgreSQL 10 on. The CLI has the words for each kind.
SET default_transaction_read_only = on;
SET search_path = pg_catalog, pg_temp;
SET client_encoding = UTF8;
SET role = none;
SET statement_timeout = 0;

WITH server_findings (kind, name) AS (
    SELECT 'superuser', rolname::text FROM pg_roles WHERE rolsuper AND rolname <> session_user
    UNION ALL SELECT 'replication', rolname FROM pg_roles
    WHERE rolreplication AND rolname <> session_user
    UNION ALL SELECT 'membership', format('%s in %s', member::regrole, roleid::regrole)
    FROM pg_auth_members
    WHERE pg_get_userbyid(roleid) ~ '^pg_(.*_server_(files|program)|create_subscription)$'
    UNION ALL SELECT 'no-password', rolname FROM pg_authid
    WHERE rolcanlogin AND rolpassword IS NULL AND rolname <> session_user
    UNION ALL SELECT 'tablespace', spcname FROM pg_tablespace WHERE spcname !~ '^pg_'
    UNION ALL SELECT 'slot', slot_name FROM pg_replication_slots WHERE NOT temporary
    UNION ALL SELECT 'subscription', subname FROM pg_subscription
    UNION ALL SELECT 'prepared-transaction', gid FROM pg_prepared_xacts
    UNION ALL SELECT 'standby', 'recovery' WHERE pg_is_in_recovery()
    UNION ALL SELECT 'closed-database', datname FROM pg_database
    WHERE datname <> 'template0' AND (NOT datallowconn OR datconnlimit = -2)
    UNION ALL SELECT 'alter-system', name FROM pg_file_settings
    WHERE sourcefile ~ '/postgresql\.auto\.conf$'
    -- The excluded lines are from initdb and the image. The trial checks those that affect data.
    UNION SELECT 'configuration', name FROM pg_file_settings
    WHERE current_setting('config_file') = current_setting('data_directory') || '/postgresql.conf'
        AND sourcefile !~ '/postgresql\.auto\.conf$'
        AND (name, setting) <> ('max_connections', '100')
        AND name !~* '^(listen_addresses|shared_buffers|m.._wal_size|lc_.*|port)$'
        AND name !~* '^(dynamic_shared_memory_type|(log_)?timezone|datestyle|password_encryption)$'
        AND name !~* '^(default_text_search_config|autovacuum_worker_slots|unix_socket_.*)$'
    UNION ALL SELECT 'setting',
        format('%s of %s', option_name, coalesce(rolname, datname, 'all roles'))
    FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole
        LEFT JOIN pg_database d ON d.oid = setdatabase, pg_options_to_table(setconfig)
    WHERE (setrole, setdatabase) = (0, 0) OR option_name IN (
        SELECT name FROM pg_settings WHERE context <> 'user' AND name !~ '^(log|track)_')
    UNION ALL SELECT 'setting', 'GRANT ON PARAMETER to ' || refobjid::regrole FROM pg_shdepend
    WHERE classid::regclass::text = 'pg_parameter_acl'
),
-- Only a superuser can create these. PostgreSQL's own objects have OIDs below 16384.
privileged (class, id) AS (
    SELECT tableoid, oid FROM pg_event_trigger
    UNION ALL SELECT tableoid, oid FROM pg_publication
    UNION ALL SELECT tableoid, oid FROM pg_foreign_data_wrapper
    UNION ALL SELECT tableoid, oid FROM pg_foreign_server
    UNION ALL SELECT tableoid, oid FROM pg_language
    UNION ALL SELECT tableoid, oid FROM pg_am
    UNION ALL SELECT tableoid, oid FROM pg_opfamily
    UNION ALL SELECT tableoid, oid FROM pg_ts_parser
    UNION ALL SELECT tableoid, oid FROM pg_ts_template
    UNION ALL SELECT tableoid, oid FROM pg_cast
    WHERE castmethod = 'b' OR greatest(castsource, casttarget) < 16384
    UNION ALL SELECT p.tableoid, p.oid FROM pg_proc p JOIN pg_language l ON l.oid = prolang
    WHERE (proleakproof OR NOT lanpltrusted) AND prosrc <> 'aggregate_dummy'
        OR pronamespace = 'pg_catalog'::regnamespace
    UNION ALL SELECT tableoid, oid FROM pg_ts_config WHERE cfgnamespace = 'pg_catalog'::regnamespace
),
-- A superuser owns the built-in objects and those of extensions, so only it can change their grants.
builtin_grants (class, id, acl, initial) AS (
    SELECT class, id, acl, coalesce(initprivs, acldefault(type::"char", owner))
    FROM (
        SELECT tableoid, oid, pronamespace, proacl, 'f', proowner FROM pg_proc
        UNION ALL SELECT tableoid, oid, relnamespace, relacl,
            CASE relkind WHEN 'S' THEN 's' ELSE 'r' END, relowner FROM pg_class
        UNION ALL SELECT tableoid, oid, oid, nspacl, 'n', nspowner FROM pg_namespace
        UNION ALL SELECT tableoid, oid, 0, lanacl, 'l', lanowner FROM pg_language
    ) objects (class, id, namespace, acl, type, owner)
        LEFT JOIN pg_init_privs ON (classoid, objoid, objsubid) = (class, id, 0)
    WHERE acl <> '{}' AND (namespace = 'pg_catalog'::regnamespace OR EXISTS (
        SELECT FROM pg_depend WHERE classid = class AND objid = id AND deptype = 'e'))
),
database_findings (kind, name) AS (
    SELECT 'object', pg_describe_object(class, id, 0) FROM privileged
    WHERE id >= 16384 AND NOT EXISTS (
        SELECT FROM pg_depend WHERE classid = class AND objid = id AND deptype IN ('e', 'i'))
    UNION ALL SELECT 'object', 'security label of ' || pg_describe_object(classoid, objoid, objsubid)
    FROM pg_seclabel
    -- A grant adds nothing if PUBLIC has that privilege anyway, or if it is to write to a view.
    UNION SELECT 'grant', pg_describe_object(class, id, 0) FROM builtin_grants, aclexplode(acl) g
    WHERE NOT EXISTS (
        SELECT FROM aclexplode(nullif(initial, '{}')) i
        WHERE i.grantee IN (0, g.grantee) AND i.privilege_type = g.privilege_type)
        AND (privilege_type = 'SELECT' OR pg_describe_object(class, id, 0) !~ '^view')
    UNION SELECT 'grant', pg_describe_object(class, id, 0)
    FROM builtin_grants, aclexplode(nullif(initial, '{}')) i
    WHERE grantee = 0 AND NOT EXISTS (
        SELECT FROM aclexplode(acl) g WHERE g.grantee = 0 AND g.privilege_type = i.privilege_type)
    UNION ALL SELECT 'oids', oid::regclass::text FROM pg_class c
    WHERE oid >= 16384 AND to_json(c) ->> 'relhasoids' = 'true'
    UNION ALL SELECT 'libc-collation', collname FROM pg_collation c
    WHERE collprovider = 'c' AND collcollate !~* '^(C|POSIX|C\.UTF-?8)$' AND EXISTS (
        SELECT FROM pg_depend WHERE refclassid = c.tableoid AND refobjid = c.oid AND deptype = 'n')
    UNION ALL SELECT 'locale', datcollate FROM pg_database d
    WHERE datname = current_database() AND datname !~ '^template' AND 'a' < 'B'
        AND coalesce(to_json(d) ->> 'datlocprovider', 'c') = 'c'
    UNION ALL SELECT CASE relkind WHEN 'm' THEN 'materialized-view' ELSE 'unlogged' END,
        oid::regclass::text
    FROM pg_class WHERE relkind = 'r' AND relpersistence = 'u' OR relkind = 'm' AND relispopulated
)
SELECT json_build_object(
    'major', current_setting('server_version_num')::int / 10000,
    'bytes', pg_database_size(current_database()),
    'relations', (SELECT count(*) FROM pg_class WHERE oid >= 16384),
    'databases', ARRAY(
        SELECT datname FROM pg_database
        WHERE datname <> 'template0' AND datallowconn AND datconnlimit <> -2 ORDER BY 1),
    'extensions', ARRAY(SELECT extname FROM pg_extension WHERE extname <> 'plpgsql'),
    'findings', ARRAY(
        SELECT json_build_object('kind', kind, 'name', name, 'database', NULL) FROM server_findings
        WHERE current_database() = 'postgres'
        UNION ALL SELECT json_build_object('kind', kind, 'name', name, 'database', current_database())
        FROM database_findings));

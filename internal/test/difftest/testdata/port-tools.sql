-- What DBeaver, pgAdmin, SQLAlchemy, JDBC and monitoring ask of the catalogs.
CREATE TABLE region (code char(2) PRIMARY KEY, title text NOT NULL DEFAULT 'none');
CREATE TABLE city (id int GENERATED ALWAYS AS IDENTITY (START WITH 10 INCREMENT BY 5), region char(2) REFERENCES region ON UPDATE CASCADE ON DELETE SET NULL, name varchar(40) COLLATE "C", area numeric(9,3), tags text[], big boolean GENERATED ALWAYS AS (area > 100) STORED, CONSTRAINT city_pk PRIMARY KEY (id), CONSTRAINT city_name UNIQUE (region, name), CONSTRAINT area_ok CHECK (area > 0 AND area < 10000));
CREATE VIEW big_city AS SELECT id, name FROM city WHERE big;
CREATE MATERIALIZED VIEW city_count AS SELECT region, count(*) AS n FROM city GROUP BY region;
CREATE SEQUENCE tickets AS integer START 5 MINVALUE 1 MAXVALUE 100 CACHE 1;
COMMENT ON TABLE city IS 'places';
COMMENT ON CONSTRAINT area_ok ON city IS 'in km²';
-- DBeaver
SELECT db.datname, db.encoding, db.datistemplate FROM pg_catalog.pg_database db WHERE datallowconn AND NOT datistemplate AND datname = current_database() || 'x';
SELECT n.nspname, d.description FROM pg_catalog.pg_namespace n LEFT OUTER JOIN pg_catalog.pg_description d ON d.objoid=n.oid AND d.objsubid=0 AND d.classoid='pg_namespace'::regclass WHERE n.nspname IN ('public', 'pg_catalog', 'information_schema') ORDER BY nspname;
SELECT c.relname, c.relkind, c.relpersistence, c.relhasindex, c.relchecks, c.relnatts, c.relrowsecurity, c.relhastriggers IS NOT NULL AS t, c.relispartition, c.relreplident, d.description, pg_catalog.pg_get_expr(c.relpartbound, c.oid) as partition_expr, pg_catalog.pg_get_partkeydef(c.oid) as partition_key FROM pg_catalog.pg_class c LEFT OUTER JOIN pg_catalog.pg_description d ON d.objoid=c.oid AND d.objsubid=0 AND d.classoid='pg_class'::regclass WHERE c.relnamespace=current_schema()::regnamespace AND c.relkind not in ('i','I','c') ORDER BY 1;
SELECT a.attname, a.attnum, a.attlen, a.atttypmod, a.attndims, a.attbyval, a.attalign, a.attstorage, a.attnotnull, a.atthasdef, a.attidentity, a.attgenerated, a.attislocal, a.attinhcount, pg_catalog.pg_get_expr(ad.adbin, ad.adrelid, true) as def_value, dsc.description FROM pg_catalog.pg_attribute a INNER JOIN pg_catalog.pg_class c ON (a.attrelid=c.oid) LEFT OUTER JOIN pg_catalog.pg_attrdef ad ON (a.attrelid=ad.adrelid AND a.attnum = ad.adnum) LEFT OUTER JOIN pg_catalog.pg_description dsc ON (c.oid=dsc.objoid AND a.attnum = dsc.objsubid) WHERE NOT a.attisdropped AND c.oid='city'::regclass AND a.attnum > 0 ORDER BY a.attnum;
SELECT c.conname, c.contype, t.relname as tabrelname, rt.relname, d.description, pg_get_constraintdef(c.oid) AS def, case when c.contype='c' then "substring"(pg_get_constraintdef(c.oid), 7) else null end consrc_copy FROM pg_catalog.pg_constraint c INNER JOIN pg_catalog.pg_class t ON t.oid=c.conrelid LEFT OUTER JOIN pg_catalog.pg_class rt ON rt.oid=c.confrelid LEFT OUTER JOIN pg_catalog.pg_description d ON d.objoid=c.oid AND d.objsubid=0 AND d.classoid='pg_constraint'::regclass WHERE c.conrelid='city'::regclass ORDER BY 1;
SELECT i.indkey as keys, i.indisunique, i.indisprimary, i.indnatts, i.indnkeyatts, i.indoption, c.relname, tc.relname as tabrelname, pg_catalog.pg_get_expr(i.indpred, i.indrelid) as pred_expr, pg_catalog.pg_get_expr(i.indexprs, i.indrelid, true) as expr, pg_catalog.pg_stat_get_numscans(i.indexrelid) >= 0 as scans FROM pg_catalog.pg_index i INNER JOIN pg_catalog.pg_class c ON c.oid=i.indexrelid INNER JOIN pg_catalog.pg_class tc ON tc.oid=i.indrelid WHERE i.indrelid='city'::regclass ORDER BY c.relname;
--@ differs: built-in types have no descriptions
SELECT t.typname, t.typtype, t.typcategory, t.typlen, c.relkind, format_type(nullif(t.typbasetype, 0), t.typtypmod) as base_type_name, d.description FROM pg_catalog.pg_type t LEFT OUTER JOIN pg_catalog.pg_type et ON et.oid=t.typelem LEFT OUTER JOIN pg_catalog.pg_class c ON c.oid=t.typrelid LEFT OUTER JOIN pg_catalog.pg_description d ON t.oid=d.objoid WHERE t.typname IN ('int4', 'text', 'bool', 'numeric', 'timestamptz', 'uuid', 'jsonb') AND (c.relkind IS NULL OR c.relkind = 'c') AND (et.typcategory IS NULL OR et.typcategory <> 'C') ORDER BY 1;
SELECT x.tgname, p.proname FROM pg_catalog.pg_trigger x LEFT OUTER JOIN pg_catalog.pg_proc p ON p.oid=x.tgfoid WHERE x.tgrelid='region'::regclass AND NOT x.tgisinternal;
SELECT i.inhrelid::regclass, i.inhseqno FROM pg_catalog.pg_inherits i WHERE i.inhparent = 'city'::regclass;
SELECT * FROM pg_catalog.pg_event_trigger;
SELECT pg_catalog.pg_get_viewdef('big_city'::regclass, true);
SELECT DISTINCT dep.deptype, dep.classid::regclass, cl.relname FROM pg_catalog.pg_depend dep LEFT JOIN pg_class cl ON dep.objid=cl.oid WHERE dep.refobjid='city'::regclass AND dep.classid='pg_class'::regclass AND cl.relname !~ '^pg_toast' ORDER BY 1, 3;
SELECT amname, amtype FROM pg_catalog.pg_am WHERE amname IN ('btree', 'heap') ORDER BY 1;
SELECT lanname, lanpltrusted FROM pg_catalog.pg_language WHERE lanname IN ('internal', 'sql') ORDER BY 1;
SELECT spcname FROM pg_catalog.pg_tablespace ORDER BY 1;
SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolconnlimit, rolvaliduntil FROM pg_catalog.pg_roles WHERE rolname = 'pg_monitor';
--@ differs: settings are of one category
SELECT name, setting, vartype, context, category, unit FROM pg_catalog.pg_settings WHERE name IN ('statement_timeout', 'search_path', 'work_mem', 'TimeZone', 'DateStyle') ORDER BY name;
-- pgAdmin
SET DateStyle=ISO; SET client_min_messages=notice; SELECT set_config('bytea_output','hex',false) FROM pg_show_all_settings() WHERE name = 'bytea_output'; SET client_encoding='UTF8';
SELECT name, setting, vartype FROM pg_catalog.pg_show_all_settings() WHERE name IN ('client_encoding', 'IntervalStyle') ORDER BY 1;
CREATE TABLE shared (id int PRIMARY KEY);
GRANT SELECT ON shared TO PUBLIC;
GRANT SELECT, UPDATE ON shared TO CURRENT_USER WITH GRANT OPTION;
SELECT 'relacl' AS deftype, COALESCE(gt.rolname = current_user, false) AS to_owner, g.rolname = current_user AS by_owner, array_agg(privilege_type ORDER BY privilege_type) AS privileges, bool_or(is_grantable) AS grantable FROM (SELECT d.grantee, d.grantor, d.is_grantable, CASE d.privilege_type WHEN 'CONNECT' THEN 'c' WHEN 'CREATE' THEN 'C' WHEN 'DELETE' THEN 'd' WHEN 'EXECUTE' THEN 'X' WHEN 'INSERT' THEN 'a' WHEN 'REFERENCES' THEN 'x' WHEN 'SELECT' THEN 'r' WHEN 'TEMPORARY' THEN 'T' WHEN 'TRIGGER' THEN 't' WHEN 'TRUNCATE' THEN 'D' WHEN 'UPDATE' THEN 'w' WHEN 'USAGE' THEN 'U' ELSE 'UNKNOWN' END AS privilege_type FROM (SELECT relacl FROM pg_catalog.pg_class WHERE oid = 'shared'::regclass) acl, aclexplode(relacl) d) d LEFT JOIN pg_catalog.pg_roles g ON (d.grantor = g.oid) LEFT JOIN pg_catalog.pg_roles gt ON (d.grantee = gt.oid) GROUP BY g.rolname, gt.rolname ORDER BY 2 DESC;
SELECT (d.acl).grantee = 0 AS everyone, (d.acl).privilege_type FROM (SELECT aclexplode(relacl) AS acl FROM pg_class WHERE oid = 'shared'::regclass) d ORDER BY 1, 2;
SELECT (aclexplode(acldefault('d', 10))).*;
DROP TABLE shared;
SELECT * FROM aclexplode(NULL);
SELECT * FROM aclexplode('{NULL}');
SELECT * FROM aclexplode('{nobody_there=r/nobody_there}');
SELECT rel.relname AS name, (SELECT count(*) FROM pg_catalog.pg_trigger WHERE tgrelid=rel.oid AND tgisinternal = FALSE) AS triggercount, (CASE WHEN rel.relkind = 'p' THEN true ELSE false END) AS is_partitioned, (SELECT count(1) FROM pg_catalog.pg_inherits WHERE inhrelid=rel.oid LIMIT 1) as is_inherits, des.description FROM pg_catalog.pg_class rel LEFT OUTER JOIN pg_catalog.pg_description des ON (des.objoid=rel.oid AND des.objsubid=0 AND des.classoid='pg_class'::regclass) WHERE rel.relnamespace = current_schema()::regnamespace AND rel.relkind IN ('r','s','t','p') AND NOT rel.relispartition ORDER BY rel.relname;
SELECT nsp.nspname AS name, has_schema_privilege(nsp.oid, 'CREATE') AS can_create, has_schema_privilege(nsp.oid, 'USAGE') AS has_usage FROM pg_catalog.pg_namespace nsp WHERE nspname !~ '^pg_' AND NOT ((nsp.nspname = 'pg_catalog' AND EXISTS (SELECT 1 FROM pg_catalog.pg_class WHERE relname = 'pg_class' AND relnamespace = nsp.oid LIMIT 1)) OR (nsp.nspname = 'information_schema')) AND nspname = current_schema() || 'x' ORDER BY nspname;
SELECT pid > 0 AS p, datname = current_database() AS d, usename = current_user AS u, application_name, state, wait_event_type, query LIKE '%pg_stat_activity%' AS q, backend_type, pg_catalog.pg_blocking_pids(pid) AS blocking_pids, backend_start <= now() AS b FROM pg_catalog.pg_stat_activity WHERE pid = pg_backend_pid();
SELECT (SELECT count(*) FROM pg_catalog.pg_stat_activity WHERE datname = current_database()) > 0 AS total, (SELECT sum(xact_commit) + sum(xact_rollback) >= 0 FROM pg_catalog.pg_stat_database) AS x, (SELECT sum(tup_inserted) >= 0 FROM pg_catalog.pg_stat_database) AS i;
SELECT locktype, relation::regclass, mode, granted FROM pg_catalog.pg_locks l WHERE l.pid = 0;
SELECT gid, owner FROM pg_catalog.pg_prepared_xacts WHERE gid = 'none';
--@ differs: pg_is_wal_replay_paused is not there
SELECT pg_catalog.pg_is_in_recovery(), pg_catalog.pg_is_wal_replay_paused() IS NULL;
SELECT CASE WHEN usesuper THEN pg_catalog.pg_is_in_recovery() ELSE FALSE END as inrecovery FROM pg_catalog.pg_user WHERE usename=current_user;
SELECT att.attname as name, att.attnum, format_type(ty.oid, att.atttypmod) AS displaytypname, format_type(ty.oid, NULL) AS typname, att.attnotnull, CASE WHEN length(coll.collname) > 0 THEN concat(quote_ident(nspc.nspname), '.', quote_ident(coll.collname)) ELSE '' END AS collspcname, CASE WHEN tab.relkind = 'f' THEN 1 ELSE 0 END f FROM pg_catalog.pg_attribute att JOIN pg_catalog.pg_type ty ON ty.oid=atttypid JOIN pg_class tab ON tab.oid = att.attrelid LEFT OUTER JOIN pg_catalog.pg_collation coll ON att.attcollation=coll.oid LEFT OUTER JOIN pg_catalog.pg_namespace nspc ON coll.collnamespace=nspc.oid WHERE att.attrelid = 'city'::regclass AND att.attnum > 0 AND att.attisdropped IS FALSE ORDER BY att.attnum;
SELECT cls.relname, seq.seqstart, seq.seqincrement, seq.seqmax, seq.seqmin, seq.seqcycle, format_type(seq.seqtypid, NULL) FROM pg_catalog.pg_sequence seq JOIN pg_class cls ON cls.oid = seq.seqrelid WHERE cls.relnamespace = current_schema()::regnamespace ORDER BY 1;
SELECT sequencename, data_type, start_value, last_value FROM pg_sequences WHERE schemaname = current_schema() ORDER BY 1;
-- SQLAlchemy
SELECT pg_catalog.pg_class.relname FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace ON pg_catalog.pg_namespace.oid = pg_catalog.pg_class.relnamespace WHERE pg_catalog.pg_class.relkind = ANY (ARRAY['r', 'p']) AND pg_catalog.pg_class.relpersistence != 't' AND pg_catalog.pg_table_is_visible(pg_catalog.pg_class.oid) AND pg_catalog.pg_namespace.nspname != 'pg_catalog' ORDER BY 1;
SELECT a.attname AS name, pg_catalog.format_type(a.atttypid, a.atttypmod) AS format_type, (SELECT pg_catalog.pg_get_expr(d.adbin, d.adrelid) AS pg_get_expr_1 FROM pg_catalog.pg_attrdef d WHERE d.adrelid = a.attrelid AND d.adnum = a.attnum AND a.atthasdef) AS default, a.attnotnull AS not_null, c.relname AS table_name, a.attgenerated AS generated, (SELECT json_build_object('always', a.attidentity = 'a', 'start', s.seqstart, 'increment', s.seqincrement, 'minvalue', s.seqmin, 'maxvalue', s.seqmax, 'cache', s.seqcache, 'cycle', s.seqcycle) AS json_build_object_1 FROM pg_catalog.pg_sequence s WHERE a.attidentity != '' AND s.seqrelid = CAST(CAST(pg_catalog.pg_get_serial_sequence(CAST(CAST(a.attrelid AS REGCLASS) AS TEXT), a.attname) AS REGCLASS) AS OID)) AS identity_options FROM pg_catalog.pg_class c LEFT OUTER JOIN pg_catalog.pg_attribute a ON c.oid = a.attrelid AND a.attnum > 0 AND NOT a.attisdropped WHERE c.relname IN ('city') AND pg_catalog.pg_table_is_visible(c.oid) ORDER BY c.relname, a.attnum;
SELECT attr.conname, array_agg(CAST(attr.attname AS TEXT) ORDER BY attr.ord) AS cols, attr.description FROM (SELECT con.conrelid, con.conname, con.ord, con.description, a.attname FROM pg_catalog.pg_attribute a JOIN (SELECT pc.conrelid, pc.conname, unnest(pc.conkey) AS attnum, generate_subscripts(pc.conkey, 1) AS ord, de.description FROM pg_catalog.pg_constraint pc LEFT OUTER JOIN pg_catalog.pg_description de ON de.objoid = pc.oid WHERE pc.contype = 'u' AND pc.conrelid IN ('city'::regclass)) AS con ON a.attnum = con.attnum AND a.attrelid = con.conrelid) AS attr GROUP BY attr.conrelid, attr.conname, attr.description ORDER BY attr.conrelid, attr.conname;
SELECT r.conname, pg_catalog.pg_get_constraintdef(r.oid, true) as condef, n.nspname = current_schema() as conschema FROM pg_catalog.pg_constraint r, pg_namespace n, pg_class c WHERE r.conrelid = 'city'::regclass AND r.contype = 'f' AND c.oid = confrelid AND n.oid = c.relnamespace ORDER BY 1;
SELECT pg_catalog.pg_type.typname AS name, pg_catalog.pg_type_is_visible(pg_catalog.pg_type.oid) AS visible, lbl_agg.labels FROM pg_catalog.pg_type LEFT OUTER JOIN (SELECT pg_catalog.pg_enum.enumtypid AS enumtypid, array_agg(CAST(pg_catalog.pg_enum.enumlabel AS TEXT) ORDER BY pg_catalog.pg_enum.enumsortorder) AS labels FROM pg_catalog.pg_enum GROUP BY pg_catalog.pg_enum.enumtypid) AS lbl_agg ON pg_catalog.pg_type.oid = lbl_agg.enumtypid WHERE pg_catalog.pg_type.typtype = 'e' AND typnamespace = current_schema()::regnamespace;
-- JDBC
SELECT NULL AS TABLE_CAT, n.nspname = current_schema() AS TABLE_SCHEM, c.relname AS TABLE_NAME, CASE n.nspname ~ '^pg_' OR n.nspname = 'information_schema' WHEN true THEN 'SYSTEM' WHEN false THEN CASE c.relkind WHEN 'r' THEN 'TABLE' WHEN 'p' THEN 'PARTITIONED TABLE' WHEN 'i' THEN 'INDEX' WHEN 'S' THEN 'SEQUENCE' WHEN 'v' THEN 'VIEW' WHEN 'm' THEN 'MATERIALIZED VIEW' ELSE NULL END ELSE NULL END AS TABLE_TYPE, d.description AS REMARKS FROM pg_catalog.pg_namespace n, pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_description d ON (c.oid = d.objoid AND d.objsubid = 0 and d.classoid = 'pg_class'::regclass) WHERE c.relnamespace = n.oid AND n.nspname LIKE current_schema() ORDER BY TABLE_TYPE, TABLE_NAME;
SELECT result.TABLE_NAME, result.COLUMN_NAME, result.KEY_SEQ, result.PK_NAME FROM (SELECT ct.relname AS TABLE_NAME, a.attname AS COLUMN_NAME, (information_schema._pg_expandarray(i.indkey)).n AS KEY_SEQ, ci.relname AS PK_NAME, information_schema._pg_expandarray(i.indkey) AS KEYS, a.attnum AS A_ATTNUM FROM pg_catalog.pg_class ct JOIN pg_catalog.pg_attribute a ON (ct.oid = a.attrelid) JOIN pg_catalog.pg_namespace n ON (ct.relnamespace = n.oid) JOIN pg_catalog.pg_index i ON (a.attrelid = i.indrelid) JOIN pg_catalog.pg_class ci ON (ci.oid = i.indexrelid) WHERE true AND ct.relname = 'city' AND i.indisprimary) result where result.A_ATTNUM = (result.KEYS).x ORDER BY result.table_name, result.pk_name, result.key_seq;
-- information_schema
SELECT column_name, ordinal_position, column_default, is_nullable, data_type, character_maximum_length, numeric_precision, numeric_scale, udt_name, is_identity, identity_generation, identity_start, is_generated, generation_expression, is_updatable, collation_name FROM information_schema.columns WHERE table_name = 'city' AND table_schema = current_schema() ORDER BY ordinal_position;
SELECT tc.constraint_name, tc.constraint_type, tc.is_deferrable, tc.initially_deferred, kcu.column_name, kcu.ordinal_position, kcu.position_in_unique_constraint FROM information_schema.table_constraints tc LEFT JOIN information_schema.key_column_usage kcu USING (constraint_schema, constraint_name) WHERE tc.table_name = 'city' AND tc.constraint_name !~ 'not_null' AND tc.constraint_schema = current_schema() ORDER BY 1, 6;
SELECT rc.constraint_name, rc.unique_constraint_name, rc.match_option, rc.update_rule, rc.delete_rule FROM information_schema.referential_constraints rc WHERE constraint_schema = current_schema();
SELECT constraint_name, check_clause FROM information_schema.check_constraints WHERE constraint_schema = current_schema() AND constraint_name = 'area_ok';
SELECT table_name, column_name, constraint_name FROM information_schema.constraint_column_usage WHERE table_schema = current_schema() ORDER BY 1, 2, 3;
SELECT table_name, table_type, is_insertable_into FROM information_schema.tables WHERE table_schema = current_schema() ORDER BY 1;
SELECT sequence_name, data_type, start_value, minimum_value, maximum_value, increment, cycle_option FROM information_schema.sequences WHERE sequence_schema = current_schema() ORDER BY 1;
SELECT table_name, view_definition IS NOT NULL AS def, check_option FROM information_schema.views WHERE table_schema = current_schema();
SELECT catalog_name = current_database() AS c, schema_name = current_schema() AS s FROM information_schema.schemata WHERE schema_name = current_schema();
SELECT grantee = current_user AS g, privilege_type, is_grantable FROM information_schema.table_privileges WHERE table_name = 'region' AND table_schema = current_schema() ORDER BY 2;
SELECT domain_name, data_type FROM information_schema.domains WHERE domain_schema = current_schema();
SELECT routine_name FROM information_schema.routines WHERE routine_schema = current_schema();
SELECT trigger_name FROM information_schema.triggers WHERE trigger_schema = current_schema();
-- monitoring
--@ differs: scans are not counted, materialized views not shown
SELECT relname, n_live_tup >= 0 AS l, n_dead_tup >= 0 AS d, last_vacuum IS NULL AS v, seq_scan >= 0 AS s FROM pg_stat_user_tables WHERE schemaname = current_schema() ORDER BY relname;
SELECT relname, indexrelname, idx_scan >= 0 AS s FROM pg_stat_user_indexes WHERE schemaname = current_schema() ORDER BY 2;
--@ differs: blocks are not counted by table
SELECT relname, heap_blks_read >= 0 AS r FROM pg_statio_user_tables WHERE schemaname = current_schema() ORDER BY 1;
SELECT pg_size_pretty(pg_database_size(current_database())) IS NOT NULL AS s, pg_size_pretty(123456789::bigint), pg_size_pretty(10240::numeric), pg_size_bytes('1.5 GB'), pg_total_relation_size('city') >= 0 AS t;
--@ differs: the age of transactions is not there
SELECT age(datfrozenxid) >= 0 AS a FROM pg_database WHERE datname = current_database();
SELECT checkpoints_timed >= 0 AS c FROM pg_stat_bgwriter;
SELECT count(*) >= 0 AS n FROM pg_stat_replication;
SELECT tablename, tableowner = current_user AS o, hasindexes, hasrules, hastriggers IS NOT NULL AS t, rowsecurity FROM pg_tables WHERE schemaname = current_schema() ORDER BY 1;
SELECT viewname FROM pg_views WHERE schemaname = current_schema();
SELECT matviewname, ispopulated, hasindexes FROM pg_matviews WHERE schemaname = current_schema();
SELECT proname, pronargs, prorettype::regtype, prokind, provolatile FROM pg_proc WHERE proname IN ('lower', 'now', 'array_agg', 'row_number') AND pronamespace = 'pg_catalog'::regnamespace ORDER BY 1, 2, prorettype::regtype::text;
SELECT oprname, oprleft::regtype, oprright::regtype, oprresult::regtype FROM pg_operator WHERE oprname = '||' AND oprleft = 'text'::regtype ORDER BY oprresult::regtype::text, oprright::regtype::text;
SELECT castsource::regtype, casttarget::regtype, castcontext FROM pg_cast WHERE castsource = 'integer'::regtype AND casttarget IN ('bigint'::regtype, 'numeric'::regtype, 'boolean'::regtype) ORDER BY castcontext, casttarget;
SELECT pg_get_userbyid(relowner) = current_user AS o, relacl FROM pg_class WHERE oid = 'city'::regclass;
--@ differs: pg_identify_object is not there
SELECT pg_describe_object('pg_class'::regclass, 'city'::regclass, 0), (pg_identify_object('pg_class'::regclass, 'city'::regclass, 0)).type;
SELECT has_table_privilege('city', 'SELECT, INSERT'), has_column_privilege('city', 'name', 'UPDATE'), has_sequence_privilege('tickets', 'USAGE'), has_any_column_privilege('city', 'REFERENCES');
SELECT obj_description('city'::regclass), col_description('city'::regclass, 1), obj_description('city'::regclass, 'pg_class'), shobj_description(1, 'pg_database');
SELECT conname, conkey, confkey, confmatchtype, conislocal, connoinherit FROM pg_constraint WHERE conrelid = 'city'::regclass ORDER BY 1;
SELECT current_setting('server_version_num')::int / 10000, current_setting('nosuch.setting', true), set_config('app.user', 'ann', false), current_setting('app.user');
SELECT pg_postmaster_start_time() < now() AS s, pg_conf_load_time() <= now() AS l, coalesce(inet_server_port(), 1) > 0 AS p;
SELECT to_regtype('int4'), to_regclass('nosuch'), to_regnamespace('pg_catalog'), to_regproc('now'), to_regrole('nosuch'), to_regprocedure('lower(text)'), to_regoperator('+(integer,integer)');
-- Types by their names in the catalog.
SELECT '"pg_catalog"."int8"'::regtype, '"pg_catalog".int8'::regtype, 'pg_catalog."int8"'::regtype, '"pg_catalog"."_text"'::regtype, 'pg_catalog._text'::regtype;
SELECT '"pg_catalog"."varchar"(20)'::regtype, '"pg_catalog"."int8"[]'::regtype, '"pg_catalog"."timestamptz"(3)'::regtype, '"pg_catalog"."char"'::regtype, 'pg_catalog.char'::regtype, 'char'::regtype, 'pg_catalog.char[]'::regtype;
SELECT to_regtype('"pg_catalog"."nosuch"'), to_regtype('pg_catalog.bigint'), to_regtype('"pg_catalog"."bigint"');
SELECT 'pg_catalog.integer'::regtype;
DROP TABLE region, city CASCADE;

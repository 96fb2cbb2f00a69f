-- Privileges: who may read, write, define and grant. Every role is made and dropped here.
DROP ROLE IF EXISTS diff_ann, diff_bob, diff_eve, diff_readers, diff_owners, diff_admin;
CREATE ROLE diff_ann LOGIN;
CREATE ROLE diff_bob LOGIN;
CREATE ROLE diff_eve LOGIN;
CREATE ROLE diff_readers;
CREATE ROLE diff_owners NOINHERIT;
CREATE ROLE diff_admin CREATEROLE;
CREATE TABLE t (id int PRIMARY KEY, a int, b text, c int DEFAULT 7);
INSERT INTO t VALUES (1, 10, 'one', 1), (2, 20, 'two', 2), (3, 30, 'three', 3);
CREATE TABLE u (id int PRIMARY KEY, x int);
INSERT INTO u VALUES (1, 100), (2, 200);
CREATE VIEW v AS SELECT id, a FROM t WHERE id < 3;
CREATE SEQUENCE q;
CREATE TABLE auto (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, v text);
CREATE TABLE ser (id serial PRIMARY KEY, v text);

-- A schema that may not be used.
SET SESSION AUTHORIZATION diff_ann;
SELECT current_user, session_user;
SELECT * FROM diff_privileges.t;
SELECT * FROM t;
SELECT nextval('diff_privileges.q');
CREATE TABLE diff_privileges.mine (id int);
RESET SESSION AUTHORIZATION;
GRANT USAGE ON SCHEMA diff_privileges TO PUBLIC;

-- Nothing on the table.
SET SESSION AUTHORIZATION diff_ann;
SELECT * FROM t;
SELECT count(*) FROM t;
SELECT 1 FROM t;
SELECT 1 WHERE EXISTS (SELECT FROM t);
SELECT (SELECT max(a) FROM t);
--@ differs: what a query that nothing reads needs is checked, too
WITH w AS (SELECT * FROM t) SELECT 1;
SELECT 1 FROM u JOIN t USING (id);
INSERT INTO t VALUES (9, 9, 'nine');
UPDATE t SET a = 1;
DELETE FROM t;
TRUNCATE t;
LOCK TABLE t;
BEGIN;
LOCK TABLE t IN ACCESS SHARE MODE;
ROLLBACK;
COPY t TO STDOUT;
COPY t FROM STDIN;
9	9	nine	9
\.
EXPLAIN SELECT * FROM t;
DECLARE k CURSOR WITH HOLD FOR SELECT * FROM t;
CREATE TABLE diff_privileges.copy AS SELECT * FROM t;
SELECT * FROM v;
PREPARE p AS SELECT a FROM t WHERE id = $1;
EXECUTE p(1);
DEALLOCATE p;

-- Not the owner.
ALTER TABLE t ADD COLUMN d int;
ALTER TABLE t RENAME TO tt;
ALTER TABLE t RENAME COLUMN a TO aa;
ALTER TABLE t OWNER TO diff_ann;
ALTER TABLE t ALTER a SET DEFAULT 4;
CREATE INDEX ON t (a);
DROP INDEX t_pkey;
ALTER INDEX t_pkey RENAME TO t_key;
COMMENT ON TABLE t IS 'mine';
COMMENT ON COLUMN t.a IS 'mine';
DROP TABLE t;
DROP VIEW v;
DROP SEQUENCE q;
ALTER SEQUENCE q RESTART;
CREATE OR REPLACE VIEW v AS SELECT 1 AS id, 2 AS a;
DROP SCHEMA diff_privileges;
ALTER SCHEMA diff_privileges RENAME TO other;
CREATE TABLE diff_privileges.mine (id int);
CREATE SCHEMA diff_ann_schema;
CREATE ROLE diff_other;
ALTER ROLE diff_bob CREATEDB;
DROP ROLE diff_bob;
GRANT diff_readers TO diff_ann;
GRANT SELECT ON t TO diff_ann;
REVOKE SELECT ON t FROM diff_bob;
GRANT ALL ON SCHEMA diff_privileges TO diff_ann;
SET ROLE diff_bob;
SET SESSION AUTHORIZATION diff_bob;
RESET SESSION AUTHORIZATION;

-- SELECT on the table.
GRANT SELECT ON t TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
SELECT * FROM t ORDER BY id;
SELECT count(*) FROM t;
SELECT t.a FROM t JOIN t AS s ON s.id = t.id + 1 ORDER BY 1;
SELECT * FROM t FOR UPDATE;
SELECT * FROM t FOR KEY SHARE;
UPDATE t SET a = a + 1 WHERE id = 1;
DELETE FROM t WHERE id = 1;
COPY t (id, a) TO STDOUT;
SELECT * FROM v ORDER BY id;
SELECT * FROM t, u;
RESET SESSION AUTHORIZATION;

-- A view is read in its owner's name, with security_invoker in the reader's.
GRANT SELECT ON v TO diff_bob;
CREATE VIEW vi WITH (security_invoker = true) AS SELECT id, a FROM t;
GRANT SELECT ON vi TO diff_ann, diff_bob;
SET SESSION AUTHORIZATION diff_bob;
SELECT * FROM v ORDER BY id;
SELECT * FROM vi;
SELECT * FROM t;
SET SESSION AUTHORIZATION diff_ann;
SELECT * FROM vi ORDER BY id;
RESET SESSION AUTHORIZATION;
GRANT CREATE ON SCHEMA diff_privileges TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
CREATE VIEW va AS SELECT id, b FROM t;
CREATE VIEW vu AS SELECT * FROM u;
SELECT * FROM va ORDER BY id;
SELECT * FROM vu;
CREATE VIEW vn AS SELECT * FROM vi;
SELECT * FROM vn ORDER BY id;
GRANT SELECT, UPDATE ON va, vu, vn TO diff_bob;
SET SESSION AUTHORIZATION diff_bob;
SELECT * FROM va ORDER BY id;
SELECT * FROM vu;
SELECT * FROM vn;
UPDATE vn SET a = a;
MERGE INTO t USING (SELECT 1) s ON true WHEN MATCHED THEN DO NOTHING;
RESET SESSION AUTHORIZATION;
REVOKE SELECT ON t FROM diff_ann;
SET SESSION AUTHORIZATION diff_bob;
SELECT * FROM va;
RESET SESSION AUTHORIZATION;

-- Columns.
GRANT SELECT (id, a), UPDATE (a), INSERT (id, a) ON t TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
SELECT id, a FROM t ORDER BY id;
SELECT b FROM t;
SELECT * FROM t;
SELECT t FROM t;
SELECT id FROM t WHERE b = 'one';
SELECT id FROM t ORDER BY b;
SELECT id FROM t GROUP BY id HAVING max(c) > 1;
SELECT count(*) FROM t;
SELECT 1 AS one FROM t LIMIT 1;
SELECT tableoid FROM t;
SELECT s.id FROM t AS s JOIN t AS r ON s.a = r.a ORDER BY 1;
SELECT s.id FROM t AS s JOIN t AS r USING (b);
SELECT id FROM t NATURAL JOIN (SELECT 1 AS id) s;
SELECT (SELECT r.b FROM t r WHERE r.id = s.id) FROM t s;
SELECT x.b FROM (SELECT * FROM t) x;
SELECT x.a FROM (SELECT id, a FROM t) x ORDER BY 1;
UPDATE t SET a = 11 WHERE id = 1;
UPDATE t SET a = a + 1 WHERE id = 1 RETURNING id, a;
UPDATE t SET a = 12 WHERE id = 1 RETURNING b;
UPDATE t SET a = 12 RETURNING *;
UPDATE t SET b = 'x' WHERE id = 1;
UPDATE t SET a = 1, b = 'x' WHERE id = 1;
UPDATE t SET a = c WHERE id = 1;
UPDATE t SET a = 10 WHERE c = 1;
INSERT INTO t (id, a) VALUES (4, 40);
INSERT INTO t (id, a, b) VALUES (5, 50, 'five');
INSERT INTO t VALUES (5, 50);
INSERT INTO t DEFAULT VALUES;
INSERT INTO t (id, a) VALUES (6, 60) RETURNING id;
INSERT INTO t (id, a) VALUES (7, 70) RETURNING c;
INSERT INTO t (id, a) VALUES (1, 1) ON CONFLICT DO NOTHING;
INSERT INTO t (id, a) VALUES (1, 1) ON CONFLICT (id) DO NOTHING;
INSERT INTO t (id, a) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET a = excluded.a;
INSERT INTO t (id, a) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET b = 'x';
INSERT INTO t (id, a) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET a = excluded.c;
INSERT INTO t (id, a) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET a = t.c;
INSERT INTO t (id, a) VALUES (1, 1) ON CONFLICT ON CONSTRAINT t_pkey DO UPDATE SET a = 10 WHERE t.a > 0;
DELETE FROM t WHERE id = 4;
SELECT id FROM t FOR UPDATE;
COPY t (id, a) TO STDOUT;
COPY t (id, b) TO STDOUT;
COPY t TO STDOUT;
COPY t (id, a) FROM STDIN;
8	80
\.
COPY t (id, b) FROM STDIN;
9	nine
\.
RESET SESSION AUTHORIZATION;
SELECT attname, replace(attacl::text, session_user::text, 'me') AS attacl FROM pg_attribute WHERE attrelid = 't'::regclass AND attacl IS NOT NULL ORDER BY attnum;
SELECT replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE oid = 't'::regclass;
SELECT has_table_privilege('diff_ann', 't', 'SELECT'), has_any_column_privilege('diff_ann', 't', 'SELECT'), has_column_privilege('diff_ann', 't', 'a', 'SELECT'), has_column_privilege('diff_ann', 't', 'b', 'SELECT'), has_column_privilege('diff_ann', 't', 2::int2, 'UPDATE'), has_column_privilege('diff_ann', 't', 'nope', 'UPDATE');
SELECT has_table_privilege('diff_ann', 't', 'SELECT'), has_any_column_privilege('diff_ann', 't', 'SELECT'), has_column_privilege('diff_ann', 't', 'a', 'SELECT'), has_column_privilege('diff_ann', 't', 'b', 'SELECT'), has_column_privilege('diff_ann', 't', 2::int2, 'UPDATE');
REVOKE SELECT (a) ON t FROM diff_ann;
SELECT attname, replace(attacl::text, session_user::text, 'me') AS attacl FROM pg_attribute WHERE attrelid = 't'::regclass AND attacl IS NOT NULL ORDER BY attnum;
REVOKE ALL ON t FROM diff_ann;
SELECT attname, replace(attacl::text, session_user::text, 'me') AS attacl FROM pg_attribute WHERE attrelid = 't'::regclass AND attacl IS NOT NULL ORDER BY attnum;
GRANT SELECT (nope) ON t TO diff_ann;
GRANT DELETE (a) ON t TO diff_ann;
GRANT USAGE (a) ON t TO diff_ann;
GRANT SELECT (a) ON SCHEMA diff_privileges TO diff_ann;

-- Writing without reading.
GRANT UPDATE, DELETE, INSERT ON t TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
INSERT INTO t VALUES (20, 1, 'x', 1);
INSERT INTO t VALUES (21, 1, 'x', 1) RETURNING id;
UPDATE t SET a = 5;
UPDATE t SET a = a + 1;
UPDATE t SET a = 5 WHERE id = 1;
DELETE FROM t WHERE id = 20;
DELETE FROM t RETURNING *;
INSERT INTO t VALUES (1, 1, 'x', 1) ON CONFLICT DO NOTHING;
INSERT INTO t VALUES (1, 1, 'x', 1) ON CONFLICT (id) DO NOTHING;
UPDATE t SET a = u.x FROM u WHERE true;
INSERT INTO u SELECT 5, 5;
RESET SESSION AUTHORIZATION;
DELETE FROM t WHERE id > 3;
REVOKE ALL ON t FROM diff_ann;

-- MERGE needs the privileges of all its branches.
GRANT SELECT (id), UPDATE (a) ON t TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
MERGE INTO t USING (VALUES (1)) v(i) ON id = i WHEN MATCHED THEN UPDATE SET a = 10;
MERGE INTO t USING (VALUES (1)) v(i) ON id = i WHEN MATCHED THEN UPDATE SET b = 'x';
MERGE INTO t USING (VALUES (1)) v(i) ON id = i WHEN MATCHED AND a > 0 THEN UPDATE SET a = 10;
MERGE INTO t USING (VALUES (1)) v(i) ON id = i WHEN MATCHED AND false THEN DELETE;
MERGE INTO t USING (VALUES (1)) v(i) ON id = i WHEN NOT MATCHED THEN INSERT (id) VALUES (i);
MERGE INTO t USING (VALUES (1)) v(i) ON id = i WHEN MATCHED THEN DO NOTHING;
MERGE INTO t USING u ON u.id = t.id WHEN MATCHED THEN DO NOTHING;
RESET SESSION AUTHORIZATION;
REVOKE ALL ON t FROM diff_ann;

-- TRUNCATE has a privilege of its own.
GRANT TRUNCATE ON u TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
BEGIN;
TRUNCATE u;
ROLLBACK;
SELECT * FROM u;
RESET SESSION AUTHORIZATION;
SELECT count(*) FROM u;

-- Sequences.
SET SESSION AUTHORIZATION diff_ann;
SELECT nextval('q');
SELECT currval('q');
SELECT setval('q', 10);
RESET SESSION AUTHORIZATION;
GRANT USAGE ON SEQUENCE q TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
SELECT nextval('q');
SELECT currval('q');
SELECT setval('q', 10);
RESET SESSION AUTHORIZATION;
REVOKE USAGE ON SEQUENCE q FROM diff_ann;
GRANT UPDATE ON SEQUENCE q TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
SELECT setval('q', 100);
SELECT nextval('q') > 0;
SELECT currval('q') > 0;
RESET SESSION AUTHORIZATION;
REVOKE ALL ON SEQUENCE q FROM diff_ann;
GRANT SELECT ON q TO diff_ann;
GRANT INSERT ON q TO diff_ann;
GRANT ALL ON q TO diff_bob;
SELECT replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE oid = 'q'::regclass;
GRANT USAGE ON SEQUENCE t TO diff_ann;
GRANT USAGE ON t TO diff_ann;
GRANT INSERT ON SEQUENCE q TO diff_ann;
GRANT nonsense ON t TO diff_ann;
SELECT has_sequence_privilege('diff_ann', 'q', 'USAGE'), has_sequence_privilege('diff_ann', 'q', 'SELECT'), has_sequence_privilege('diff_bob', 'q', 'UPDATE, USAGE');
GRANT INSERT, SELECT ON auto, ser TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
INSERT INTO auto (v) VALUES ('identity needs no privilege on its sequence') RETURNING id;
INSERT INTO ser (v) VALUES ('serial does') RETURNING id;
INSERT INTO ser VALUES (77, 'given') RETURNING id;
RESET SESSION AUTHORIZATION;
GRANT USAGE ON SEQUENCE ser_id_seq TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
INSERT INTO ser (v) VALUES ('now') RETURNING v;
RESET SESSION AUTHORIZATION;

-- Membership, with and without INHERIT.
GRANT SELECT ON t TO diff_readers;
GRANT diff_readers TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
SELECT id FROM t ORDER BY id;
RESET SESSION AUTHORIZATION;
ALTER ROLE diff_ann NOINHERIT;
SET SESSION AUTHORIZATION diff_ann;
SELECT id FROM t;
SET ROLE diff_readers;
SELECT current_user, session_user;
SELECT id FROM t ORDER BY id;
SET ROLE NONE;
SELECT id FROM t;
SET ROLE diff_owners;
RESET ROLE;
RESET SESSION AUTHORIZATION;
ALTER ROLE diff_ann INHERIT;
GRANT diff_owners TO diff_bob;
GRANT diff_readers TO diff_owners;
SET SESSION AUTHORIZATION diff_bob;
SELECT id FROM t;
SET ROLE diff_readers;
SELECT count(*) FROM t;
RESET ROLE;
SELECT pg_has_role('diff_readers', 'MEMBER'), pg_has_role('diff_readers', 'USAGE'), pg_has_role('diff_ann', 'diff_readers', 'USAGE'), pg_has_role('diff_eve', 'diff_readers', 'MEMBER');
RESET SESSION AUTHORIZATION;
ALTER TABLE u OWNER TO diff_owners;
GRANT CREATE ON SCHEMA diff_privileges TO diff_owners;
ALTER TABLE u OWNER TO diff_owners;
SET SESSION AUTHORIZATION diff_bob;
SELECT x FROM u ORDER BY id;
ALTER TABLE u ADD COLUMN y int;
ALTER TABLE u OWNER TO diff_bob;
ALTER TABLE u OWNER TO diff_eve;
RESET SESSION AUTHORIZATION;
GRANT CREATE ON SCHEMA diff_privileges TO diff_bob;
SET SESSION AUTHORIZATION diff_bob;
ALTER TABLE u OWNER TO diff_bob;
SELECT x FROM u ORDER BY id;
RESET SESSION AUTHORIZATION;
SELECT replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE oid = 'u'::regclass;

-- The owner's own privileges can be revoked, and what only an owner may do cannot.
SET SESSION AUTHORIZATION diff_bob;
REVOKE SELECT ON u FROM diff_bob;
SELECT * FROM u;
SELECT replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE oid = 'u'::regclass;
REVOKE ALL ON u FROM diff_bob, diff_ann;
SELECT replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE oid = 'u'::regclass;
INSERT INTO u VALUES (9, 9);
ALTER TABLE u ADD COLUMN z int;
GRANT SELECT ON u TO diff_bob;
SELECT id, x FROM u ORDER BY id;
RESET SESSION AUTHORIZATION;

-- Grant options.
GRANT SELECT ON u TO diff_ann WITH GRANT OPTION;
GRANT INSERT ON u TO diff_ann;
SET SESSION AUTHORIZATION diff_ann;
GRANT SELECT ON u TO diff_eve;
GRANT INSERT ON u TO diff_eve;
GRANT SELECT, INSERT ON u TO diff_eve;
GRANT ALL ON u TO diff_eve;
GRANT UPDATE (x) ON u TO diff_eve;
GRANT SELECT (x) ON u TO diff_eve;
REVOKE INSERT ON u FROM diff_bob;
RESET SESSION AUTHORIZATION;
SELECT replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE oid = 'u'::regclass;
SELECT replace(attacl::text, session_user::text, 'me') AS attacl FROM pg_attribute WHERE attrelid = 'u'::regclass AND attname = 'x';
SET ROLE diff_ann;
REVOKE SELECT (x) ON u FROM diff_eve;
RESET ROLE;
REVOKE SELECT ON u FROM diff_eve;
SELECT has_table_privilege('diff_eve', 'u', 'SELECT'), has_table_privilege('diff_ann', 'u', 'SELECT WITH GRANT OPTION'), has_table_privilege('diff_eve', 'u', 'SELECT WITH GRANT OPTION');
REVOKE SELECT ON u FROM diff_ann;
REVOKE GRANT OPTION FOR SELECT ON u FROM diff_ann;
REVOKE GRANT OPTION FOR SELECT ON u FROM diff_ann CASCADE;
SELECT replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE oid = 'u'::regclass;
GRANT SELECT ON u TO PUBLIC WITH GRANT OPTION;
GRANT SELECT ON u TO nobody_there;
GRANT SELECT ON t TO diff_ann WITH GRANT OPTION;
SET SESSION AUTHORIZATION diff_ann;
GRANT SELECT ON t TO diff_bob WITH GRANT OPTION;
SET SESSION AUTHORIZATION diff_bob;
GRANT SELECT ON t TO diff_ann WITH GRANT OPTION;
GRANT SELECT ON t TO diff_eve;
RESET SESSION AUTHORIZATION;
SELECT replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE oid = 't'::regclass;
REVOKE SELECT ON t FROM diff_ann CASCADE;
SELECT replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE oid = 't'::regclass;

-- PUBLIC, all tables in a schema.
GRANT SELECT ON u TO PUBLIC;
SET SESSION AUTHORIZATION diff_eve;
SELECT id FROM u ORDER BY id;
RESET SESSION AUTHORIZATION;
REVOKE ALL ON u FROM PUBLIC;
GRANT SELECT ON ALL TABLES IN SCHEMA diff_privileges TO diff_eve;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA diff_privileges TO diff_eve;
SELECT relname, replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE relnamespace = 'diff_privileges'::regnamespace AND relacl IS NOT NULL ORDER BY relname;
REVOKE ALL ON ALL TABLES IN SCHEMA diff_privileges FROM diff_eve CASCADE;
REVOKE ALL ON ALL SEQUENCES IN SCHEMA diff_privileges FROM diff_eve;
GRANT SELECT ON ALL TABLES IN SCHEMA nope TO diff_eve;

-- Plans are checked again when privileges change.
GRANT SELECT ON t TO diff_eve;
SET SESSION AUTHORIZATION diff_eve;
PREPARE p AS SELECT a FROM t WHERE id = $1;
EXECUTE p(2);
--@ session b
REVOKE SELECT ON t FROM diff_eve;
--@ session a
EXECUTE p(2);
--@ session b
GRANT SELECT ON t TO diff_eve;
--@ session a
EXECUTE p(2);
RESET SESSION AUTHORIZATION;
EXECUTE p(2);
SET ROLE diff_bob;
EXECUTE p(2);
RESET ROLE;
DEALLOCATE p;
BEGIN;
GRANT SELECT ON t TO diff_bob;
SET LOCAL ROLE diff_bob;
SELECT count(*) FROM t;
ROLLBACK;
SET ROLE diff_bob;
SELECT count(*) FROM t;
RESET ROLE;

-- Predefined roles.
GRANT pg_read_all_data TO diff_bob;
SET SESSION AUTHORIZATION diff_bob;
SELECT id FROM t ORDER BY id;
UPDATE t SET a = 1;
RESET SESSION AUTHORIZATION;
REVOKE pg_read_all_data FROM diff_bob;
GRANT pg_write_all_data TO diff_bob;
SET SESSION AUTHORIZATION diff_bob;
SELECT id FROM t;
UPDATE t SET a = 7;
INSERT INTO t VALUES (30, 1);
TRUNCATE t;
RESET SESSION AUTHORIZATION;
REVOKE pg_write_all_data FROM diff_bob;
DELETE FROM t WHERE id = 30;
GRANT pg_database_owner TO diff_bob;
CREATE ROLE pg_mine;
DROP ROLE pg_monitor;
ALTER ROLE pg_monitor LOGIN;
SELECT rolname, rolsuper, rolcanlogin FROM pg_roles WHERE rolname IN ('pg_monitor', 'pg_read_all_data', 'pg_write_all_data', 'pg_database_owner') ORDER BY 1;
SELECT r.rolname, m.rolname, a.admin_option FROM pg_auth_members a JOIN pg_roles r ON r.oid = a.roleid JOIN pg_roles m ON m.oid = a.member WHERE m.rolname LIKE 'pg_monitor' OR m.rolname LIKE 'diff_%' ORDER BY 1, 2;

-- System catalogs.
SET SESSION AUTHORIZATION diff_eve;
SELECT count(*) > 0 FROM pg_class;
SELECT rolname FROM pg_authid;
SELECT usename FROM pg_shadow;
SELECT count(*) > 0 FROM pg_roles;
SELECT count(*) > 0 FROM information_schema.tables;
RESET SESSION AUTHORIZATION;

-- Roles that manage roles.
SET SESSION AUTHORIZATION diff_admin;
CREATE ROLE diff_made LOGIN;
ALTER ROLE diff_made CREATEDB;
GRANT diff_readers TO diff_made;
CREATE ROLE diff_super SUPERUSER;
ALTER ROLE diff_made SUPERUSER;
ALTER ROLE diff_made CREATEROLE;
COMMENT ON ROLE diff_made IS 'made';
ALTER ROLE diff_made RENAME TO diff_made2;
DROP ROLE diff_made2;
RESET SESSION AUTHORIZATION;
GRANT diff_readers TO diff_eve WITH ADMIN OPTION;
SET SESSION AUTHORIZATION diff_eve;
GRANT diff_readers TO diff_bob;
GRANT diff_owners TO diff_bob;
REVOKE diff_readers FROM diff_bob;
RESET SESSION AUTHORIZATION;
REVOKE ADMIN OPTION FOR diff_readers FROM diff_eve;
SET SESSION AUTHORIZATION diff_eve;
GRANT diff_readers TO diff_bob;
RESET SESSION AUTHORIZATION;
REVOKE diff_readers FROM diff_eve;
GRANT diff_eve TO diff_bob;
GRANT diff_bob TO diff_eve;
REVOKE diff_eve FROM diff_bob;

-- Schemas: of somebody, and names that are looked for in the path.
CREATE SCHEMA diff_eves AUTHORIZATION diff_eve;
SET SESSION AUTHORIZATION diff_eve;
CREATE TABLE diff_eves.t (id int PRIMARY KEY, eve text);
INSERT INTO diff_eves.t VALUES (1, 'mine');
RESET SESSION AUTHORIZATION;
SET SESSION AUTHORIZATION diff_bob;
SET search_path = diff_eves, diff_privileges;
SELECT * FROM t;
SELECT * FROM diff_eves.t;
SELECT * FROM diff_eves.nope;
DROP TABLE diff_eves.t;
ALTER TABLE diff_eves.t ADD COLUMN x int;
SELECT has_schema_privilege('diff_eves', 'USAGE'), has_schema_privilege('diff_eve', 'diff_eves', 'CREATE'), has_schema_privilege('diff_privileges', 'USAGE');
RESET SESSION AUTHORIZATION;
SET search_path = diff_privileges;
GRANT USAGE ON SCHEMA diff_eves TO diff_bob;
SET SESSION AUTHORIZATION diff_bob;
SELECT * FROM diff_eves.t;
RESET SESSION AUTHORIZATION;
SELECT nspname, replace(nspowner::regrole::text, session_user::text, 'me'), replace(nspacl::text, session_user::text, 'me') AS nspacl FROM pg_namespace WHERE nspname IN ('diff_eves', 'diff_privileges') ORDER BY 1;
-- CREATE TABLE AS makes its table in the first schema of the path that may be used.
CREATE SCHEMA diff_closed;
GRANT CREATE ON SCHEMA diff_eves TO diff_bob;
SET SESSION AUTHORIZATION diff_bob;
SET search_path = diff_closed, diff_eves;
CREATE TABLE copied AS SELECT 1 AS id;
CREATE TABLE IF NOT EXISTS copied AS SELECT 2 AS id;
SELECT * FROM diff_eves.copied;
CREATE MATERIALIZED VIEW kept AS SELECT * FROM copied;
REFRESH MATERIALIZED VIEW kept;
SELECT * FROM kept;
SELECT 3 AS id INTO copied3;
SELECT * FROM diff_eves.copied3;
DROP TABLE copied, copied3 CASCADE;
RESET SESSION AUTHORIZATION;
SET search_path = diff_privileges;
DROP SCHEMA diff_closed;
-- The owner of a schema drops what others made in it.
GRANT CREATE ON SCHEMA diff_eves TO diff_bob;
SET SESSION AUTHORIZATION diff_bob;
CREATE TABLE diff_eves.bobs (id int);
SET SESSION AUTHORIZATION diff_eve;
SELECT * FROM diff_eves.bobs;
DROP TABLE diff_eves.bobs;
RESET SESSION AUTHORIZATION;

-- The database.
SELECT has_database_privilege('diff_eve', current_database(), 'CONNECT'), has_database_privilege('diff_eve', current_database(), 'CREATE'), has_database_privilege('diff_eve', current_database(), 'TEMP');

-- Default privileges.
ALTER DEFAULT PRIVILEGES IN SCHEMA diff_privileges GRANT SELECT ON TABLES TO diff_bob;
ALTER DEFAULT PRIVILEGES FOR ROLE diff_eve IN SCHEMA diff_eves GRANT SELECT, INSERT ON TABLES TO diff_bob;
ALTER DEFAULT PRIVILEGES FOR ROLE diff_eve REVOKE ALL ON TABLES FROM diff_eve;
ALTER DEFAULT PRIVILEGES FOR ROLE diff_eve GRANT SELECT ON TABLES TO diff_eve;
ALTER DEFAULT PRIVILEGES FOR ROLE diff_eve GRANT USAGE ON SEQUENCES TO diff_bob WITH GRANT OPTION;
ALTER DEFAULT PRIVILEGES IN SCHEMA nope GRANT SELECT ON TABLES TO diff_bob;
ALTER DEFAULT PRIVILEGES IN SCHEMA diff_privileges GRANT USAGE ON SCHEMAS TO diff_bob;
ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON TABLES TO diff_bob;
SELECT defaclrole::regrole::text, defaclnamespace::regnamespace::text, defaclobjtype, replace(defaclacl::text, session_user::text, 'me') AS defaclacl FROM pg_default_acl WHERE defaclrole::regrole::text LIKE 'diff_%' ORDER BY 1, 2, 3;
CREATE TABLE made (id int);
SET ROLE diff_eve;
CREATE TABLE diff_eves.made (id serial);
RESET ROLE;
SELECT relname, replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE relname LIKE 'made%' AND relacl IS NOT NULL AND relnamespace = 'diff_eves'::regnamespace ORDER BY 1;
SELECT has_table_privilege('diff_bob', 'made', 'SELECT'), has_table_privilege('diff_bob', 'made', 'INSERT'), has_table_privilege('diff_eve', 'made', 'SELECT');
SET ROLE diff_bob;
SELECT * FROM made;
ALTER DEFAULT PRIVILEGES FOR ROLE diff_eve GRANT SELECT ON TABLES TO diff_bob;
RESET ROLE;
ALTER DEFAULT PRIVILEGES IN SCHEMA diff_privileges REVOKE SELECT ON TABLES FROM diff_bob;
ALTER DEFAULT PRIVILEGES FOR ROLE diff_eve GRANT ALL ON TABLES TO diff_eve;
SELECT count(*) FROM pg_default_acl WHERE defaclrole::regrole::text = 'diff_eve' AND defaclnamespace = 0;

-- Dropping roles, and what they own.
DROP ROLE diff_eve;
DROP ROLE diff_readers;
SET SESSION AUTHORIZATION diff_bob;
DROP OWNED BY diff_eve;
REASSIGN OWNED BY diff_eve TO diff_bob;
RESET SESSION AUTHORIZATION;
CREATE TABLE eves (id int PRIMARY KEY);
ALTER TABLE eves OWNER TO diff_eve;
GRANT CREATE ON SCHEMA diff_privileges TO diff_eve;
ALTER TABLE eves OWNER TO diff_eve;
REASSIGN OWNED BY diff_eve TO diff_admin;
SELECT relname, replace(relowner::regrole::text, session_user::text, 'me') FROM pg_class WHERE relname IN ('eves', 'made_id_seq') AND relnamespace IN ('diff_eves'::regnamespace, 'diff_privileges'::regnamespace) ORDER BY 1;
SELECT replace(nspowner::regrole::text, session_user::text, 'me') FROM pg_namespace WHERE nspname = 'diff_eves';
DROP OWNED BY diff_eve;
DROP ROLE diff_eve;
SELECT relname, replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE relnamespace = 'diff_privileges'::regnamespace AND relacl::text LIKE '%diff_eve%';
DROP OWNED BY diff_admin;
DROP OWNED BY diff_admin CASCADE;
SELECT count(*) FROM pg_namespace WHERE nspname = 'diff_eves';
DROP OWNED BY diff_ann CASCADE;
DROP OWNED BY diff_bob, diff_owners, diff_readers CASCADE;
DROP ROLE diff_ann, diff_bob, diff_readers, diff_owners, diff_admin;
SELECT relname, replace(relacl::text, session_user::text, 'me') AS relacl FROM pg_class WHERE relnamespace = 'diff_privileges'::regnamespace AND relacl IS NOT NULL ORDER BY 1;
SELECT relname FROM pg_class WHERE relnamespace = 'diff_privileges'::regnamespace AND relkind IN ('r', 'v', 'S') ORDER BY 1;

-- DROP OWNED revokes as REVOKE does, so what a third role has granted stays, and keeps the role from being dropped.
CREATE ROLE owned_giver;
CREATE ROLE owned_taker;
CREATE ROLE owned_heir;
CREATE ROLE owned_member IN ROLE owned_taker;
CREATE DATABASE diff_owned;
--@ session b in diff_owned
CREATE SCHEMA s;
CREATE TABLE t (id int PRIMARY KEY, n int);
CREATE SEQUENCE q;
CREATE FUNCTION f() RETURNS int LANGUAGE sql RETURN 1;
CREATE VIEW lists AS SELECT relname::text AS name, relacl AS acl FROM pg_class WHERE relname IN ('t', 'q')
  UNION ALL SELECT attname, attacl FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0
  UNION ALL SELECT nspname, nspacl FROM pg_namespace WHERE nspname = 's'
  UNION ALL SELECT proname, proacl FROM pg_proc WHERE proname = 'f'
  UNION ALL SELECT datname, datacl FROM pg_database WHERE datname = 'diff_owned';
CREATE VIEW given AS SELECT name, grantee::regrole::text, grantor::regrole::text = 'owned_giver' AS by_giver, privilege_type
  FROM lists, aclexplode(acl) WHERE grantee::regrole::text LIKE 'owned%';
GRANT SELECT ON t, q TO owned_giver WITH GRANT OPTION;
GRANT USAGE ON SCHEMA s TO owned_giver WITH GRANT OPTION;
GRANT EXECUTE ON FUNCTION f TO owned_giver WITH GRANT OPTION;
GRANT CREATE ON DATABASE diff_owned TO owned_giver WITH GRANT OPTION;
GRANT INSERT, UPDATE (id) ON t TO owned_taker;
GRANT ALL ON SEQUENCE q TO owned_taker;
GRANT ALL ON SCHEMA s TO owned_taker;
GRANT ALL ON FUNCTION f TO owned_taker;
GRANT ALL ON DATABASE diff_owned TO owned_taker;
SET ROLE owned_giver;
GRANT SELECT ON t, q TO owned_taker;
GRANT USAGE ON SCHEMA s TO owned_taker;
GRANT EXECUTE ON FUNCTION f TO owned_taker;
GRANT CREATE ON DATABASE diff_owned TO owned_taker;
-- A member of the role has granted nothing, and so revokes nothing.
SET ROLE owned_member;
DROP OWNED BY owned_taker;
RESET ROLE;
TABLE given;
DROP OWNED BY owned_taker;
TABLE given;
DROP ROLE owned_taker;
-- The grants go with their grantor's options, except those on a column under an option on the table.
SET ROLE owned_giver;
GRANT SELECT (n) ON t TO owned_taker;
RESET ROLE;
DROP OWNED BY owned_giver;
TABLE given;
DROP ROLE owned_giver;
DROP ROLE owned_taker;
--@ session a
DROP ROLE owned_giver;
DROP ROLE owned_taker;
--@ session b in diff_owned
ALTER TABLE t DROP n;
DROP ROLE owned_giver;

-- Types keep their owner from being dropped, and REASSIGN OWNED saves them from DROP OWNED.
CREATE TYPE mood AS ENUM ('calm');
ALTER TYPE mood OWNER TO owned_taker;
DROP ROLE owned_taker;
ALTER TYPE mood OWNER TO owned_heir;
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
ALTER DOMAIN positive OWNER TO owned_taker;
DROP ROLE owned_taker;
GRANT CREATE ON SCHEMA public TO owned_taker;
SET ROLE owned_taker;
CREATE TYPE level AS ENUM ('low');
CREATE TYPE span AS RANGE (subtype = time);
CREATE TYPE pair AS (a int, b int);
CREATE TABLE kept (id serial PRIMARY KEY, l level, p positive, s span);
INSERT INTO kept (l, p) VALUES ('low', 1);
GRANT SELECT ON kept TO owned_member;
RESET ROLE;
REASSIGN OWNED BY owned_taker TO owned_heir;
DROP ROLE owned_taker;
DROP OWNED BY owned_taker CASCADE;
DROP ROLE owned_taker;
SELECT typname, typowner::regrole::text FROM pg_type WHERE typname IN ('level', 'span', 'pair', 'positive', 'kept', '_level');
SELECT relacl::text FROM pg_class WHERE relname = 'kept';
TABLE kept;
--@ session a
DROP DATABASE diff_owned WITH (FORCE);
DROP ROLE owned_member, owned_heir;

-- DROP OWNED keeps what a third role has granted.
CREATE ROLE exact_giver;
CREATE ROLE exact_taker;
CREATE TABLE t (id int PRIMARY KEY);
GRANT USAGE ON SCHEMA diff_drops_exact TO exact_giver;
GRANT SELECT ON t TO exact_giver WITH GRANT OPTION;
GRANT INSERT, UPDATE (id) ON t TO exact_taker;
SET ROLE exact_giver;
GRANT SELECT ON t TO exact_taker;
RESET ROLE;
DROP OWNED BY exact_taker;
SELECT has_table_privilege('exact_taker', 't', 'SELECT'), has_any_column_privilege('exact_taker', 't', 'INSERT, UPDATE');
DROP ROLE exact_taker;
DROP OWNED BY exact_giver;
DROP ROLE exact_taker, exact_giver;

-- The schema of an extension takes the extension's users along.
CREATE DATABASE diff_exact;
--@ session b in diff_exact
CREATE SCHEMA ext;
CREATE EXTENSION hstore SCHEMA ext;
CREATE TABLE t (id int PRIMARY KEY, tags ext.hstore, note text);
INSERT INTO t VALUES (1, 'a=>1', 'kept');
CREATE VIEW v AS SELECT tags FROM t;
DROP SCHEMA ext;
DROP SCHEMA ext CASCADE;
TABLE t;
TABLE v;
--@ session a
DROP DATABASE diff_exact WITH (FORCE);

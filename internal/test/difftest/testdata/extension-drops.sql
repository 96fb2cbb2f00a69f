--@ extension vector
-- The schema of an extension takes the extension's users along, unless they may be older than the extension.
CREATE DATABASE diff_cascades;
--@ session b in diff_cascades
CREATE SCHEMA ext;
CREATE EXTENSION vector SCHEMA ext;
CREATE EXTENSION hstore SCHEMA ext;
CREATE EXTENSION "uuid-ossp" SCHEMA ext;
CREATE EXTENSION pg_trgm SCHEMA ext;
CREATE TABLE t (id int PRIMARY KEY, e ext.vector(2), tags ext.hstore, note text, u uuid DEFAULT ext.uuid_nil());
CREATE INDEX ON t USING hnsw (e ext.vector_l2_ops);
CREATE INDEX ON t USING gin (note ext.gin_trgm_ops);
INSERT INTO t VALUES (1, '[1,2]', 'a=>1', 'kept');
CREATE VIEW v AS SELECT tags FROM t;
CREATE FUNCTION f(ext.vector) RETURNS int LANGUAGE sql RETURN 1;
DROP SCHEMA ext;
DROP SCHEMA ext CASCADE;
INSERT INTO t (id) VALUES (2);
TABLE t;
SELECT to_regclass('v'), to_regproc('f'), array_agg(indexname) FROM pg_indexes WHERE tablename = 't';
-- Older tables are no obstacle if the statement drops them anyway.
CREATE SCHEMA app;
CREATE TABLE app.old (id int PRIMARY KEY);
CREATE SCHEMA ext;
CREATE EXTENSION vector SCHEMA ext;
ALTER TABLE app.old ADD e ext.vector(2);
DROP SCHEMA ext, app CASCADE;
CREATE SCHEMA ext;
CREATE EXTENSION vector SCHEMA ext;
ALTER TABLE t ADD e ext.vector(2);
BEGIN;
--@ differs: the column of a table that is older than the extension may have existed without it
DROP SCHEMA ext CASCADE;
ROLLBACK;
ALTER TABLE t DROP e;
CREATE TEMP TABLE scratch (e ext.vector(2));
BEGIN;
--@ differs: the age of a temporary table is not known
DROP SCHEMA ext CASCADE;
ROLLBACK;
DROP TABLE scratch;
ALTER TABLE t ADD e ext.vector(2);
DROP EXTENSION vector CASCADE;
DROP SCHEMA ext CASCADE;
TABLE t;
--@ session a
DROP DATABASE diff_cascades WITH (FORCE);

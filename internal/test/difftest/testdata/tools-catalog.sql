-- What graphical clients read to show a function, a table and the extensions.
CREATE TYPE shade AS ENUM ('light', 'dark');
CREATE TABLE paint (id int PRIMARY KEY, tone shade, mixes int[]);
CREATE INDEX paint_tone ON paint (tone);
CREATE VIEW palette AS SELECT tone FROM paint;
CREATE FUNCTION coats() RETURNS int LANGUAGE sql AS 'SELECT 2';
SELECT proname, xmin IS NOT NULL FROM pg_proc WHERE proname = 'coats';
SELECT pg_stat_get_live_tuples('paint'::regclass);
SELECT name FROM pg_available_extensions() WHERE name = 'plpgsql';
SELECT opcname FROM pg_index JOIN pg_opclass o ON o.oid = indclass[0] WHERE indexrelid = 'paint_tone'::regclass;
SELECT count(*) FROM information_schema.column_privileges WHERE table_name = 'paint';
SELECT table_name FROM information_schema.view_table_usage WHERE view_name = 'palette';
SELECT data_type FROM information_schema.element_types WHERE object_name = 'paint';
SELECT encrypted FROM pg_stat_gssapi WHERE pid = pg_backend_pid();
DROP VIEW palette;
DROP TABLE paint;
DROP TYPE shade;
DROP FUNCTION coats;
-- API generators read the schema at start. They name built-in types that no column uses,
-- and call the helper functions of information_schema.
CREATE DOMAIN label AS varchar(12);
CREATE TABLE crate (id int PRIMARY KEY, tag label, note varchar(40));
SELECT attname, atttypid = 'xml'::regtype FROM pg_attribute
WHERE attrelid = 'crate'::regclass AND attnum > 0 ORDER BY attnum;
SELECT col.attname, information_schema._pg_truetypid(col, typ)::regtype, information_schema._pg_truetypmod(col, typ)
FROM pg_attribute col JOIN pg_type typ ON typ.oid = col.atttypid
WHERE col.attrelid = 'crate'::regclass AND col.attnum > 0 ORDER BY col.attnum;
SELECT information_schema._pg_char_max_length('varchar'::regtype, 44);
DROP TABLE crate;
DROP DOMAIN label;
-- A hash index is chosen for long values. Dumped as btree, it does not restore into PostgreSQL.
CREATE TABLE link (id int PRIMARY KEY, target text);
CREATE INDEX link_target ON link USING hash (target);
INSERT INTO link SELECT 1, string_agg(md5(n::text), '') FROM generate_series(1, 200) n;
SELECT pg_get_indexdef('link_target'::regclass, 0, true);
SELECT amname FROM pg_class c JOIN pg_am a ON a.oid = c.relam WHERE c.relname = 'link_target';
DROP TABLE link;
-- What a metrics exporter or a health check reads at every visit.
SELECT count(*) FROM pg_stat_bgwriter;
SELECT count(*) FROM pg_stat_archiver;
SELECT count(*) FROM pg_stat_database_conflicts WHERE datname = current_database();
SELECT count(*) >= 0 FROM pg_stat_replication;
SELECT pg_wal_lsn_diff('0/200', '0/100');
SELECT pg_last_xact_replay_timestamp() > 'infinity' IS NOT TRUE;
-- Scripts turn names into OIDs and back: a table with parentheses in its name, every overload of a function.
CREATE TABLE "Stock (old)" (id serial PRIMARY KEY);
SELECT to_regclass('"Stock (old)"');
SELECT pg_get_serial_sequence('"Stock (old)"', 'id')::regclass;
SELECT quote_ident(tablename)::regclass FROM pg_tables WHERE schemaname = current_schema();
DROP TABLE "Stock (old)";
CREATE FUNCTION twice(int) RETURNS int LANGUAGE sql AS 'SELECT $1 * 2';
CREATE FUNCTION twice(text) RETURNS text LANGUAGE sql AS 'SELECT $1 || $1';
SELECT oid::regprocedure::text FROM pg_proc WHERE proname = 'twice' ORDER BY 1;
SELECT count(*) FROM pg_proc WHERE proname = 'twice';
DROP FUNCTION IF EXISTS twice(int), twice(text);
SELECT '{text,int4}'::regtype[];
SELECT 'bit varying(4)'::regtype;
-- ORMs repeat a subquery of the select list in GROUP BY or ORDER BY. Both are one expression.
CREATE TABLE shop (id int PRIMARY KEY, town text);
CREATE TABLE rate (town text PRIMARY KEY, percent int);
INSERT INTO shop VALUES (1, 'north'), (2, 'south'), (3, 'north');
INSERT INTO rate VALUES ('north', 5), ('south', 8);
SELECT (SELECT percent FROM rate WHERE rate.town = shop.town), count(*)
FROM shop GROUP BY (SELECT percent FROM rate WHERE rate.town = shop.town) ORDER BY 1;
SELECT DISTINCT (SELECT percent FROM rate WHERE rate.town = shop.town)
FROM shop ORDER BY (SELECT percent FROM rate WHERE rate.town = shop.town) DESC;
DROP TABLE shop, rate;
-- Generated migrations turn a text column into an enum in this order: first the default, then the type.
CREATE TABLE ticket (id int PRIMARY KEY, stage text NOT NULL DEFAULT 'open');
INSERT INTO ticket VALUES (1, 'done');
CREATE TYPE stage AS ENUM ('open', 'done');
ALTER TABLE ticket ALTER stage SET DEFAULT 'open'::stage;
ALTER TABLE ticket ALTER stage TYPE stage USING stage::stage;
INSERT INTO ticket VALUES (2);
SELECT id, stage, pg_typeof(stage) FROM ticket ORDER BY stage;
DROP TABLE ticket;
DROP TYPE stage;
SELECT count(*) FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema') AND tablename = 'cluster_nodes';
-- A unique key beside the primary key, in which NULL counts as a value.
CREATE TABLE tariff (id int PRIMARY KEY, plan text NOT NULL, region text, n int);
INSERT INTO tariff VALUES (1, 'basic', NULL), (2, 'basic', 'east'), (3, 'basic', NULL);
CREATE UNIQUE INDEX ON tariff (plan, region) NULLS NOT DISTINCT;
DELETE FROM tariff WHERE id = 3;
CREATE UNIQUE INDEX ON tariff (plan, region) NULLS NOT DISTINCT;
INSERT INTO tariff VALUES (3, 'basic', NULL);
UPDATE tariff SET region = NULL WHERE id = 2;
INSERT INTO tariff VALUES (3, 'basic', NULL), (4, 'plus', NULL) ON CONFLICT DO NOTHING RETURNING id;
INSERT INTO tariff VALUES (5, 'basic', NULL), (6, 'plus', NULL), (7, 'gold', NULL), (8, 'basic', 'east') ON CONFLICT (plan, region) DO UPDATE SET n = excluded.id RETURNING id, n;
UPDATE tariff SET id = id + 10;
SELECT id FROM tariff WHERE plan = 'basic' AND region IS NULL;
SELECT id FROM tariff WHERE plan = 'basic' AND region = NULL;
UPDATE tariff SET region = 'west' WHERE id = 11;
DELETE FROM tariff WHERE id = 14;
INSERT INTO tariff VALUES (1, 'basic', NULL), (4, 'plus', NULL);
ALTER TABLE tariff ALTER plan DROP NOT NULL;
INSERT INTO tariff VALUES (20, NULL, NULL), (21, NULL, NULL);
INSERT INTO tariff VALUES (20, NULL, NULL);
SELECT * FROM tariff ORDER BY id;
CREATE TABLE "a$" ("code$" int PRIMARY KEY, parent int REFERENCES "a$");
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = '"a$"'::regclass ORDER BY conname;
SELECT view_name, column_name FROM information_schema.view_column_usage WHERE view_schema = current_schema();
SELECT b.stats_reset <= now(), a.stats_reset <= now() FROM pg_stat_bgwriter b, pg_stat_archiver a;

-- Databases: made, entered, altered and dropped.
DROP DATABASE IF EXISTS diff_shop;
DROP DATABASE IF EXISTS diff_store;
DROP DATABASE IF EXISTS diff_other;
DROP ROLE IF EXISTS diff_clerk;
CREATE DATABASE diff_shop;
CREATE DATABASE diff_shop;
CREATE DATABASE diff_other TEMPLATE diff_nothing;
CREATE DATABASE diff_other TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C' CONNECTION LIMIT 7;
CREATE DATABASE diff_wrong CONNECTION LIMIT -7;
CREATE DATABASE diff_wrong OWNER diff_nobody;
CREATE DATABASE diff_wrong NONSENSE 3;
CREATE DATABASE diff_wrong IS_TEMPLATE maybe;
CREATE DATABASE diff_wrong TABLESPACE diff_space;
BEGIN;
CREATE DATABASE diff_inside;
ROLLBACK;
SELECT datname, datistemplate, datallowconn, datconnlimit, pg_encoding_to_char(encoding) AS encoding, datcollate
FROM pg_database WHERE datname LIKE 'diff%' OR datname LIKE 'template%' ORDER BY 1;
SELECT datname, datacl IS NULL AS usual FROM pg_database WHERE datname LIKE 'diff%' ORDER BY 1;

-- What is in one is not in another.
CREATE TABLE goods (id int PRIMARY KEY, name text);
INSERT INTO goods VALUES (1, 'here');
CREATE SCHEMA diff_only_here;
--@ session b in diff_shop
SELECT current_database(), current_schema(), current_schemas(true);
SELECT count(*) FROM pg_class WHERE relnamespace = 'public'::regnamespace;
SELECT nspname FROM pg_namespace WHERE nspname LIKE 'diff%' OR nspname = 'public';
SELECT * FROM goods;
CREATE TABLE goods (name text PRIMARY KEY, price numeric(8,2) CHECK (price > 0), code int UNIQUE);
INSERT INTO goods VALUES ('apple', 0.30, 1), ('pear', 0.40, 2), ('plum', 0.10, 3);
INSERT INTO goods VALUES ('quince', 0, 4);
INSERT INTO goods VALUES ('quince', 1, 3);
INSERT INTO goods VALUES ('apple', 1, 5) ON CONFLICT (name) DO UPDATE SET price = excluded.price RETURNING *;
UPDATE goods SET code = code + 10 WHERE price < 0.5 RETURNING name, code;
SELECT sum(price), count(*) FROM goods;
CREATE VIEW cheap AS SELECT name FROM goods WHERE price < 0.35;
CREATE OR REPLACE VIEW cheap AS SELECT name FROM goods WHERE price < 0.2;
SELECT * FROM cheap;
DROP VIEW cheap;
CREATE TYPE size AS ENUM ('small', 'large');
CREATE TABLE sales (id serial PRIMARY KEY, item text REFERENCES goods ON DELETE CASCADE, size size DEFAULT 'small', at date DEFAULT '2026-01-01');
INSERT INTO sales (item) VALUES ('apple'), ('pear') RETURNING *;
INSERT INTO sales (item) VALUES ('nothing');
INSERT INTO sales (item, size) VALUES ('apple', 'large') RETURNING id, size;
CREATE VIEW sold AS SELECT item, count(*) AS n FROM sales GROUP BY item;
SELECT * FROM sold ORDER BY item;
CREATE OR REPLACE VIEW sold AS SELECT item, count(*) AS n FROM sales WHERE id > 0 GROUP BY item;
SELECT * FROM sold ORDER BY item;
SELECT g.name, s.size FROM goods g LEFT JOIN sales s ON s.item = g.name ORDER BY 1, 2;
DELETE FROM goods WHERE name = 'pear';
SELECT count(*) FROM sales;
CREATE INDEX goods_price ON goods (price) WHERE price > 0.2;
ALTER TABLE goods ADD COLUMN stock int DEFAULT 5;
SELECT * FROM goods ORDER BY name;
SELECT table_catalog, table_schema, table_name FROM information_schema.tables WHERE table_schema = 'public' ORDER BY 3;
SELECT indexrelid::regclass FROM pg_index WHERE indrelid = 'goods'::regclass ORDER BY indexrelid::regclass::text;
COPY goods TO STDOUT;
BEGIN;
CREATE TABLE draft (a int);
INSERT INTO draft VALUES (1);
SAVEPOINT s;
DROP TABLE draft;
ROLLBACK TO s;
SELECT * FROM draft;
ROLLBACK;
SELECT * FROM draft;
SELECT * FROM diff_shop.public.goods ORDER BY 1;
SELECT * FROM diff_other.public.goods;
SELECT pg_advisory_lock(77);
--@ session a
SELECT * FROM goods;
SELECT pg_try_advisory_lock(77), pg_advisory_unlock(77);
SELECT 'sold'::regclass;
SELECT datname FROM pg_stat_activity WHERE datname = 'diff_shop';

-- Others are there: it cannot be dropped, renamed or copied.
DROP DATABASE diff_shop;
ALTER DATABASE diff_shop RENAME TO diff_store;
CREATE DATABASE diff_copy TEMPLATE diff_shop;
DROP DATABASE diff_shop WITH (FORCE);
SELECT count(*) FROM pg_database WHERE datname = 'diff_shop';
DROP DATABASE diff_shop;

-- Names, owners, limits, comments.
ALTER DATABASE diff_other RENAME TO diff_store;
ALTER DATABASE diff_other RENAME TO diff_store;
ALTER DATABASE diff_store RENAME TO template1;
ALTER DATABASE diff_store CONNECTION LIMIT 3;
ALTER DATABASE diff_store WITH IS_TEMPLATE true;
DROP DATABASE diff_store;
ALTER DATABASE diff_store IS_TEMPLATE false ALLOW_CONNECTIONS true;
ALTER DATABASE diff_nothing CONNECTION LIMIT 3;
COMMENT ON DATABASE diff_store IS 'goods';
COMMENT ON DATABASE diff_nothing IS 'none';
SELECT datconnlimit, datistemplate, shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = 'diff_store';
CREATE ROLE diff_clerk LOGIN;
GRANT CREATE, CONNECT ON DATABASE diff_store TO diff_clerk;
REVOKE CONNECT, TEMPORARY ON DATABASE diff_store FROM PUBLIC;
GRANT SELECT ON DATABASE diff_store TO diff_clerk;
GRANT CONNECT ON DATABASE diff_nothing TO diff_clerk;
SELECT p, has_database_privilege('diff_clerk', 'diff_store', p) FROM unnest(ARRAY['CREATE', 'CONNECT', 'TEMP']) p;
SELECT has_database_privilege('diff_clerk', 'diff_nothing', 'CONNECT');
DROP ROLE diff_clerk;
SET ROLE diff_clerk;
CREATE DATABASE diff_clerks;
DROP DATABASE diff_store;
ALTER DATABASE diff_store RENAME TO diff_clerks;
ALTER DATABASE diff_store SET work_mem = '8MB';
RESET ROLE;
ALTER DATABASE diff_store OWNER TO diff_clerk;
SELECT datdba::regrole FROM pg_database WHERE datname = 'diff_store';

-- What sessions begin with.
ALTER DATABASE diff_store SET search_path = app, public;
ALTER DATABASE diff_store SET work_mem TO '8MB';
ALTER DATABASE diff_store SET statement_timeout = 1000;
ALTER DATABASE diff_store RESET statement_timeout;
ALTER DATABASE diff_store SET diff_nonsense = 1;
ALTER ROLE diff_clerk SET extra_float_digits = 0;
ALTER ROLE diff_clerk IN DATABASE diff_store SET extra_float_digits = 2;
ALTER ROLE diff_clerk IN DATABASE diff_nothing SET extra_float_digits = 2;
SELECT d.datname, r.rolname, s.setconfig FROM pg_db_role_setting s LEFT JOIN pg_database d ON d.oid = s.setdatabase
LEFT JOIN pg_roles r ON r.oid = s.setrole WHERE d.datname LIKE 'diff%' OR r.rolname LIKE 'diff%' ORDER BY 1, 2;
--@ session c in diff_store
SHOW search_path;
SHOW work_mem;
SHOW statement_timeout;
SET work_mem = '1MB';
RESET work_mem;
SHOW work_mem;
CREATE SCHEMA app;
CREATE TABLE t (a int);
SELECT 't'::regclass, relnamespace::regnamespace FROM pg_class WHERE oid = 't'::regclass;
CREATE TABLE clerks (a int);
ALTER TABLE clerks OWNER TO diff_clerk;
DROP DATABASE diff_store;
--@ session a
ALTER ROLE diff_clerk RESET ALL;
ALTER ROLE diff_clerk IN DATABASE diff_store RESET ALL;
ALTER DATABASE diff_store RESET ALL;
SELECT count(*) FROM pg_db_role_setting;
DROP ROLE diff_clerk;
DROP DATABASE diff_store (FORCE);
DROP ROLE diff_clerk;
DROP DATABASE template1;
DROP DATABASE template0;
DROP SCHEMA diff_only_here;
SELECT datname FROM pg_database WHERE datname LIKE 'diff%';

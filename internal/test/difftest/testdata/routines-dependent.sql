-- Standard bodies, defaults of parameters and domains depend on the types and sequences that they name.
CREATE TYPE e AS ENUM ('a');
CREATE DOMAIN d AS int;
CREATE TYPE pair AS (x int, y int);
CREATE FUNCTION in_body() RETURNS text LANGUAGE sql BEGIN ATOMIC SELECT 'a'::e::text; END;
CREATE FUNCTION in_default(a text DEFAULT 'a'::e::text) RETURNS text LANGUAGE sql AS 'SELECT a';
CREATE FUNCTION twice(a e) RETURNS text LANGUAGE sql RETURN 'a'::e::text || a::text;
CREATE FUNCTION quoted() RETURNS text LANGUAGE sql AS $$SELECT 'a'::e::text$$;
CREATE FUNCTION of_domain() RETURNS int LANGUAGE sql RETURN 1::d + 1;
CREATE FUNCTION of_pair(a int DEFAULT (ROW(1, 2)::pair).y) RETURNS int LANGUAGE sql AS 'SELECT a';
CREATE DOMAIN checked AS text CHECK (VALUE <> 'a'::e::text);
DROP TYPE e;
DROP DOMAIN d;
DROP TYPE pair;
SELECT in_body(), in_default(), of_domain(), of_pair();
DROP TYPE e CASCADE;
DROP DOMAIN d CASCADE;
DROP TYPE pair CASCADE;
SELECT proname FROM pg_proc WHERE pronamespace = current_schema()::regnamespace;
SELECT 'a'::checked;

CREATE SEQUENCE s;
CREATE FUNCTION by_default(a bigint DEFAULT nextval('s')) RETURNS bigint LANGUAGE sql AS 'SELECT a';
CREATE FUNCTION by_body() RETURNS bigint LANGUAGE sql RETURN nextval('s');
CREATE FUNCTION by_cast() RETURNS bigint LANGUAGE sql BEGIN ATOMIC SELECT nextval('s'::regclass); END;
CREATE DOMAIN drawn AS bigint DEFAULT nextval('s');
CREATE TABLE numbered (n drawn);
ALTER SEQUENCE s RENAME TO renamed;
SELECT by_default(), by_body(), by_cast();
INSERT INTO numbered DEFAULT VALUES RETURNING n;
DROP SEQUENCE renamed;
DROP SEQUENCE renamed CASCADE;
SELECT proname FROM pg_proc WHERE pronamespace = current_schema()::regnamespace;
CREATE FUNCTION missing() RETURNS bigint LANGUAGE sql RETURN nextval('nowhere');

-- A domain that uses a function twice is dropped once.
CREATE FUNCTION g(int) RETURNS int LANGUAGE sql IMMUTABLE RETURN $1 + 1;
CREATE DOMAIN both_ways AS int DEFAULT g(1) CHECK (g(VALUE) > 0);
DROP FUNCTION g CASCADE;
SELECT 1::both_ways;

-- Cycles, a check that two paths reach, and checks of one name.
CREATE DOMAIN itself AS int;
ALTER DOMAIN itself SET DEFAULT 1::itself;
DROP DOMAIN itself;
CREATE DOMAIN cyclic AS int;
CREATE FUNCTION round_trip() RETURNS int LANGUAGE sql RETURN 1::cyclic;
ALTER DOMAIN cyclic SET DEFAULT round_trip();
DROP DOMAIN cyclic CASCADE;
CREATE TYPE e AS ENUM ('a');
CREATE FUNCTION fits(e) RETURNS boolean LANGUAGE sql IMMUTABLE RETURN true;
CREATE DOMAIN first AS text CONSTRAINT valid CHECK (fits(VALUE::e));
CREATE DOMAIN second AS text CONSTRAINT valid CHECK (VALUE::e IS NOT NULL);
DROP TYPE e CASCADE;
SELECT 'b'::first, 'b'::second;

-- Relations that a body names by a keyword or a number.
CREATE SEQUENCE "order";
CREATE FUNCTION by_keyword() RETURNS text LANGUAGE sql RETURN nextval('order') || ' ' || '1259'::regclass;
SELECT by_keyword();

-- DROP OWNED takes no other role's column along.
CREATE ROLE dependent_owner;
CREATE SEQUENCE theirs;
ALTER SEQUENCE theirs OWNER TO dependent_owner;
CREATE DOMAIN ticket AS bigint DEFAULT nextval('theirs');
CREATE TABLE tickets (n ticket);
DROP OWNED BY dependent_owner;
INSERT INTO tickets DEFAULT VALUES RETURNING n;
DROP OWNED BY dependent_owner CASCADE;
DROP ROLE dependent_owner;

-- A standard body keeps the collations of its creation.
CREATE FUNCTION less(a text, b text) RETURNS boolean LANGUAGE sql BEGIN ATOMIC SELECT a < b; END;
CREATE FUNCTION less_inlined(a text, b text) RETURNS boolean LANGUAGE sql IMMUTABLE RETURN a < b;
SELECT less('B' COLLATE "en-x-icu", 'b'), less_inlined('B' COLLATE "en-x-icu", 'b');

-- A set-returning call of ORDER BY or DISTINCT ON is that of the select list.
SELECT DISTINCT ON (unnest(a)) unnest(a) FROM (VALUES (ARRAY[1, 1, 2])) v (a) ORDER BY 1;
SELECT DISTINCT ON (unnest(a)) unnest(a) FROM (VALUES (ARRAY[1, 1, 2])) v (a) ORDER BY unnest(a) DESC;
SELECT DISTINCT unnest(a) FROM (VALUES (ARRAY[1, 1, 2])) v (a) ORDER BY unnest(a) DESC;
SELECT unnest(a) FROM (VALUES (ARRAY[1, 3, 2])) v (a) ORDER BY -unnest(a);

-- A deferred trigger that has yet to fire keeps its table as it is.
CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (10);
CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (10) TO (20);
CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE CONSTRAINT TRIGGER later AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION nothing();
BEGIN; INSERT INTO t VALUES (1); TRUNCATE t;
ROLLBACK;
BEGIN; INSERT INTO t VALUES (1); DROP TABLE t;
ROLLBACK;
BEGIN; INSERT INTO t VALUES (1); ALTER TABLE t ADD n int;
ROLLBACK;
BEGIN; INSERT INTO t VALUES (1); CREATE INDEX ON t1 (id);
ROLLBACK;
BEGIN; INSERT INTO t VALUES (1); TRUNCATE t2; SET CONSTRAINTS ALL IMMEDIATE; TRUNCATE t;
COMMIT;

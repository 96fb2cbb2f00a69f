-- What DROP and RENAME do to dependent objects. TestDependents has the combinations.
-- A function with a standard body keeps reading its column after a rename, and that column cannot be dropped.
CREATE TABLE product (id int PRIMARY KEY, price int);
INSERT INTO product VALUES (1, 12);
CREATE FUNCTION price_of(wanted int) RETURNS int LANGUAGE sql
BEGIN ATOMIC SELECT price FROM product WHERE id = wanted; END;
ALTER TABLE product RENAME price TO euros;
SELECT 'renamed', price_of(1);
ALTER TABLE product ADD price int DEFAULT 1200;
SELECT 'name reused', price_of(1);
ALTER TABLE product DROP euros;
-- CASCADE drops the views and checks that cast to a type, and keeps their tables.
CREATE TYPE mood AS ENUM ('low', 'high');
CREATE TABLE survey (id int PRIMARY KEY, answer text CHECK (answer::mood IS NOT NULL));
CREATE VIEW ranked AS SELECT id FROM survey ORDER BY answer::mood;
DROP TYPE mood CASCADE;
SELECT to_regtype('mood') IS NULL, to_regclass('ranked') IS NULL;
INSERT INTO survey VALUES (1, 'other') RETURNING answer;
-- An object that another table's expressions use is dropped only with CASCADE, and that table stays usable.
CREATE TABLE invoice (id int PRIMARY KEY);
CREATE TABLE audit (id int PRIMARY KEY, source oid CHECK (source <> 'invoice'::regclass));
DROP TABLE invoice;
INSERT INTO audit VALUES (1, 1) RETURNING id;
DROP TABLE IF EXISTS invoice CASCADE;
INSERT INTO audit VALUES (2, 1) RETURNING id;
CREATE TYPE address AS (city text, zip text);
CREATE TABLE customer (id int PRIMARY KEY, details jsonb);
INSERT INTO customer VALUES (1, '{"city": "Ghent"}');
CREATE VIEW cities AS SELECT a.city FROM customer, jsonb_populate_record(NULL::address, details) a;
DROP TYPE address;
SELECT * FROM cities;
-- A procedure keeps deleting by its column when two columns exchange their names.
CREATE TABLE pair (a int PRIMARY KEY, b int);
INSERT INTO pair VALUES (1, 2), (2, 1);
CREATE PROCEDURE forget(wanted int) LANGUAGE sql BEGIN ATOMIC DELETE FROM pair WHERE a = wanted; END;
ALTER TABLE pair RENAME a TO c;
ALTER TABLE pair RENAME b TO a;
CALL forget(1);
TABLE pair;
-- A view shows the new name under the old one.
CREATE VIEW pairs AS SELECT a FROM pair;
ALTER TABLE pair RENAME a TO d;
SELECT pg_get_viewdef('pairs');
-- One type is in the primary keys of two tables.
CREATE TYPE side AS ENUM ('left', 'right');
CREATE TABLE hand (s side PRIMARY KEY, n int);
CREATE TABLE foot (id int, s side, other side UNIQUE, n int, PRIMARY KEY (id, s));
INSERT INTO hand VALUES ('left', 1), ('right', 2);
INSERT INTO foot VALUES (1, 'left', 'right', 3), (1, 'right', 'left', 4);
DROP TYPE side CASCADE;
TABLE hand;
TABLE foot;
-- Objects of one statement may depend on each other.
CREATE DOMAIN inner_code AS text;
CREATE DOMAIN outer_code AS inner_code;
DROP DOMAIN inner_code, outer_code;
-- A constraint trigger goes with the table after its FROM.
CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE CONSTRAINT TRIGGER watch AFTER INSERT ON hand FROM foot FOR EACH ROW EXECUTE FUNCTION nothing();
DROP TABLE foot;
SELECT count(*) FROM pg_trigger WHERE tgname = 'watch';
-- A subquery is refused wherever it stands in a check.
ALTER TABLE hand ADD CHECK ((SELECT 1) <= n);

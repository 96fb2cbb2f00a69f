-- CREATE TABLE AS and materialized views keep the domains of their columns.
CREATE DOMAIN label AS text NOT NULL;
CREATE DOMAIN given AS int CHECK (VALUE IS NOT NULL);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE DOMAIN plain AS int;
CREATE TABLE stock (id int PRIMARY KEY, n given, name label, amount positive, p plain);
INSERT INTO stock VALUES (1, 1, 'a', 1, 1), (2, 2, 'b', 20, 2);
CREATE VIEW shown AS SELECT name, n, 'x'::label AS fixed FROM stock;
CREATE TABLE from_view AS SELECT * FROM shown;
CREATE TABLE computed AS SELECT 'x'::label AS a, coalesce(name, name) AS b, (SELECT name) AS c FROM stock;
CREATE TABLE united AS SELECT name FROM stock UNION SELECT name FROM stock;
CREATE TABLE joined AS SELECT a.id, b.name, b.n FROM stock a LEFT JOIN stock b ON b.id = a.id;
--@ differs: a NULL cannot be stored in a NOT NULL domain
CREATE TABLE rolled AS SELECT name, count(*) FROM stock GROUP BY ROLLUP (name);
CREATE TABLE empty AS SELECT b.name FROM stock a LEFT JOIN stock b ON false WITH NO DATA;
DROP TABLE IF EXISTS rolled;
SELECT b.name INTO selected FROM stock a LEFT JOIN stock b USING (id);
CREATE TABLE uncast AS SELECT b.name::text FROM stock a LEFT JOIN stock b ON false;
CREATE MATERIALIZED VIEW kept AS SELECT a.id, b.name, b.n, a.amount, 'x'::label AS fixed FROM stock a LEFT JOIN stock b ON b.id = a.id + 1;
REFRESH MATERIALIZED VIEW kept;
SELECT relname, attname, format_type(atttypid, atttypmod) FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
  WHERE relnamespace = current_schema::regnamespace AND attnum > 0 AND relkind IN ('r', 'm');
SELECT * FROM joined;
SELECT *, pg_typeof(name), pg_typeof(amount) FROM kept;
INSERT INTO from_view VALUES (NULL, 1, 'x');
INSERT INTO computed VALUES ('x', 'x', NULL);
INSERT INTO joined VALUES (3, NULL, 1);
UPDATE joined SET id = id + 10;
UPDATE joined SET name = NULL;
CREATE TABLE refused AS SELECT (amount - 1)::positive FROM stock;
CREATE TABLE refused AS SELECT NULL::label;
CREATE TEMP TABLE passing AS SELECT name FROM shown;
SELECT name, pg_typeof(name) FROM passing;
DROP TABLE passing;
ALTER DOMAIN positive ADD CONSTRAINT small CHECK (VALUE < 10) NOT VALID;
REFRESH MATERIALIZED VIEW kept;
ALTER DOMAIN positive DROP CONSTRAINT small;
-- Arrays of a domain.
--@ differs: a column cannot be an array of a domain
CREATE TABLE gathered AS SELECT array_agg(amount ORDER BY id) AS amounts FROM stock;
CREATE TABLE gathered_cast AS SELECT array_agg(amount ORDER BY id)::int[] AS amounts FROM stock;
INSERT INTO gathered_cast VALUES ('{0}');
CREATE MATERIALIZED VIEW kept_arrays AS SELECT array_agg(amount ORDER BY id) AS amounts FROM stock;
SELECT amounts::text, pg_typeof(amounts), pg_typeof(amounts[1]) FROM kept_arrays;
CREATE VIEW arrays AS SELECT ARRAY[amount] AS amounts, amount, (amount + 1)::positive AS more FROM stock;
SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'arrays'::regclass AND attnum > 1;
--@ differs: the catalog has no array types of domains
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'arrays'::regclass AND attnum = 1;
SELECT column_name::text, domain_name::text FROM information_schema.columns WHERE table_schema = current_schema AND table_name = 'shown';
CREATE TABLE like_view (LIKE shown);
INSERT INTO like_view VALUES (NULL, 1, 'x');
INSERT INTO like_view VALUES ('x', 1, NULL);
--@ differs: a column cannot be an array of a domain
CREATE TABLE like_arrays (LIKE arrays);
SELECT '(,1,x)'::shown::text;
SELECT * FROM jsonb_populate_record(NULL::shown, '{"n": 1, "name": "x"}');
CREATE FUNCTION instead() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$;
CREATE TRIGGER instead INSTEAD OF INSERT ON arrays FOR EACH ROW EXECUTE FUNCTION instead();
INSERT INTO arrays VALUES ('{1}', 1, 1);
INSERT INTO arrays VALUES ('{1}', 1, 0);
INSERT INTO arrays VALUES ('{0}', 1, 1);

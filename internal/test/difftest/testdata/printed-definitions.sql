-- Definitions as pg_get_expr, pg_get_constraintdef, pg_get_indexdef and pg_get_viewdef print them.
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE DOMAIN code AS varchar(8) DEFAULT 'none' CHECK (VALUE ~ '^[a-z]+$' AND length(VALUE) > 1);
CREATE FUNCTION twice(n bigint, word text DEFAULT 'x') RETURNS bigint LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 2 * n; END';
CREATE SEQUENCE numbers;
CREATE TABLE item (
  id bigint PRIMARY KEY DEFAULT nextval('numbers'), n int DEFAULT -1, small smallint DEFAULT 0, price numeric(10,2) DEFAULT 1.50,
  ratio float8 DEFAULT 0.5, big bigint DEFAULT 10000000000, name varchar(40) DEFAULT 'it''s', note text DEFAULT 'a' || 'b\c', flag bool DEFAULT 't',
  letters char(3) DEFAULT 'abc', bought timestamp DEFAULT (now() AT TIME ZONE 'utc'), seen timestamptz DEFAULT CURRENT_TIMESTAMP,
  day date DEFAULT '2024-1-2', term interval DEFAULT 'P2Y', due timestamptz DEFAULT now() + '1 day', tags text[] DEFAULT '{a, b}',
  sizes int[] DEFAULT ARRAY[1, 2], none text[] DEFAULT ARRAY[]::text[], doc jsonb DEFAULT '{"b":1, "a":2}', m mood DEFAULT 'sad', c code,
  token uuid DEFAULT gen_random_uuid(), short varchar(5) DEFAULT 'x'::varchar(5), bits bit(3) DEFAULT B'101', seconds bigint DEFAULT extract(epoch FROM now()),
  total numeric GENERATED ALWAYS AS (price * n + 1) STORED, "odd$" int DEFAULT (1 + 2) * 3);
SELECT attname, pg_get_expr(adbin, adrelid), pg_get_expr(adbin, adrelid, true) FROM pg_attrdef JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum WHERE adrelid = 'item'::regclass ORDER BY adnum;
SELECT column_name, column_default, generation_expression FROM information_schema.columns WHERE table_name = 'item' AND table_schema = current_schema() ORDER BY ordinal_position;
SET intervalstyle = iso_8601;
SET datestyle = German;
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'item'::regclass AND adnum IN (13, 14, 15) ORDER BY adnum;
RESET intervalstyle;
RESET datestyle;
ALTER TABLE item ADD CONSTRAINT c01 CHECK (note IN ('long', 'short')), ADD CONSTRAINT c02 CHECK (name IN ('a', 'b')), ADD CONSTRAINT c03 CHECK (name NOT IN ('a')),
  ADD CONSTRAINT c04 CHECK (n BETWEEN 1 AND 10 AND price > 0), ADD CONSTRAINT c05 CHECK (n NOT BETWEEN SYMMETRIC 1 AND 10),
  ADD CONSTRAINT c06 CHECK (name LIKE 'a%' OR NOT name ILIKE 'b%' AND note IS NOT NULL), ADD CONSTRAINT c07 CHECK (n IN (1, 2, small)),
  ADD CONSTRAINT c08 CHECK (m <> 'sad' AND m IN ('sad', 'glad')), ADD CONSTRAINT c09 CHECK (char_length(name) <= 40 AND length(trim(note)) > 0),
  ADD CONSTRAINT c10 CHECK (CASE WHEN flag THEN price WHEN n > 0 THEN 1 END > 0), ADD CONSTRAINT c11 CHECK (coalesce(name, '') <> '' AND nullif(n, 0) IS DISTINCT FROM big),
  ADD CONSTRAINT c12 CHECK (n - (small - 1) * 2 / (1 + n) - 3 > -2 AND -n < ratio), ADD CONSTRAINT c13 CHECK (doc ->> 'kind' = ANY ('{x,y}') AND doc ? 'id' AND doc @> '{"a":1}'),
  ADD CONSTRAINT c14 CHECK ((n, small) = (1, 2) OR (n, small) < (3, 4)), ADD CONSTRAINT c15 CHECK (flag IS NOT TRUE OR n IS NOT DISTINCT FROM 1),
  ADD CONSTRAINT c16 CHECK (note SIMILAR TO 'a%' AND substring(note FROM 2 FOR 3) <> position('a' IN note)::text),
  ADD CONSTRAINT c17 CHECK (tags[1] = 'x' AND sizes[1:2] <> '{}' AND array_length(tags, 1) < 5), ADD CONSTRAINT c18 CHECK (twice(n) > twice(word => 'y', n => 1)),
  ADD CONSTRAINT c19 CHECK (day > '2020-01-01' AND bought < day + interval '1 hour' AND note::text = name::text AND price::int > n::numeric(5,1)),
  ADD CONSTRAINT c20 CHECK (c <> 'x' AND letters = 'abc' AND greatest(n, big, 1) > 0 AND num_nonnulls(n, note, 'a') = 1) NOT VALID,
  ADD CONSTRAINT c21 CHECK (CASE n WHEN 1 THEN 'a' ELSE note END COLLATE "C" < 'z');
SELECT conname, pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'item'::regclass ORDER BY conname;
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE contypid = 'code'::regtype;
SELECT pg_get_expr(typdefaultbin, 0) FROM pg_type WHERE oid = 'code'::regtype;
CREATE INDEX i1 ON item (lower(name), (n + 1) DESC, (doc ->> 'kind'), (price::int), coalesce(note, '')) WHERE name <> 'x' AND flag;
CREATE INDEX i2 ON item ((note || name)) WHERE flag;
CREATE INDEX i3 ON item USING gin (to_tsvector('english', name)) WHERE m = 'glad';
SELECT pg_get_indexdef(indexrelid, 0, true), pg_get_indexdef(indexrelid, 1, false), pg_get_indexdef(indexrelid, 3, false), pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid)
FROM pg_index WHERE indrelid = 'item'::regclass AND NOT indisprimary ORDER BY 1;
CREATE FUNCTION noop() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER watch BEFORE UPDATE ON item FOR EACH ROW WHEN (OLD.name IS DISTINCT FROM NEW.name AND NEW.note IN ('a', 'b')) EXECUTE FUNCTION noop('x');
SELECT pg_get_triggerdef(oid, true) FROM pg_trigger WHERE tgname = 'watch' AND tgrelid = 'item'::regclass;
CREATE TABLE sale (item_id bigint, buyer text, amount int, at date);
CREATE POLICY own ON item USING (name = current_user AND EXISTS (SELECT 1 FROM sale WHERE item_id = id AND buyer = current_setting('app.user', true))) WITH CHECK (n > 0);
SELECT qual, with_check FROM pg_policies WHERE policyname = 'own' AND schemaname = current_schema();
CREATE VIEW v1 AS SELECT id, name AS title, n + 1 AS next, 'x' AS kind, NULL AS nothing, lower(note) FROM item WHERE name = 'a' ORDER BY title DESC, next LIMIT 5 OFFSET 2;
CREATE VIEW v2 AS SELECT i.name, count(*) AS sales, sum(amount) FILTER (WHERE amount > 0) AS total, string_agg(DISTINCT buyer, ', ' ORDER BY buyer) AS buyers
  FROM item i LEFT JOIN sale s ON s.item_id = i.id AND at > '2020-01-01' JOIN v1 ON v1.id = i.id, (SELECT 1 AS one) o GROUP BY 1, lower(note) HAVING count(*) > 1 ORDER BY sales;
CREATE VIEW v3 AS WITH recent AS (SELECT * FROM sale WHERE at > CURRENT_DATE - 7) SELECT buyer AS who, CASE WHEN amount > 10 THEN 'big' ELSE 'small' END AS size,
  rank() OVER (PARTITION BY buyer ORDER BY amount DESC) AS place, (SELECT max(n) FROM item WHERE id = item_id) AS most FROM recent WHERE item_id NOT IN (SELECT v1.id FROM v1);
CREATE VIEW v4 AS SELECT id, note FROM item UNION ALL SELECT item_id, 'sale' FROM sale UNION (SELECT next, kind FROM v1 LIMIT 1) ORDER BY id;
CREATE VIEW v5 AS SELECT DISTINCT ON (buyer) buyer, x.a, ARRAY(SELECT n FROM item) AS ns FROM sale CROSS JOIN (VALUES (1, 'a'), (2, 'b')) x(a, b) ORDER BY buyer, at DESC NULLS LAST;
CREATE VIEW v6 AS SELECT buyer, at, sum(amount) AS total FROM sale, LATERAL generate_series(1, amount) g(k) GROUP BY ROLLUP (buyer, at), GROUPING SETS (k, ());
SELECT relname, pg_get_viewdef(oid), pg_get_viewdef(oid, true) FROM pg_class WHERE relname ~ '^v[1-6]$' AND relnamespace = current_schema()::regnamespace ORDER BY 1;
CREATE FUNCTION label(n int, word varchar) RETURNS text LANGUAGE sql RETURN word || '#' || n;
SELECT pg_get_function_sqlbody('label'::regproc);

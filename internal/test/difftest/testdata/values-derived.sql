-- The padding of array elements.
CREATE TABLE coded (id int PRIMARY KEY, c char(3), cs char(3)[]);
INSERT INTO coded VALUES (1, 'a', '{a,NULL,bcd}'), (2, NULL, NULL), (3, '', '{{a},{é}}');
SELECT concat(cs), format('%s|%L', cs, cs), to_json(cs), to_jsonb(cs), json_build_object('k', cs), array_to_json(cs), array_to_string(cs, '|') FROM coded;
SELECT to_json(t), to_jsonb(cs[1]), concat(cs[1], '|'), to_json(ARRAY[c]), concat(VARIADIC cs) FROM coded t WHERE id = 1;
SELECT json_agg(cs ORDER BY id) FROM coded;

-- Case under COLLATE "C".
CREATE TABLE word (id int PRIMARY KEY, w text);
INSERT INTO word VALUES (1, 'ÉCOLE élan'), (2, 'école élan'), (3, 'Plain');
SELECT lower(w COLLATE "C"), upper(w COLLATE "POSIX"), initcap(w COLLATE "C"), lower(w) COLLATE "C", lower(w COLLATE "C.utf8") FROM word;
SELECT id, w COLLATE "C" ILIKE 'école%', w NOT ILIKE 'École%' COLLATE "C", w ILIKE 'école%' FROM word;
CREATE UNIQUE INDEX folded ON word (lower(w COLLATE "C"));
SELECT id FROM word WHERE lower(w COLLATE "C") = 'École élan';
INSERT INTO word VALUES (4, 'PLAIN');
CREATE VIEW lowered AS SELECT lower(w COLLATE "C") AS l FROM word;
SELECT l, count(*) FROM lowered GROUP BY l;
SELECT pg_get_viewdef('lowered'), pg_get_indexdef('folded'::regclass, 1, false);

-- Duplicate keys.
CREATE TABLE doc (id int PRIMARY KEY, j json);
CREATE INDEX ON doc ((j #>> '{a,b}'));
INSERT INTO doc VALUES (1, '{"a": {"b": 1}, "a": {"c": 2}}'), (2, '{"a": {"b": 1}, "a": {"b": null}}');
SELECT j #> '{a,c}', j #> '{a,d}', j #> '{a}', j::jsonb #> '{a,b}' FROM doc;
SELECT j #>> '{a,b}' FROM doc WHERE id = 2;
SELECT j #> '{a,b}' FROM doc WHERE id = 1;
SELECT id FROM doc WHERE j #>> '{a,b}' = '1';
DELETE FROM doc;

-- Domains of expressions.
CREATE DOMAIN score AS int CHECK (VALUE >= 0);
CREATE TABLE game (id int PRIMARY KEY, a score, b score);
INSERT INTO game VALUES (1, 1, 2);
CREATE FUNCTION best(int) RETURNS score LANGUAGE sql IMMUTABLE AS 'SELECT $1::score';
CREATE VIEW played AS SELECT a, coalesce(a, b) AS either FROM game;
SELECT pg_typeof(coalesce(a, b)), pg_typeof(coalesce(a, 0)), pg_typeof(greatest(a, b)), pg_typeof(a + b), pg_typeof(best(id)),
  pg_typeof(CASE WHEN id = 1 THEN a ELSE b END), pg_typeof(CASE WHEN id = 1 THEN a END), pg_typeof((SELECT b FROM game)) FROM game;
SELECT pg_typeof(a), pg_typeof(either) FROM played;
SELECT pg_typeof(x), pg_typeof(y) FROM (SELECT a AS x, a AS y FROM game UNION ALL SELECT 3::score, 3) u;
WITH c AS (SELECT 1::score AS s) SELECT pg_typeof(s) FROM c;
CREATE TABLE kept AS SELECT coalesce(a, b) AS c, best(id), a + 1 AS sum, p.either FROM game JOIN played p USING (a);
SELECT attname, atttypid::regtype FROM pg_attribute WHERE attrelid = 'kept'::regclass AND attnum > 0 ORDER BY attnum;

-- A failing row is printed under the session's settings.
CREATE TABLE event (id int PRIMARY KEY, at timestamptz, n int CHECK (n > 0));
INSERT INTO event VALUES (2, '2024-05-06 07:08+00', 1);
CREATE FUNCTION detail_of(command text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE detail text; BEGIN EXECUTE command; EXCEPTION
  WHEN check_violation THEN GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL; RETURN detail; END $$;
SET TimeZone = 'Asia/Tokyo';
SELECT detail_of($$INSERT INTO event VALUES (1, '2024-05-06 07:08+00', 0)$$), detail_of('UPDATE event SET n = 0');
RESET TimeZone;

CREATE FUNCTION author(int) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT current_user::text';
CREATE TABLE signed (id int PRIMARY KEY, who text GENERATED ALWAYS AS (author(id)) STORED);

-- PostgreSQL's copy takes the NULLs that a query makes for a domain that has none.
CREATE DOMAIN required AS int NOT NULL;
CREATE TABLE demand (id int PRIMARY KEY, n required);
INSERT INTO demand VALUES (1, 1);
--@ differs: a NULL cannot be stored in a NOT NULL domain
CREATE TABLE by_subquery AS SELECT (SELECT n FROM demand WHERE id = 2);
--@ differs: a NULL cannot be stored in a NOT NULL domain
CREATE TABLE by_join AS SELECT n, coalesce(n, n) FROM (VALUES (2)) v (id) LEFT JOIN demand USING (id);
--@ differs: a NULL cannot be stored in a NOT NULL domain
CREATE TABLE by_rollup AS SELECT n FROM demand GROUP BY ROLLUP (n);

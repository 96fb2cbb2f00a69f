-- A nondeterministic collation decides the equality of rows, and of arrays of rows.
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE tag (n int, name text COLLATE caseless);
INSERT INTO tag VALUES (1, 'a'), (1, 'A'), (2, 'b'), (3, NULL);
SELECT a::text, b::text, ARRAY[a] = ARRAY[b], ARRAY[a] <> ARRAY[b], ARRAY[a] IS DISTINCT FROM ARRAY[b], ARRAY[a, a] @> ARRAY[b], ARRAY[a] <@ ARRAY[b], ARRAY[a] && ARRAY[b] FROM tag a, tag b;
SELECT a::text, b::text, a = ANY (ARRAY[b]), a <> ALL (ARRAY[b]), array_position(ARRAY[a], b), array_positions(ARRAY[a, a], b), nullif(ARRAY[a], ARRAY[b])::text FROM tag a, tag b;
SELECT a::text, b::text, nullif(a, b)::text FROM tag a, tag b;
SELECT count(DISTINCT ARRAY[t]), count(DISTINCT t) FROM tag t;
SELECT count(*) FROM (SELECT DISTINCT t FROM tag t) s;
SELECT count(*) FROM (SELECT DISTINCT ARRAY[t] FROM tag t) s;
SELECT count(*) FROM (SELECT t FROM tag t UNION SELECT t FROM tag t) s;
SELECT count(*) FROM (SELECT ARRAY[t] FROM tag t UNION SELECT ARRAY[t] FROM tag t) s;
SELECT count(DISTINCT list) FROM (SELECT ARRAY[t] AS list FROM tag t) s;
SELECT t::text, count(*) OVER (PARTITION BY ARRAY[t]) FROM tag t;
SELECT t::text, ARRAY[t] IN (SELECT ARRAY[u] FROM tag u WHERE name COLLATE "C" = 'A') FROM tag t;
SELECT t::text, t IN (SELECT u FROM tag u WHERE name COLLATE "C" = 'A') FROM tag t WHERE n < 3;
--@ differs: rows are grouped by their bytes
SELECT count(*) FROM tag t GROUP BY ARRAY[t];
--@ differs: INTERSECT compares bytes
SELECT count(*) FROM (SELECT t FROM tag t INTERSECT SELECT t FROM tag t) s;
--@ differs: an array of rows is edited by its bytes
SELECT array_remove(ARRAY[t], t)::text FROM tag t;
-- The row that an order by language picks keeps the names of its fields.
CREATE TABLE word (id int PRIMARY KEY, w text COLLATE "de-x-icu");
INSERT INTO word VALUES (1, 'a'), (2, 'B');
SELECT to_json(greatest(a, b)), to_json(least(ARRAY[a], ARRAY[b])), (greatest(a, b)).w, to_json(greatest(ROW(a.w, a), ROW(b.w, b))) FROM word a, word b;
SELECT to_json(max(ARRAY[t])), to_json(mode() WITHIN GROUP (ORDER BY t)) FROM word t;

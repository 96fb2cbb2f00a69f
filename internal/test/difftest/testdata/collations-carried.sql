-- Collations in DISTINCT aggregates, unique expressions and the variables of functions.
CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE label (post int, word text COLLATE any_case);
INSERT INTO label VALUES (1, 'Go'), (1, 'GO'), (1, 'sql'), (1, NULL), (2, 'b'), (2, 'A'), (2, 'a'), (2, 'B');
SELECT post, cardinality(array_agg(DISTINCT word)), lower(string_agg(DISTINCT word, ',' ORDER BY word DESC)), lower(jsonb_agg(DISTINCT word)::text) FROM label GROUP BY post ORDER BY post;
SELECT lower(string_agg(DISTINCT word, ',')), count(DISTINCT word), cardinality(array_agg(DISTINCT word COLLATE "C")), cardinality(array_agg(DISTINCT (post, word))) FROM label;

CREATE TABLE friendship (a text COLLATE "en-x-icu", b text COLLATE "en-x-icu", n int DEFAULT 0);
INSERT INTO friendship VALUES ('cy', 'Dee');
CREATE UNIQUE INDEX ON friendship (least(a, b), greatest(a, b));
INSERT INTO friendship VALUES ('ann', 'Bob');
INSERT INTO friendship VALUES ('Bob', 'ann');
INSERT INTO friendship VALUES ('Dee', 'cy') ON CONFLICT (least(a, b), greatest(a, b)) DO NOTHING;
INSERT INTO friendship VALUES ('Bob', 'ann'), ('ed', 'Flo') ON CONFLICT (least(a, b), greatest(a, b)) DO UPDATE SET n = friendship.n + 1 RETURNING *;
SELECT * FROM friendship WHERE least(a, b) = 'ann' AND greatest(a, b) = 'Bob';
CREATE UNIQUE INDEX CONCURRENTLY early ON friendship (b) WHERE a < 'D';
INSERT INTO friendship VALUES ('al', 'Bob');
INSERT INTO friendship VALUES ('al', 'Bob') ON CONFLICT (b) WHERE a < 'D' DO UPDATE SET n = 7 RETURNING *;
INSERT INTO friendship VALUES ('zed', 'Bob');

CREATE FUNCTION compared() RETURNS text LANGUAGE plpgsql AS $$ DECLARE w label.word%TYPE := 'Go'; same w%TYPE := 'gO'; r record; BEGIN SELECT a, b INTO r FROM friendship WHERE a = 'ann'; RETURN concat_ws(' ', w = 'GO', same = 'GO', r.a < r.b); END $$;
SELECT compared();

-- Strings within arrays of rows.
CREATE TABLE spelt (id int PRIMARY KEY, s text COLLATE "en-x-icu");
INSERT INTO spelt VALUES (1, 'b'), (2, 'A'), (3, 'a'), (4, 'B');
SELECT id FROM spelt ORDER BY ARRAY[ROW(s, 1)];
SELECT id FROM spelt n ORDER BY ARRAY[ROW(ROW(s), 1)];
SELECT a.id, b.id, ARRAY[ROW(a.s)] < ARRAY[ROW(b.s)], greatest(ROW(a.s), ROW(b.s)), ROW(a.s) < ANY (ARRAY[ROW(b.s)]) FROM spelt a, spelt b WHERE a.id < b.id;

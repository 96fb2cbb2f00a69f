-- The best matches of a text search, ranked from a GIN index. PostgreSQL has no bm25, so scores() asks
-- Helios for it, and PostgreSQL for its formula.
CREATE FUNCTION is_helios() RETURNS boolean LANGUAGE sql STABLE AS $$ SELECT current_setting('helios.features', true) IS NOT NULL $$;
-- Whether Helios runs a query in the way that a pattern describes.
CREATE FUNCTION runs_by(pattern text, query text) RETURNS boolean LANGUAGE plpgsql AS $$
  DECLARE line text; BEGIN IF NOT is_helios() THEN RETURN true; END IF; FOR line IN EXECUTE 'EXPLAIN ANALYZE ' || query LOOP
  IF line ~ pattern THEN RETURN true; END IF; END LOOP; RETURN false; END $$;
CREATE TABLE docs (id int PRIMARY KEY, k int, words tsvector);
INSERT INTO docs SELECT g, g % 7, to_tsvector('simple', repeat('apple ', g % 4) || repeat('pear ', (g % 3 = 0)::int * (1 + g % 5))
  || repeat('peach ', (g % 11 = 0)::int) || repeat('plum ', (g % 37 = 0)::int * 2) || repeat('leaf ', 1 + g * 13 % 59)) FROM generate_series(1, 400) g;
CREATE INDEX docs_words ON docs USING gin (words);
CREATE FUNCTION formula(q tsquery) RETURNS TABLE (id int, score float8) LANGUAGE sql STABLE AS $$
  WITH word AS (SELECT id, lexeme, cardinality(positions) AS n FROM docs, unnest(words)),
  doc AS (SELECT id, sum(n)::float8 AS length FROM word GROUP BY id),
  corpus AS (SELECT count(*) AS docs, avg(length) AS length FROM doc),
  term AS (SELECT m[1] || CASE WHEN m[2] IS NULL THEN '' ELSE '%' END AS pattern FROM regexp_matches(q::text, '''(\w+)''(:\*)?', 'g') m),
  hit AS (SELECT id, sum(n)::float8 AS f, count(*) OVER (PARTITION BY pattern) AS docs FROM word JOIN term ON lexeme LIKE pattern GROUP BY id, pattern)
  SELECT id, sum(ln(1 + (corpus.docs - hit.docs + 0.5) / (hit.docs + 0.5)) * 2.2 * f / (f + 1.2 * (0.25 + 0.75 * doc.length / corpus.length)))
  FROM hit JOIN doc USING (id), corpus GROUP BY id $$;
CREATE FUNCTION scores(q tsquery, n int, filter text DEFAULT 'true') RETURNS SETOF numeric LANGUAGE plpgsql AS $$
  BEGIN RETURN QUERY EXECUTE format('SELECT round(score::numeric, 5) FROM (SELECT %s WHERE words @@ %L AND %s ORDER BY score DESC LIMIT %s) best',
  CASE WHEN is_helios() THEN format('bm25(words, %L) AS score FROM docs', q) ELSE format('score FROM docs JOIN formula(%L) USING (id)', q) END, q, filter, n); END $$;
SELECT runs_by('docs_words', $$SELECT id FROM docs WHERE words @@ 'plum' ORDER BY bm25(words, 'plum') DESC LIMIT 2$$);
SELECT scores('plum', 2);
SELECT scores('apple | pear | plum', 2);
SELECT scores('apple | pear | plum', 12);
SELECT scores('apple & pear', 2);
SELECT scores('apple & (peach | plum)', 5);
SELECT scores('pear | fig', 2, 'k = 3');
SELECT scores('pea:*', 3);
SELECT scores('fig', 2);
SELECT scores('plum', 50);
-- Terms that are searched often have their postings in memory. The filter rejects the best rows.
SELECT count(*), count(DISTINCT s), min(s) FROM generate_series(1, 12) g, scores('apple | pear', 1 + g * 0) s;
SELECT count(*), count(DISTINCT s), min(s) FROM generate_series(1, 4) g, scores('apple | pear', 1 + g * 0, 'k + 0 = 2 AND id % 3 <> 0') s;
SELECT id FROM docs WHERE words @@ 'apple | pear' ORDER BY ts_rank(words, 'apple | pear') DESC, id LIMIT 2;
SELECT id FROM docs WHERE words @@ 'apple | pear' AND id % 5 = 1 ORDER BY ts_rank_cd(words, 'apple | pear') DESC, id LIMIT 1;
-- Scores follow the transaction's own writes, and then those that are committed.
BEGIN;
UPDATE docs SET words = to_tsvector('simple', 'pear pear apple plum') WHERE id IN (5, 6, 7);
DELETE FROM docs WHERE id % 10 = 9;
INSERT INTO docs VALUES (1001, 1, 'apple:1,2,3 pear:4,5,6');
SELECT scores('apple | pear', 2);
--@ session b
SELECT scores('apple | pear', 2);
--@ session a
COMMIT;
SELECT scores('apple | pear', 2);
SELECT scores('plum', 5);
DELETE FROM docs;
SELECT scores('apple | pear', 2);

-- Searches by a MaxSim index. pgvector has neither the operator nor the index, so in PostgreSQL the operator
-- is defined by its formula. Searches are approximate, and asked only for what does not depend on that.
--@ extension vector
CREATE FUNCTION is_helios() RETURNS boolean LANGUAGE sql STABLE AS $$ SELECT current_setting('helios.features', true) IS NOT NULL $$;
-- Whether Helios runs a query in the way that a pattern describes.
CREATE FUNCTION runs_by(pattern text, query text) RETURNS boolean LANGUAGE plpgsql AS $$
  DECLARE line text; BEGIN IF NOT is_helios() THEN RETURN true; END IF; FOR line IN EXECUTE 'EXPLAIN ANALYZE ' || query LOOP
  IF line ~ pattern THEN RETURN true; END IF; END LOOP; RETURN false; END $$;
CREATE FUNCTION formula(document vector[], query vector[]) RETURNS float8 LANGUAGE sql IMMUTABLE AS $$
  SELECT sum((SELECT min(d <#> q) FROM unnest(document) d)) FROM unnest(query) q $$;
CREATE FUNCTION tokens_of(g int) RETURNS vector[] LANGUAGE sql IMMUTABLE AS $$
  SELECT ARRAY[ARRAY[g * 7919 % 101 - 50, g * 7907 % 97 - 48, g % 13, 1]::vector, ARRAY[g % 7, g * 31 % 83 - 41, g * 7901 % 89 - 44, -1]::vector] $$;
CREATE TABLE passages (id int PRIMARY KEY, k int, tokens vector(4)[]);
DO $$ BEGIN IF is_helios() THEN CREATE INDEX passages_tokens ON passages USING hnsw (tokens vector_maxsim_ops); ELSE
  CREATE OPERATOR @# (LEFTARG = vector[], RIGHTARG = vector[], FUNCTION = formula); END IF; END $$;
-- A search compares at least 32 rows more than it returns, so these are exact.
INSERT INTO passages SELECT g, g % 50, tokens_of(g) FROM generate_series(1, 28) g;
INSERT INTO passages VALUES (2001, 77, NULL), (2002, 77, '{}'), (2003, 77, '{NULL,"[1,1,1,1]"}');
SELECT runs_by('Vector Index passages_tokens', $$SELECT id FROM passages ORDER BY tokens @# '{"[1,0,0,0]","[0,1,1,0]"}' LIMIT 1$$);
SELECT id, tokens @# '{"[1,0,0,0]","[0,1,1,0]"}' FROM passages ORDER BY tokens @# '{"[1,0,0,0]","[0,1,1,0]"}', id LIMIT 4;
SELECT id FROM passages WHERE k % 2 = 0 ORDER BY tokens @# '{"[-1,2,0,3]"}', id LIMIT 4;
SELECT id FROM passages WHERE k = 77 ORDER BY tokens @# '{"[-1,2,0,3]"}', id LIMIT 3;
SELECT id FROM passages ORDER BY -(tokens @# '{"[-1,2,0,3]"}') DESC, id LIMIT 4;
-- With many rows, the first search starts building lists. The filter keeps 20 rows, so these are exact too.
INSERT INTO passages SELECT g, g % 50, tokens_of(g) FROM generate_series(29, 1000) g;
SELECT id FROM passages WHERE k = 7 ORDER BY tokens @# '{"[1,0,0,0]","[0,1,1,0]"}', id LIMIT 4;
SELECT count(*), count(DISTINCT id), bool_and(d = formula(tokens, '{"[1,-1,0,0]","[0,1,1,0]"}'))
  FROM (SELECT id, tokens, tokens @# '{"[1,-1,0,0]","[0,1,1,0]"}' AS d FROM passages ORDER BY d LIMIT 6) s;
CREATE INDEX ON passages (k);
SELECT id FROM passages WHERE k = 8 ORDER BY tokens @# '{"[1,0,0,0]","[0,1,1,0]"}', id LIMIT 4;
SELECT runs_by('Vector Index passages_tokens', $$SELECT id FROM passages ORDER BY tokens @# '{"[1,0,0,0]","[0,1,1,0]"}' LIMIT 1$$);
-- Searches see the transaction's own writes, and older snapshots do not see them.
--@ session b
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM passages;
--@ session a
BEGIN;
UPDATE passages SET tokens = '{"[90,0,0,0]","[0,90,90,0]"}' WHERE id = 57;
DELETE FROM passages WHERE k = 7 AND id > 300;
INSERT INTO passages VALUES (3007, 7, '{"[80,0,0,0]","[0,80,80,0]"}');
SELECT id FROM passages WHERE k + 0 = 7 ORDER BY tokens @# '{"[1,0,0,0]","[0,1,1,0]"}', id LIMIT 8;
COMMIT;
SELECT id FROM passages WHERE k + 0 = 7 ORDER BY tokens @# '{"[1,0,0,0]","[0,1,1,0]"}', id LIMIT 8;
--@ session b
SELECT count(*), count(DISTINCT id), max(id) < 3007, bool_and(tokens = tokens_of(id))
  FROM (SELECT * FROM passages WHERE k + 0 = 7 ORDER BY tokens @# '{"[1,0,0,0]","[0,1,1,0]"}' LIMIT 8) s;
COMMIT;
--@ session a
DROP INDEX IF EXISTS passages_tokens;
SELECT id FROM passages ORDER BY tokens @# '{"[1,0,0,0]","[0,1,1,0]"}', id LIMIT 4;

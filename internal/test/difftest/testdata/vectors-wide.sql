-- Rows with large vectors, which are stored out of line, and filtered searches of their index. Searches are
-- approximate, and asked only for what does not depend on that. PostgreSQL has no vector index.
--@ extension vector
CREATE FUNCTION is_helios() RETURNS boolean LANGUAGE sql STABLE AS $$ SELECT current_setting('helios.features', true) IS NOT NULL $$;
-- Whether Helios runs a query in the way that a pattern describes.
CREATE FUNCTION runs_by(pattern text, query text) RETURNS boolean LANGUAGE plpgsql AS $$
  DECLARE line text; BEGIN IF NOT is_helios() THEN RETURN true; END IF; FOR line IN EXECUTE 'EXPLAIN ANALYZE ' || query LOOP
  IF line ~ pattern THEN RETURN true; END IF; END LOOP; RETURN false; END $$;
-- A shard lists an index only once it has opened it, which may be after the others have finished.
CREATE PROCEDURE await_index(name text) LANGUAGE plpgsql AS $$
  BEGIN IF is_helios() THEN WHILE EXISTS (SELECT FROM pg_stat_progress_create_index WHERE index_relid = name::regclass) OR
  (SELECT bool_and(state = 'ready') IS NOT TRUE OR count(DISTINCT shard) < (SELECT count(*) FROM helios.shards) FROM helios.vector_indexes WHERE index_name = name) LOOP
  PERFORM pg_sleep(0.02); END LOOP; END IF; END $$;
CREATE FUNCTION wide(a real, b real, c real, d real) RETURNS vector LANGUAGE sql IMMUTABLE AS $$
  SELECT (array_fill(a, '{64}') || array_fill(b, '{64}') || array_fill(c, '{64}') || array_fill(d, '{64}'))::vector $$;
CREATE FUNCTION point_of(g int) RETURNS vector LANGUAGE sql IMMUTABLE AS $$ SELECT wide(g * 7919 % 101, g * 7907 % 97, g * 7901 % 89, g % 13) $$;
CREATE TABLE pictures (id int PRIMARY KEY, owner int, side int, tags int[], v vector(256));
-- One shard has all rows, which are then enough for lists.
DO $$ BEGIN IF is_helios() THEN ALTER TABLE pictures SET (helios.strategy = 'single'); END IF; END $$;
INSERT INTO pictures SELECT g, g % 100, g * 7919 % 101 / 10, ARRAY[g * 7919 % 101 / 10], point_of(g) FROM generate_series(1, 1200) g;
INSERT INTO pictures VALUES (5001, 7, 0, NULL, NULL);
SELECT count(*), sum(owner), count(*) FILTER (WHERE v IS NULL) FROM pictures;
SELECT count(v), sum(vector_norm(v))::int FROM pictures;
SELECT id, v = point_of(id) FROM pictures WHERE id IN (1, 600, 1200, 5001);
CREATE INDEX ON pictures (owner);
CREATE INDEX ON pictures (side);
CREATE INDEX ON pictures USING gin (tags);
ANALYZE pictures;
DO $$ BEGIN IF is_helios() THEN CREATE INDEX pictures_v ON pictures USING hnsw (v vector_l2_ops); END IF; END $$;
CALL await_index('pictures_v');
SELECT runs_by('Vector Index pictures_v', 'SELECT id FROM pictures ORDER BY v <-> point_of(77) LIMIT 1');
-- A row's own vector finds it, and a search within a distance is exact.
SELECT id FROM pictures ORDER BY v <-> point_of(77) LIMIT 1;
SELECT id FROM pictures WHERE v <-> point_of(77) < 100;
-- So is a search among the few rows that a btree finds.
SELECT id FROM pictures WHERE owner = 7 ORDER BY v <-> point_of(77), id LIMIT 4;
SELECT id FROM pictures WHERE owner = 7 OR owner = 9 ORDER BY v <-> point_of(500), id LIMIT 4;
-- An index finds many rows, all far from the query.
SELECT count(*), count(DISTINCT (g, id)), bool_and(side = 9) FROM generate_series(1, 8) g,
  LATERAL (SELECT id, side FROM pictures WHERE side = 9 ORDER BY v <-> wide(0, 10 * g, 40, 5) LIMIT 2) s;
SELECT count(*), count(DISTINCT (g, id)), bool_and(side = 8) FROM generate_series(1, 8) g,
  LATERAL (SELECT id, side FROM pictures WHERE tags @> '{8}' ORDER BY v <-> wide(0, 10 * g, 40, 5) LIMIT 2) s;
-- The query is far from all rows.
SELECT count(DISTINCT id) FROM (SELECT id FROM pictures ORDER BY v <-> wide(-300, 400, 50, 900) LIMIT 5) s;
-- New rows crowd one list, which is split meanwhile.
INSERT INTO pictures SELECT g, 200, 5, NULL, wide(45 + g % 11, 45 + g % 9, 40 + g % 7, g % 13) FROM generate_series(2001, 2600) g;
SELECT id FROM pictures ORDER BY v <-> wide(45 + 2300 % 11, 45 + 2300 % 9, 40 + 2300 % 7, 2300 % 13), id LIMIT 1;
BEGIN;
UPDATE pictures SET v = point_of(77) WHERE id = 107;
UPDATE pictures SET tags = '{}' WHERE owner = 7;
SAVEPOINT s;
DELETE FROM pictures WHERE id IN (7, 107);
ROLLBACK TO s;
DELETE FROM pictures WHERE id = 207;
SELECT id FROM pictures WHERE owner = 7 ORDER BY v <-> point_of(77), id LIMIT 4;
PREPARE TRANSACTION 'vectors-wide';
SELECT id FROM pictures WHERE v <-> point_of(77) < 100;
SELECT id FROM pictures ORDER BY v <-> point_of(900) LIMIT 1;
COMMIT PREPARED 'vectors-wide';
SELECT id FROM pictures WHERE v <-> point_of(77) < 100;
SELECT id, tags, v = point_of(id) FROM pictures WHERE owner = 7;
-- The nearest rows have one shard key, so their shard has more of them than a hash would give it. An
-- index of so few rows has no lists, and is exact.
CREATE TABLE frames (clip int, n int, v vector(2), PRIMARY KEY (clip, n));
DO $$ BEGIN IF is_helios() THEN ALTER TABLE frames SET (helios.shard_key = 'clip'); CREATE INDEX frames_v ON frames USING hnsw (v vector_l2_ops); END IF; END $$;
INSERT INTO frames SELECT c, n, ARRAY[c * 1000, n]::vector FROM generate_series(1, 9) c, generate_series(1, 30) n;
CALL await_index('frames_v');
SELECT clip, n FROM frames ORDER BY v <-> '[4000,0]' LIMIT 20;

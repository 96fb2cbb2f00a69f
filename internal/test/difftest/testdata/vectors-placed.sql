-- A table that is placed by vector, before and after its training. Searches are approximate, and asked only
-- for what does not depend on that. PostgreSQL places nothing.
--@ extension vector
CREATE FUNCTION is_helios() RETURNS boolean LANGUAGE sql STABLE AS $$ SELECT current_setting('helios.features', true) IS NOT NULL $$;
-- Whether Helios runs a query in the way that a pattern describes.
CREATE FUNCTION runs_by(pattern text, query text) RETURNS boolean LANGUAGE plpgsql AS $$
  DECLARE line text; BEGIN IF NOT is_helios() THEN RETURN true; END IF; FOR line IN EXECUTE 'EXPLAIN ANALYZE ' || query LOOP
  IF line ~ pattern THEN RETURN true; END IF; END LOOP; RETURN false; END $$;
CREATE FUNCTION point_of(g int) RETURNS vector LANGUAGE sql IMMUTABLE AS $$ SELECT ARRAY[g * 7919 % 101, g * 7907 % 97, g * 7901 % 89]::vector $$;
CREATE TABLE spots (id int PRIMARY KEY, k int, v vector(3));
DO $$ BEGIN IF is_helios() THEN ALTER TABLE spots SET (helios.strategy = 'vector', helios.shard_key = 'v', helios.num_centroids = 9); CREATE INDEX
  spots_v ON spots USING hnsw (v vector_l2_ops); END IF; END $$;
INSERT INTO spots SELECT g, g % 100, point_of(g) FROM generate_series(1, 600) g;
INSERT INTO spots VALUES (1001, 7, NULL);
SELECT id FROM spots ORDER BY v <-> point_of(77) LIMIT 1;
--@ differs: only a router has cells
CALL helios.train('spots');
SELECT count(*), count(DISTINCT id), count(*) FILTER (WHERE v = point_of(id)) FROM spots;
SELECT id, k, v FROM spots WHERE id IN (77, 1001);
INSERT INTO spots VALUES (77, 0, '[0,0,0]');
SELECT id FROM spots ORDER BY v <-> point_of(77) LIMIT 1;
-- The filter keeps no more rows than are wanted, so the search goes on to all cells.
SELECT id FROM spots WHERE k = 8 ORDER BY v <-> point_of(77), id LIMIT 6;
SELECT id FROM spots WHERE k = 7 ORDER BY v <-> point_of(77), id LIMIT 10;
SELECT count(DISTINCT id), bool_and(k <> 7) FROM (SELECT * FROM spots WHERE k <> 7 ORDER BY v <-> point_of(77) LIMIT 5) s;
SELECT g, count(DISTINCT id) FROM generate_series(1, 3) g, LATERAL (SELECT id FROM spots WHERE k = g ORDER BY v <-> point_of(g) LIMIT 6) s GROUP BY g;
-- Such a search can be explained, with and without running it.
SELECT runs_by('Limit', 'SELECT id FROM spots WHERE k = 8 ORDER BY v <-> point_of(77) LIMIT 6');
DO $$ BEGIN EXECUTE 'EXPLAIN SELECT id FROM spots ORDER BY v <-> point_of(77) LIMIT 6'; END $$;
-- Rows of many cells change, move to other cells, and go.
UPDATE spots SET k = k + 100, v = CASE WHEN id % 2 = 0 THEN point_of(id + 1000) ELSE v END WHERE id <= 200;
DELETE FROM spots WHERE id IN (SELECT id + 1 FROM spots WHERE id % 5 = 0);
SELECT count(*), sum(k), count(*) FILTER (WHERE v = point_of(id)), count(*) FILTER (WHERE v = point_of(id + 1000)) FROM spots;
SELECT id FROM spots ORDER BY v <-> point_of(1078) LIMIT 1;
--@ differs: only a router has cells
SELECT DISTINCT kind FROM helios.cells WHERE table_name LIKE '%spots';
--@ differs: PostgreSQL has no such function
SELECT count(*) FROM helios.check() WHERE table_name LIKE '%spots' AND result NOT IN ('equal', 'not compared');

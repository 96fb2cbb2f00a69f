-- An index on a sparsevec gives exact results. pgvector's does not, so PostgreSQL compares all rows.
--@ extension vector
CREATE FUNCTION is_helios() RETURNS boolean LANGUAGE sql STABLE AS $$ SELECT current_setting('helios.features', true) IS NOT NULL $$;
-- Whether Helios runs a query in the way that a pattern describes.
CREATE FUNCTION runs_by(pattern text, query text) RETURNS boolean LANGUAGE plpgsql AS $$
  DECLARE line text; BEGIN IF NOT is_helios() THEN RETURN true; END IF; FOR line IN EXECUTE 'EXPLAIN ANALYZE ' || query LOOP
  IF line ~ pattern THEN RETURN true; END IF; END LOOP; RETURN false; END $$;
SELECT set_config('enable_indexscan', is_helios()::text, false) IS NOT NULL;
CREATE TABLE terms (id int PRIMARY KEY, k int, s sparsevec(100));
INSERT INTO terms SELECT g, g % 5, format('{%s:%s,%s:%s,%s:%s}/100', 1 + g % 23, 1 + g % 7, 30 + g % 19, (g % 9) - 4.5, 60 + g % 31, 1 + g * 17 % 41)::sparsevec
  FROM generate_series(1, 300) g;
INSERT INTO terms VALUES (401, 1, NULL), (402, 2, '{}/100'), (403, 3, '{99:0.5}/100');
CREATE INDEX terms_l2 ON terms USING hnsw (s sparsevec_l2_ops);
CREATE INDEX terms_ip ON terms USING hnsw (s sparsevec_ip_ops);
CREATE INDEX terms_cosine ON terms USING hnsw (s sparsevec_cosine_ops);
CREATE INDEX terms_l1 ON terms USING hnsw (s sparsevec_l1_ops);
SELECT runs_by('terms_ip', $$SELECT id FROM terms ORDER BY s <#> '{3:2,35:1}/100' LIMIT 2$$);
SELECT id, s <#> '{3:2,35:1}/100' FROM terms ORDER BY s <#> '{3:2,35:1}/100', id LIMIT 2;
SELECT id FROM terms ORDER BY s <=> '{3:2,35:1}/100', id LIMIT 2;
SELECT id FROM terms ORDER BY s <-> '{3:6,70:20}/100', id LIMIT 2;
SELECT id, s <+> '{3:6,70:20}/100' FROM terms ORDER BY s <+> '{3:6,70:20}/100', id LIMIT 2;
SELECT id FROM terms ORDER BY s <#> '{1:1,2:-2,31:3,32:-1,61:0.25,62:0.5}/100', id LIMIT 20;
SELECT id FROM terms WHERE k = 4 ORDER BY s <=> '{3:2,35:1}/100', id LIMIT 2;
-- The nearest rows share no dimension with the query.
SELECT id FROM terms ORDER BY s <-> '{3:0.5}/100', id LIMIT 2;
SELECT id FROM terms ORDER BY s <+> '{100:1}/100', id LIMIT 2;
SELECT id FROM terms ORDER BY s <#> '{1:-1}/100', id LIMIT 2;
SELECT id FROM terms ORDER BY s <=> '{99:1}/100', id LIMIT 2;
SELECT id FROM terms ORDER BY s <-> '{}/100', id LIMIT 2;
-- NaN and NULL come last.
SELECT id FROM terms WHERE id > 400 ORDER BY s <=> '{3:1}/100', id LIMIT 3;
SELECT id FROM terms ORDER BY s <-> '{3:1}/99', id LIMIT 2;
BEGIN;
UPDATE terms SET s = '{3:50,35:50}/100' WHERE id = 10;
DELETE FROM terms WHERE id % 23 = 2;
SELECT id FROM terms ORDER BY s <#> '{3:2,35:1}/100', id LIMIT 2;
COMMIT;
SELECT id FROM terms ORDER BY s <#> '{3:2,35:1}/100', id LIMIT 2;

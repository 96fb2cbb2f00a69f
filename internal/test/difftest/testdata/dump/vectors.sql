-- Members of the extension vector in every place that stores SQL. The test runs this without
-- the extension, with it in public, and with it in a schema of its own.
CREATE DOMAIN unit AS vector(3) CHECK (vector_dims(VALUE) = 3 AND VALUE <-> '[0,0,0]' < 100);
CREATE TABLE item (
  id int PRIMARY KEY, e vector(3) DEFAULT '[1,2,3]', h halfvec(3), s sparsevec(3), many vector(3)[], u unit,
  far float8 GENERATED ALWAYS AS (e <-> '[0,0,0]') STORED, CHECK (vector_dims(e) = 3)
);
INSERT INTO item (id, e, h, s, many) SELECT i, ARRAY[i, 1, 2], '[1,2,3]', '{1:2}/3', '{"[1,2,3]"}' FROM generate_series(1, 20) i;
CREATE INDEX item_near ON item USING hnsw (e vector_cosine_ops) WITH (m = 8);
CREATE INDEX item_half ON item USING ivfflat ((e::halfvec(3)) halfvec_l2_ops) WITH (lists = 2) WHERE e <-> '[0,0,0]' > 1;
CREATE INDEX item_dims ON item (vector_dims(e));
CREATE VIEW nearest AS SELECT id, e + e AS twice, id + 1 AS next FROM item WHERE e = ANY (many) OR id > 0 ORDER BY e <=> '[1,0,0]'::vector, id LIMIT 3;
CREATE VIEW compared AS SELECT id, e IS DISTINCT FROM '[1,1,2]' AS other, e IN ('[2,1,2]', '[3,1,2]') AS listed FROM item;
CREATE MATERIALIZED VIEW centre AS SELECT avg(e) AS mean, avg(id) AS middle FROM item;
CREATE TABLE by_vector (id int PRIMARY KEY, e vector(3))
  WITH (helios.strategy = 'vector', helios.metric = 'cosine', helios.num_centroids = 4, helios.border_copies = 0.1);
ALTER TABLE by_vector ADD COLUMN second vector(2);
INSERT INTO by_vector SELECT id, e FROM item;

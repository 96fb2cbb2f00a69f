-- Tables, indexes, COPY and searches over pgvector's types.
--@ extension vector
CREATE TABLE items (id bigint PRIMARY KEY, v vector(3), h halfvec(3), s sparsevec(3), b bit(3), t text DEFAULT 'x',
  unit vector(3) GENERATED ALWAYS AS (l2_normalize(v)) STORED);
INSERT INTO items (id, v, h, s, b) VALUES (1, '[1,1,1]', '[1,1,1]', '{1:1,2:1,3:1}/3', '111'), (2, '[2,2,2]', '[2,2,2]', '{1:2}/3', '011'), (3, '[1,1,2]', '[1,1,2]', '{3:4}/3', '001'), (4, NULL, NULL, NULL, NULL), (5, '[0,0,0]', '[0,0,0]', '{}/3', '000');
INSERT INTO items (id, v) VALUES (6, '[1,2]');
INSERT INTO items (id, h) VALUES (6, '[1,2]');
INSERT INTO items (id, s) VALUES (6, '{}/2');
INSERT INTO items (id, b) VALUES (6, '1');
INSERT INTO items (id, v) VALUES (6, '[NaN,1,2]');
INSERT INTO items (id, v, h, s) VALUES (6, ARRAY[3,4,5], ARRAY[3,4,5]::real[], ARRAY[3,0,5]::float8[]) RETURNING v, h, s, unit;
INSERT INTO items (id, v, h, s) SELECT 7, h, v, v FROM items WHERE id = 6 RETURNING v, h, s;
INSERT INTO items (id, v) VALUES (8, ARRAY['1','2','3']);
UPDATE items SET v = v + '[1,0,0]', h = h * '[2,2,2]' WHERE id = 7 RETURNING v, h, unit;
SELECT id, v, h, s, b FROM items ORDER BY id;
SELECT id, v <-> '[1,1,1]' AS d FROM items ORDER BY v <-> '[1,1,1]', id LIMIT 5;
SELECT id FROM items ORDER BY v <#> '[1,2,3]', id LIMIT 4;
SELECT id, v <=> '[1,2,3]' FROM items ORDER BY v <=> '[1,2,3]', id;
SELECT id, v <=> '[1,1,1]' IS NULL FROM items ORDER BY v <=> '[1,1,1]' DESC, id LIMIT 3;
SELECT id FROM items ORDER BY v <+> '[1,2,3]', id LIMIT 3;
SELECT id, h <-> '[1,1,1]' AS d FROM items ORDER BY h <-> '[1,1,1]', id LIMIT 5;
SELECT id FROM items ORDER BY h <#> '[1,2,3]', id LIMIT 4 OFFSET 1;
SELECT id, h <=> '[1,2,4]' FROM items WHERE id > 1 ORDER BY h <=> '[1,2,4]', id LIMIT 6;
SELECT id FROM items ORDER BY h <+> '[1,2,3]', id LIMIT 3;
SELECT id, s <-> '{1:1}/3' AS d FROM items ORDER BY s <-> '{1:1}/3', id LIMIT 5;
SELECT id FROM items ORDER BY s <#> '{3:1}/3', id LIMIT 4;
SELECT id, s <=> '{1:1,3:1}/3' FROM items ORDER BY s <=> '{1:1,3:1}/3', id;
SELECT id FROM items ORDER BY s <+> '{2:1}/3', id LIMIT 3;
SELECT id, b <~> '110' AS d FROM items ORDER BY b <~> '110', id LIMIT 4;
SELECT id, b <%> '110' AS d FROM items ORDER BY b <%> '110', id LIMIT 4;
SELECT id FROM items ORDER BY v::halfvec(3) <-> '[2,2,2]', id LIMIT 3;
SELECT id FROM items ORDER BY binary_quantize(v)::bit(3) <~> binary_quantize('[1,-1,1]'::vector), id LIMIT 3;
SELECT id FROM (SELECT * FROM items ORDER BY binary_quantize(v)::bit(3) <~> '101', id LIMIT 5) x ORDER BY v <=> '[1,-2,3]', id LIMIT 3;
SELECT id FROM items WHERE v <-> '[1,1,1]' < 2 ORDER BY id;
SELECT id FROM items WHERE id <> 1 ORDER BY v <-> (SELECT v FROM items WHERE id = 1), id LIMIT 2;
--@ params [1,1,1] | 2
SELECT id FROM items ORDER BY v <-> $1, id LIMIT $2;
--@ params [1,1,1]
SELECT id FROM items ORDER BY h <-> $1::halfvec, id LIMIT 2;
SELECT id FROM items ORDER BY v <-> '[1,1]' LIMIT 1;
SELECT id FROM items ORDER BY h <-> '[1,1]' LIMIT 1;
SELECT a.id, x.id, x.d FROM items a CROSS JOIN LATERAL (SELECT b.id, b.h <-> a.h AS d FROM items b WHERE b.id <> a.id ORDER BY b.h <-> a.h, b.id LIMIT 1) x WHERE a.id < 4 ORDER BY 1;
SELECT avg(v), sum(v), avg(h), sum(h) FROM items;
SELECT id % 2 AS k, avg(v), sum(h), count(s) FROM items GROUP BY 1 ORDER BY 1;
SELECT id % 2 AS k, avg(v) FROM items GROUP BY 1 HAVING avg(v) <-> '[1,1,1]' > 1 ORDER BY 1;
SELECT DISTINCT v FROM items ORDER BY v;
SELECT s, count(*) FROM items GROUP BY s ORDER BY s;
SELECT h FROM items UNION SELECT '[9,9,9]'::halfvec ORDER BY 1 DESC;
SELECT a.id, b.id FROM items a JOIN items b ON a.v = b.v AND a.id < b.id;
SELECT a.id, b.id FROM items a JOIN items b ON a.s = b.s ORDER BY 1, 2;
SELECT id, v FROM items WHERE v = '[1,1,2]' OR h > '[3]' OR s < '{}/3' ORDER BY id;
SELECT id, rank() OVER (ORDER BY v), sum(v) OVER (ORDER BY id ROWS 1 PRECEDING) FROM items WHERE v IS NOT NULL ORDER BY id;
COPY (SELECT v, h, s, b FROM items ORDER BY id) TO STDOUT;
COPY (SELECT v, h, s, b FROM items WHERE id < 4 ORDER BY id) TO STDOUT (FORMAT binary);
COPY (SELECT v, h, s, b FROM items ORDER BY id) TO STDOUT (FORMAT csv);
COPY items (id, v, h, s, b) FROM STDIN;
20	[7,8,9]	[7,8,9]	{1:7}/3	100
21	\N	[ 1 , 2 ,3 ]	{}/3	\N
\.
COPY items (id, v) FROM STDIN (FORMAT csv);
22,"[1,2,3]"
23,
\.
COPY items (id, v) FROM STDIN;
24	[1,2]
\.
COPY items (id, v) FROM STDIN;
24	[1,2,Infinity]
\.
COPY items (id, h) FROM STDIN;
24	[1,2,1e5]
\.
SELECT id, v, h, s FROM items WHERE id >= 20 ORDER BY id;
CREATE TABLE keys (v vector(2) PRIMARY KEY, h halfvec(2) UNIQUE, s sparsevec UNIQUE);
INSERT INTO keys VALUES ('[1,2]', '[1,2]', '{1:1}/2'), ('[2,1]', '[2,1]', '{1:1}/3'), ('[-1,0]', NULL, '{2:-1}/3');
INSERT INTO keys VALUES ('[1,2]', '[5,5]', '{}/9');
INSERT INTO keys VALUES ('[5,5]', '[1,2]', '{}/9');
INSERT INTO keys VALUES ('[5,5]', '[5,5]', '{1:1}/3');
INSERT INTO keys VALUES ('[0,0]', '[0,0]', '{}/1'), ('[-0,0]', '[0.5,0]', '{}/2');
SELECT * FROM keys ORDER BY v;
SELECT * FROM keys WHERE v > '[0,0]' ORDER BY s DESC;
DELETE FROM keys WHERE v = '[1,2]' RETURNING *;
CREATE INDEX ON items (v);
CREATE INDEX ON items (h DESC, s);
SELECT id FROM items WHERE v >= '[1,1,2]' ORDER BY v, id;
CREATE INDEX v_l2 ON items USING hnsw (v vector_l2_ops);
CREATE INDEX ON items USING hnsw (v vector_ip_ops) WITH (m = 8, ef_construction = 32);
CREATE INDEX ON items USING hnsw (v vector_cosine_ops);
CREATE INDEX ON items USING hnsw (v vector_l1_ops) WHERE id > 2;
CREATE INDEX ON items USING ivfflat (v) WITH (lists = 1);
CREATE INDEX ON items USING ivfflat (v vector_cosine_ops) WITH (lists = 1);
CREATE INDEX ON items USING hnsw (h halfvec_l2_ops);
CREATE INDEX ON items USING ivfflat (h halfvec_ip_ops) WITH (lists = 1);
CREATE INDEX ON items USING hnsw (s sparsevec_cosine_ops);
CREATE INDEX ON items USING hnsw (b bit_hamming_ops);
CREATE INDEX ON items USING hnsw (b bit_jaccard_ops);
CREATE INDEX ON items USING ivfflat (b bit_hamming_ops) WITH (lists = 1);
CREATE INDEX v_half ON items USING hnsw ((v::halfvec(3)) halfvec_l2_ops);
CREATE INDEX v_bits ON items USING hnsw ((binary_quantize(v)::bit(3)) bit_hamming_ops);
CREATE INDEX v_part ON items USING hnsw ((subvector(v, 1, 2)::vector(2)) vector_l2_ops);
CREATE INDEX ON items USING hnsw (v);
CREATE INDEX ON items USING ivfflat (h);
CREATE INDEX ON items USING ivfflat (v vector_l1_ops);
CREATE INDEX ON items USING ivfflat (s sparsevec_l2_ops);
CREATE INDEX ON items USING hnsw (v halfvec_l2_ops);
CREATE INDEX ON items USING hnsw (id vector_l2_ops);
CREATE INDEX ON items USING hnsw (v nonsense_ops);
CREATE INDEX ON items USING hnsw ((v::halfvec) halfvec_l2_ops);
CREATE INDEX ON items USING hnsw (v vector_l2_ops DESC);
CREATE INDEX ON items USING hnsw (v vector_l2_ops, h halfvec_l2_ops);
CREATE UNIQUE INDEX ON items USING hnsw (v vector_l2_ops);
CREATE INDEX ON items USING hnsw (v vector_l2_ops) INCLUDE (id);
CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 1);
CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 101);
CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 16, ef_construction = 31);
CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (lists = 5);
CREATE INDEX ON items USING ivfflat (v vector_l2_ops) WITH (lists = 0);
CREATE INDEX ON items USING ivfflat (v vector_l2_ops) WITH (lists = 32769);
CREATE INDEX ON items USING ivfflat (v vector_l2_ops) WITH (lists = x);
CREATE TABLE wide (v vector(2001), h halfvec(4001), b bit(64001), one vector(1), any_size vector);
--@ differs: an index takes all the dimensions that the type permits
CREATE INDEX ON wide USING hnsw (v vector_l2_ops);
CREATE INDEX ON wide USING hnsw ((v::halfvec(2001)) halfvec_l2_ops);
--@ differs: an index takes all the dimensions that the type permits
CREATE INDEX ON wide USING ivfflat (h halfvec_l2_ops);
CREATE INDEX ON wide USING hnsw (b bit_hamming_ops);
CREATE INDEX ON wide USING ivfflat (one vector_cosine_ops);
CREATE INDEX ON wide USING hnsw (any_size vector_l2_ops);
CREATE INDEX ON wide USING hnsw ((any_size::vector(3)) vector_l2_ops) WHERE vector_dims(any_size) = 3;
INSERT INTO wide (any_size) VALUES ('[1]'), ('[1,2]'), ('[1,2,3]');
SELECT any_size, vector_dims(any_size) FROM wide ORDER BY any_size;
SELECT any_size::vector(3) <-> '[1,2,4]' FROM wide WHERE vector_dims(any_size) = 3 ORDER BY any_size::vector(3) <-> '[1,2,4]' LIMIT 5;
DROP TABLE wide;
SELECT id FROM items ORDER BY v <-> '[3,3,3]', id LIMIT 3;
SELECT id FROM items ORDER BY v::halfvec(3) <-> '[3,3,3]', id LIMIT 3;
SELECT id FROM items WHERE v IS NOT NULL ORDER BY binary_quantize(v)::bit(3) <~> '111', id LIMIT 3;
SELECT id FROM items WHERE id > 2 ORDER BY v <+> '[3,3,3]', id LIMIT 3;
SELECT indexdef FROM pg_indexes WHERE tablename = 'items' AND indexname IN ('v_l2', 'v_half', 'v_bits') ORDER BY indexname;
SELECT a.attname, format_type(a.atttypid, a.atttypmod), a.atttypmod FROM pg_attribute a WHERE attrelid = 'items'::regclass AND attnum > 0 ORDER BY attnum;
SELECT column_name, data_type, udt_schema, udt_name FROM information_schema.columns WHERE table_schema = current_schema() AND table_name = 'items' ORDER BY ordinal_position;
SELECT am.amname, c.reloptions FROM pg_class c JOIN pg_am am ON am.oid = c.relam WHERE c.relname IN ('items_v_idx1', 'v_l2') ORDER BY 1, 2;
ALTER INDEX v_l2 SET (m = 20, ef_construction = 100);
ALTER INDEX v_l2 SET (m = 1000);
ALTER TABLE items ALTER COLUMN v TYPE vector(4);
ALTER TABLE items ADD COLUMN more vector(2) DEFAULT '[1,2]';
ALTER TABLE items ADD COLUMN less vector(2) DEFAULT '[1]';
SELECT id, more FROM items ORDER BY id LIMIT 2;
SHOW hnsw.ef_search;
SET hnsw.ef_search = 100;
SET hnsw.ef_search = 1001;
SET hnsw.iterative_scan = strict_order;
SET hnsw.iterative_scan = on;
SET hnsw.max_scan_tuples = 20000;
SET hnsw.scan_mem_multiplier = 2;
SET hnsw.nothing = 2;
SET ivfflat.probes = 10;
SET ivfflat.probes = 0;
SET ivfflat.iterative_scan = relaxed_order;
SET ivfflat.iterative_scan = strict_order;
SET ivfflat.max_probes = 100;
SELECT current_setting('hnsw.ef_search'), current_setting('ivfflat.probes'), current_setting('hnsw.iterative_scan'), current_setting('ivfflat.iterative_scan');
SELECT name, setting, vartype, min_val, max_val, boot_val, enumvals, context, short_desc FROM pg_settings WHERE name ~ '^(hnsw|ivfflat)\.' ORDER BY name;
BEGIN;
SET LOCAL hnsw.ef_search = 7;
SHOW hnsw.ef_search;
COMMIT;
SHOW hnsw.ef_search;
DROP EXTENSION vector;

--@ extension hstore
-- The order of hstore.
CREATE TYPE tagged AS (n int, h hstore);
CREATE TABLE bag (id int PRIMARY KEY, h hstore);
CREATE INDEX ON bag (h);
INSERT INTO bag VALUES (1, 'b=>1'), (2, 'a=>1,c=>2'), (3, 'aa=>0'), (4, ''), (5, 'a=>NULL'), (6, 'a=>""'), (7, 'a=>a0'), (8, NULL), (9, 'a=>1c2');
SELECT id FROM bag ORDER BY h;
SELECT h FROM bag ORDER BY h DESC LIMIT 3;
SELECT DISTINCT h FROM bag ORDER BY 1;
SELECT id, rank() OVER (ORDER BY ARRAY[h]), rank() OVER (ORDER BY ROW(1, h)::tagged), greatest(h, 'aa=>1'), least(h, 'aa=>1') FROM bag;
SELECT array_agg(id ORDER BY h), array_agg(DISTINCT h), max(ARRAY[h]) FILTER (WHERE id <> 8), percentile_disc(0.5) WITHIN GROUP (ORDER BY h),
  percentile_disc(ARRAY[0.3, 1]) WITHIN GROUP (ORDER BY h), rank('ab=>1'::hstore) WITHIN GROUP (ORDER BY h) FROM bag;
SELECT h FROM bag WHERE id < 3 UNION SELECT h FROM bag WHERE id = 3 ORDER BY 1;
SELECT * FROM bag ORDER BY 2;
SELECT hstore(ROW('a'::char(3), 'b '::bpchar));
--@ differs: partition bounds compare bytes
CREATE TABLE parted (h hstore) PARTITION BY RANGE (h);

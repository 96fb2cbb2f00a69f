-- The constraint of a partition, as a condition.
CREATE TABLE k (a int, b text, d date) PARTITION BY RANGE (a);
CREATE TABLE k_rest PARTITION OF k DEFAULT;
SELECT pg_get_partition_constraintdef('k_rest'::regclass) IS NULL;
CREATE TABLE k_1 PARTITION OF k FOR VALUES FROM (0) TO (10) PARTITION BY LIST (b);
CREATE TABLE k_1a PARTITION OF k_1 FOR VALUES IN ('a');
CREATE TABLE k_1b PARTITION OF k_1 FOR VALUES IN ('b', 'c''d', NULL);
CREATE TABLE k_2 PARTITION OF k FOR VALUES FROM (10) TO (MAXVALUE) PARTITION BY RANGE (d, b);
CREATE TABLE k_2a PARTITION OF k_2 FOR VALUES FROM ('2030-01-01', 'm') TO ('2030-02-01', 'c');
CREATE TABLE k_2b PARTITION OF k_2 FOR VALUES FROM ('2030-03-01', MINVALUE) TO ('2030-04-01', MAXVALUE);
SELECT t, pg_get_partition_constraintdef(t::regclass) FROM unnest('{k_1,k_1a,k_1b,k_2,k_2a,k_2b}'::text[]) t ORDER BY 1;
CREATE FUNCTION admits(part regclass, a int) RETURNS boolean LANGUAGE plpgsql AS $$ DECLARE ok boolean; BEGIN EXECUTE 'SELECT ' || pg_get_partition_constraintdef(part) || ' FROM (SELECT $1 AS a) r' INTO ok USING a; RETURN ok; END $$;
SELECT admits('k_rest', -1), admits('k_rest', 0), admits('k_rest', 50), admits('k_rest', NULL);
-- CASCADE drops the foreign keys that point to a partition's parent.
CREATE TABLE kr (a int PRIMARY KEY) PARTITION BY RANGE (a);
CREATE TABLE kr_1 PARTITION OF kr FOR VALUES FROM (0) TO (10);
CREATE TABLE kc (a int REFERENCES kr);
INSERT INTO kr VALUES (1);
INSERT INTO kc VALUES (1);
DROP TABLE kr_1 CASCADE;
INSERT INTO kc VALUES (2);
SELECT count(*) FROM pg_constraint WHERE conrelid = 'kc'::regclass;

-- GiST indexes on ranges find overlap and containment, and read few rows for it.
CREATE EXTENSION btree_gist;
CREATE FUNCTION rows_handled(query text) RETURNS numeric LANGUAGE plpgsql AS $$ DECLARE line text; most numeric := 0; BEGIN FOR line IN EXECUTE 'EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) ' || query LOOP most := greatest(most, substring(line FROM 'Rows Removed by [A-Za-z ]+: (\d+)')::numeric, substring(line FROM 'rows=(\d+)')::numeric * substring(line FROM 'loops=(\d+)')::numeric); END LOOP; RETURN most; END $$;
CREATE TABLE span (id int PRIMARY KEY, room int, whole int8range, exact numrange, during tsrange, parts int4multirange);
INSERT INTO span SELECT i, i % 3, int8range(i * 256, i * 256 + 256), numrange(i / 8.0 - 100, i / 8.0 - 99.75, '(]'),
  tsrange(TIMESTAMP '2025-01-01' + i / 3 * INTERVAL '1 hour', TIMESTAMP '2025-01-01 01:00' + i / 3 * INTERVAL '1 hour'),
  int4multirange(int4range(i, i + 2), int4range(i + 5000, i + 5003)) FROM generate_series(1, 1200) i;
INSERT INTO span (id, whole, exact, parts) VALUES (-1, 'empty', 'empty', '{}'), (-2, '(,300)', '(,-99.5]', '{(,2)}'), (-3, '[307000,)', '[49,NaN]', '{[6200,)}'),
  (-4, '(,)', '[-Infinity,Infinity]', '{(,)}'), (-5, '[-9223372036854775808,9223372036854775807)', '[1e-400,1e400)', NULL), (-6, NULL, '[0,0]', NULL);
CREATE INDEX ON span USING gist (whole);
CREATE INDEX ON span USING spgist (exact);
CREATE INDEX ON span USING gist (room, during);
CREATE INDEX ON span USING gist (parts);
-- PostgreSQL's ANALYZE may fail on a range whose length is beyond double precision.
UPDATE span SET exact = NULL WHERE id = -5;
ANALYZE span;
UPDATE span SET exact = '[1e-400,1e400)' WHERE id = -5;
CREATE TABLE probe (test text PRIMARY KEY);
INSERT INTO probe VALUES ('whole @> 70000::int8'), ('256::int8 <@ whole'), ($$whole && '[70000,70900)'$$), ($$whole @> '[70000,70010)'::int8range$$),
  ($$whole <@ '[70000,71000)'::int8range$$), ($$whole -|- '[512,768)'::int8range$$), ($$whole = '[512,768)'$$), ($$whole = 'empty'$$), ($$whole && 'empty'::int8range$$),
  ($$whole @> '(,5)'::int8range$$), ($$whole = '(,)'$$), ($$whole && '[307100,)'::int8range$$), ($$whole && '{[600,601),[900,901)}'::int8multirange$$),
  ('exact @> 0.0'), ('exact @> -99.75'), ($$exact && '(3,3.125)'::numrange$$), ($$exact @> 'NaN'::numeric$$), ('exact @> 1e300'),
  ($$during @> TIMESTAMP '2025-01-03 10:00'$$), ($$room = 1 AND during && '[2025-01-03 10:30,2025-01-03 12:00)'$$),
  ($$room = 1 AND during @> TIMESTAMP '2025-01-03' OR whole @> 0::int8$$),
  ($$parts && '[10,12)'::int4range$$), ($$parts @> '{[7,8),[5007,5009)}'::int4multirange$$), ($$parts <@ '{}'::int4multirange$$);
CREATE FUNCTION found_by(test text) RETURNS int[] LANGUAGE plpgsql AS $$ DECLARE ids int[]; BEGIN EXECUTE 'SELECT array_agg(id ORDER BY id) FROM span WHERE ' || test INTO ids; RETURN ids; END $$;
SET enable_seqscan = off;
SELECT test, found_by(test), rows_handled('SELECT id FROM span WHERE ' || test) < 40 FROM probe;
SELECT found_by('parts @> 5100');
RESET enable_seqscan;
SELECT rows_handled('SELECT id FROM span WHERE whole @> 70000::int8') < 40;
SELECT count(*) FROM span WHERE whole @> 'empty'::int8range;
BEGIN;
UPDATE span SET whole = '[5,6)', room = 7 WHERE id = 273;
DELETE FROM span WHERE id = -4;
SELECT found_by('whole @> 5::int8'), found_by('whole @> 70000::int8'), found_by($$room = 7 AND during && '(,)'$$);
COMMIT;
REINDEX TABLE span;
SELECT found_by('whole @> 5::int8'), found_by($$room = 7 AND during && '(,)'$$);

-- Periods that do not overlap do not wait for each other.
CREATE TABLE rental (id int PRIMARY KEY, van int, days tsrange, EXCLUDE USING gist (van WITH =, days WITH &&));
CREATE TABLE season (days daterange, EXCLUDE USING gist (days WITH &&));
BEGIN;
INSERT INTO rental VALUES (1, 4, '[2025-05-01 10:00,2025-05-01 11:00)');
INSERT INTO season VALUES ('[2025-01-01,2025-04-01)');
--@ session b
SET lock_timeout = '20s';
BEGIN;
INSERT INTO rental VALUES (2, 4, '[2025-05-01 11:00,2025-05-01 12:00)'), (3, 4, '(,2025-05-01 10:00)'), (4, 4, 'empty');
INSERT INTO season VALUES ('[2025-04-01,)') ON CONFLICT DO NOTHING;
--@ session a
INSERT INTO rental VALUES (5, 4, '[2025-05-01 12:00,)');
--@ session b
COMMIT;
--@ start
INSERT INTO rental VALUES (6, 4, '[2025-05-01 10:59:59.999999,2025-05-01 11:00)');
--@ session c
--@ start
INSERT INTO season VALUES ('[2025-03-31,2025-04-01)') ON CONFLICT DO NOTHING;
--@ session a
COMMIT;
--@ finish b
--@ finish c
--@ session a
INSERT INTO rental SELECT 100 + i, 5, tsrange(DATE '2025-01-01' + i, DATE '2025-01-02' + i) FROM generate_series(1, 30) i;
INSERT INTO rental SELECT 200 + i, 5, tsrange(DATE '2025-01-30' + i, DATE '2025-01-31' + i) FROM generate_series(1, 30) i;
SELECT count(*) FROM rental;
DROP EXTENSION btree_gist CASCADE;

-- CREATE TYPE … AS RANGE, and multiranges.
CREATE FUNCTION seconds_between(time, time) RETURNS float8 IMMUTABLE LANGUAGE sql AS 'SELECT extract(epoch FROM $1 - $2)::float8';
CREATE TYPE floatrange AS RANGE (subtype = float8, subtype_diff = float8mi);
CREATE TYPE timerange AS RANGE (subtype = time, subtype_diff = seconds_between);
CREATE TYPE textrange AS RANGE (subtype = text, collation = "C");
CREATE TYPE counts AS RANGE (subtype = int4);
CREATE TYPE floatrange AS RANGE (subtype = float8);
CREATE TYPE nothing AS RANGE (subtype_diff = float8mi);
CREATE TYPE nothing AS RANGE (subtype = json);
CREATE TYPE nothing AS RANGE (subtype = int4, subtype_diff = int4mi);
CREATE TYPE nothing AS RANGE (subtype = int4, colour = red);
SELECT '[1.5,2.5)'::floatrange, floatrange(1, NULL), timerange('9:00', '17:00', '[]'), textrange('a b', 'c,d'), counts(1, 3, '(]'), 'empty'::counts, pg_typeof(lower(floatrange(1, 2)));
SELECT floatrange(2, 1);
SELECT floatrange(1, 3) * floatrange(2, 4), counts(1, 2, '[]') + counts(2, 5), counts(1, 9) - counts(5, 20), floatrange(1, 3) @> 2.5::float8, counts(1, 2, '[]') -|- counts(3, 4), range_merge(counts(1, 2), counts(7, 8));
SELECT counts(1, 2) && int4range(1, 2);
--@ binary
SELECT floatrange(1, 2), textrange('a', NULL);
CREATE TABLE shop (id int PRIMARY KEY, hours timerange DEFAULT timerange('8:00', '12:00'), prices floatrange[], UNIQUE (hours));
CREATE INDEX ON shop USING gist (hours);
INSERT INTO shop VALUES (1, '[09:00,17:00)', '{"[1,2)",empty}'), (2, DEFAULT, NULL), (3, '(,06:00]', ARRAY[floatrange(0, 1)]);
INSERT INTO shop VALUES (4);
SELECT * FROM shop ORDER BY hours;
SELECT id, upper(hours), hours * timerange('10:00', '11:00') FROM shop WHERE hours @> time '10:00';
--@ params [05:00,08:30)
SELECT id FROM shop WHERE hours && $1;
SELECT rngtypid::regtype, rngsubtype::regtype, rngsubdiff::text, typtype, typcategory FROM pg_range JOIN pg_type t ON t.oid = rngtypid WHERE typnamespace = current_schema::regnamespace;
ALTER TYPE timerange RENAME TO hours;
ALTER TYPE hours ADD VALUE 'x';
COMMENT ON TYPE hours IS 'opening hours';
SELECT timerange('1:00', '2:00'), pg_typeof(hours), obj_description('hours'::regtype, 'pg_type') FROM shop WHERE id = 1;
DROP FUNCTION seconds_between;
DROP FUNCTION counts(int, int);
DROP TYPE hours;
DROP TYPE hours CASCADE;
DROP TYPE counts;
SELECT counts(1, 2);
SELECT * FROM shop WHERE id = 1;
-- Multiranges.
SELECT '{}'::int4multirange, ' { [5,7] , empty, [1,3), [3,4) } '::int4multirange, '{(1,2),(2,3),[3,)}'::nummultirange, '{["2024-01-01 10:00",)}'::tsmultirange;
SELECT '{[1,2)'::int4multirange;
SELECT '{[1,2),}'::int4multirange;
SELECT '{1}'::int4multirange;
--@ binary
SELECT '{[1,3),[5,)}'::int4multirange;
SELECT int4multirange(), int4multirange(int4range(1, 2)), int4multirange(int4range(4, 5), int4range(1, 2)), multirange(daterange('2024-01-01', NULL)), int4range(1, 2)::int4multirange;
CREATE TABLE busy (id int PRIMARY KEY, m int4multirange, r int4range);
INSERT INTO busy VALUES (1, '{}', 'empty'), (2, '{[1,3),[5,9)}', '[2,6)'), (3, '{(,2),[8,)}', '[9,12)'), (4, '{[3,5)}', '[5,7)');
SELECT id, lower(m), upper(m), isempty(m), lower_inf(m), upper_inc(m), range_merge(m), m @> 5, ARRAY(SELECT unnest(m)) FROM busy ORDER BY m;
SELECT a.id, b.id, a.m + b.m, a.m - b.m, a.m * b.m, a.m && b.m, a.m @> b.m, a.m -|- b.m, a.m << b.m, a.m &< b.m, a.m < b.m, a.m @> b.r, b.r @> a.m, b.r && a.m, a.m -|- b.r FROM busy a, busy b;
SELECT range_agg(r), range_agg(m), range_intersect_agg(r) FILTER (WHERE id IN (2, 4)), range_intersect_agg(m) FILTER (WHERE id IN (2, 3)), range_agg(r) FILTER (WHERE false) FROM busy;

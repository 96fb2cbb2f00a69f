-- Ranges of numbers, days and times.
CREATE TABLE stay (id int PRIMARY KEY, room int, during daterange, at tstzrange, price numrange, n int4range, b int8range, t tsrange, past daterange[]);
INSERT INTO stay VALUES
  (1, 1, '[2024-01-01,2024-01-05]', '[2024-01-01 12:00+00,2024-01-05 10:00+00)', '[1.5,2.25]', '(1,5]', '[1,1]', '(2024-01-01,)', '{"[2023-01-01,2023-01-03)",empty}'),
  (2, 1, '[2024-01-05,2024-01-09)', '(,2024-01-05 10:00+00)', '(,3)', 'empty', '(1,2)', '[,"2024-01-01 10:00"]', '{}'),
  (3, 2, '(,2024-01-03)', 'empty', 'empty', '(,)', NULL, NULL, NULL);
SET TimeZone = 'UTC';
SELECT * FROM stay ORDER BY id;
SELECT id, lower(during), upper(during), lower_inc(during), upper_inc(during), lower_inf(during), upper_inf(during), isempty(n) FROM stay ORDER BY id;
SELECT a.id, b.id FROM stay a JOIN stay b ON a.room = b.room AND a.id < b.id AND a.during && b.during ORDER BY 1, 2;
SELECT id FROM stay WHERE during @> date '2024-01-02' ORDER BY id;
SELECT id FROM stay WHERE during @> daterange('2024-01-02', '2024-01-03') ORDER BY id;
SELECT id FROM stay WHERE timestamptz '2024-01-02 00:00+00' <@ at ORDER BY id;
SELECT id, n FROM stay ORDER BY n DESC NULLS LAST, id;
SELECT during, count(*) FROM stay GROUP BY during ORDER BY during;
CREATE INDEX ON stay (during);
CREATE UNIQUE INDEX ON stay (id, during);
SELECT id FROM stay WHERE during = '[2024-01-05,2024-01-09)';
SELECT id FROM stay WHERE during > '[2024-01-01,2024-01-02)' ORDER BY during;
UPDATE stay SET during = daterange(lower(during), upper(during) + 1) WHERE id = 2 RETURNING during;
SELECT to_json(n), to_jsonb(at), row_to_json(s) FROM (SELECT n, at, price FROM stay WHERE id = 1) s;
DROP TABLE stay;
SELECT int4range(1, 5), int4range(1, 5, '[]'), int4range(1, 5, '()'), int4range(NULL, 5), int4range(1, NULL, '[]'), int4range(3, 3), int4range(3, 3, '[]'), int8range(1, 9), numrange(1.5, 2.5, '(]'), daterange('2024-01-01', '2024-02-01', '[]'), tsrange('2024-01-01', 'infinity');
SELECT int4range(5, 1);
SELECT int4range(1, 5, 'x');
SELECT int4range(1, 5, NULL);
SELECT int4range(1, 2147483647, '[]');
SELECT '[1,2'::int4range;
SELECT '1,2)'::int4range;
SELECT '[1 2)'::int4range;
SELECT '[1,2,3)'::int4range;
SELECT '[1,2) x'::int4range;
SELECT 'empty x'::int4range;
SELECT '[a,2)'::int4range;
SELECT '[2,1)'::int4range;
SELECT ' [ 1 , 2 ] '::int4range, 'EMPTY'::int4range, '["1","3")'::int4range, '(1,2)'::int4range;
SELECT int4range(1, 5) && int4range(4, 9), int4range(1, 5) && int4range(5, 9), int4range(1, 5) -|- int4range(5, 9), int4range(1, 5) << int4range(5, 9), int4range(5, 9) >> int4range(1, 5), int4range(1, 5) &< int4range(1, 4), int4range(1, 5) &> int4range(1, 4);
SELECT int4range(1, 5) @> 4, 5 <@ int4range(1, 5), int4range(1, 5) @> int4range(2, 3), int4range(1, 5) <@ int4range(2, 3), int4range(1, 5) @> 'empty'::int4range, 'empty'::int4range @> 'empty'::int4range, 'empty'::int4range && int4range(1, 5);
SELECT int4range(1, 5) + int4range(5, 9), int4range(1, 5) * int4range(3, 9), int4range(1, 5) - int4range(3, 9), int4range(1, 5) - int4range(0, 3), int4range(1, 5) * int4range(7, 9), range_merge(int4range(1, 2), int4range(7, 9));
SELECT int4range(1, 5) + int4range(6, 9);
SELECT int4range(1, 9) - int4range(3, 5);
SELECT numrange(1, 2, '[]') -|- numrange(2, 3, '()'), numrange(1, 2) -|- numrange(2, 3, '()'), numrange(1, 5) - numrange(2, 9, '(]'), numrange(1, 2) = numrange(1.0, 2.00), numrange(1, 2) < numrange(1, 2, '[]'), numrange(1, 2) < numrange(1, 2, '(]');
SELECT int4range(1, 5) @> 4::bigint;
SELECT int4range(1, 5) = int8range(1, 5);
SELECT int4range(1, 5) @> '4';
SELECT daterange('2024-01-01', '2024-02-01') && '[2024-01-15,2024-03-01)', upper(int4range(1, 5)) + 1, pg_typeof(lower(tstzrange(now(), NULL)));
SELECT lower('ABC'), upper('abc'), lower(NULL);
SELECT t.typname, t.typtype, s.typname, t.typarray::regtype FROM pg_range r JOIN pg_type t ON t.oid = rngtypid JOIN pg_type s ON s.oid = rngsubtype WHERE t.oid < 10000 ORDER BY 1;
SELECT x FROM (VALUES ('[1,3)'::int4range), ('empty'), ('(,2)'), ('[1,)'), ('[1,2)'), ('(,)'), (NULL)) v(x) ORDER BY x;
SELECT max(x) FROM (VALUES (1)) v(x);
--@ differs: it has a code of its own
SELECT 9 <@ '[1,5)';
--@ differs: it has a code of its own
SELECT '[1,5)' @> 9;
SELECT 9 <@ '[1,5)'::int4range, '[1,5)'::int4range @> 3, int4range(1, 5) @> '3';
CREATE TABLE dated (id int PRIMARY KEY, d date, s text);
CREATE INDEX ON dated ((d::text));
CREATE INDEX ON dated ((s::date));
CREATE INDEX ON dated (id) WHERE d::text > '2024';
DROP TABLE dated;

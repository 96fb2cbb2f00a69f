-- Operators over rows that others pass over: what one computes may not show in another's.
CREATE TABLE ev (id int PRIMARY KEY, at timestamptz, tz text, doc jsonb, path jsonpath);
INSERT INTO ev SELECT i, '2024-01-01 12:00+00', CASE WHEN i % 2 = 0 THEN '+' ELSE '-' END || lpad((i / 2 % 12 + 1)::text, 2, '0'),
 jsonb_build_object('k' || i % 10, i), ('$.k' || i % 7)::jsonpath FROM generate_series(1, 200) i;
SELECT id, tz FROM ev WHERE (at AT TIME ZONE tz)::date = '2024-01-02' ORDER BY id;
SELECT id, tz, at AT TIME ZONE tz FROM ev WHERE id < 25 ORDER BY id;
SELECT at AT TIME ZONE '+01', at AT TIME ZONE '-12' FROM ev WHERE id = 1;
SELECT id, path FROM ev WHERE doc @? path ORDER BY id;
SELECT jsonb '{"k1": 1, "k2": 2}' @? '$.k1', jsonb '{"k1": 1}' @? '$.k2';

SELECT i, array_agg(ARRAY[i]) OVER (ORDER BY i) FROM generate_series(1, 3) i ORDER BY i;
SELECT i, array_agg(ARRAY[i, -i]) OVER (ORDER BY i ROWS 1 PRECEDING) FROM generate_series(1, 4) i ORDER BY i;

CREATE TABLE p (id int PRIMARY KEY, name text);
INSERT INTO p VALUES (1, 'x'), (2, 'y'), (3, 'z');
CREATE TABLE m AS SELECT percentile_disc(ARRAY[0.5]) WITHIN GROUP (ORDER BY name) a, percentile_disc(ARRAY[0.5, 1]) WITHIN GROUP (ORDER BY id) b FROM p;
SELECT a, b, pg_typeof(a), pg_typeof(b), a || 'w'::text, b || 7 FROM m;

SELECT * FROM (SELECT 1.0 x EXCEPT SELECT 1.00) s WHERE x::text = '1.0';
SELECT * FROM (SELECT 1.0 x EXCEPT ALL SELECT 1.00) s WHERE x::text = '1.0';
SELECT * FROM (SELECT id FROM p EXCEPT SELECT 2) s WHERE id > 1;
SELECT * FROM (SELECT id FROM p UNION ALL SELECT 4 EXCEPT SELECT 2) s WHERE id > 1 ORDER BY id;

SELECT id, first_value(10 / x) OVER (ORDER BY id) FROM (VALUES (1, 5), (2, 0)) v (id, x) ORDER BY id;
SELECT id, last_value(10 / x) OVER (ORDER BY id DESC ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) FROM (VALUES (1, 0), (2, 5)) v (id, x) ORDER BY id;
SELECT id, nth_value(10 / x, 1) OVER (ORDER BY id) FROM (VALUES (1, 5), (2, 0)) v (id, x) ORDER BY id;
SELECT id, lag(10 / x) OVER (ORDER BY id), lag(x, 1, 10 / x) OVER (ORDER BY id) FROM (VALUES (1, 5), (2, 0)) v (id, x) ORDER BY id;
SELECT id, lead(10 / x) OVER (ORDER BY id), lead(x, 1, 10 / (x - 7)) OVER (ORDER BY id) FROM (VALUES (1, 0), (2, 5)) v (id, x) ORDER BY id;
SELECT id, lead(x, 1, 10 / x) OVER (ORDER BY id) FROM (VALUES (1, 5), (2, 0)) v (id, x) ORDER BY id;
SELECT id, nth_value(x, x) OVER (ORDER BY id) FROM (VALUES (1, 1), (2, 0)) v (id, x) ORDER BY id;

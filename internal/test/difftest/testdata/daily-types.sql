-- Values as applications write and read them.
SELECT 'yes'::bool, 't'::bool AND NULL, bool_and(x), bool_or(x), every(x) FROM (VALUES (true), (false)) v(x);
SELECT 7 / 2, -7 / 2, 7 % -3, 7.0 / 2, 2 ^ 10, |/ 16, @ -5, 5 & 3, 5 | 3, 5 # 3, ~5, 1 << 4;
SELECT 9223372036854775807 + 1;
SELECT 2147483647 + 1;
SELECT 1 / 0;
SELECT 0.1 + 0.2, 0.1::float8 + 0.2::float8, 1e400;
SELECT 'NaN'::numeric > 1, 'Infinity'::float8, '-inf'::float4, 1.10, 1.10::text, round(2.5), round(2.5::float8), round(-2.567, 2), trunc(2.567, 1), ceil(2.1), floor(-2.1);
SELECT 123456789.123::numeric(12,2), 1234567890123.1::numeric(12,2);
SELECT to_char(1234567.891, 'FM9,999,999.00'), to_char(0.5, '990.99%'), to_char(-12, 'S000'), to_number('1,234.5', '9,999.9');
SELECT 'abc'::varchar(2), 'abc'::char(5) || '|', length('abc  '::char(5)), 'ABC' = 'abc', 'a' < 'B', 'ä' > 'z';
INSERT INTO nothing VALUES ('abc');
CREATE TABLE v (a varchar(2), b char(3), c numeric(4,1), d smallint, e date, f time, g timestamptz, h interval, i uuid, j jsonb, k bytea, l text[], m int[][]);
INSERT INTO v (a) VALUES ('abc');
INSERT INTO v (c) VALUES (12345);
INSERT INTO v (d) VALUES (40000);
INSERT INTO v (e) VALUES ('2024-02-30');
INSERT INTO v (i) VALUES ('no');
INSERT INTO v (j) VALUES ('{bad}');
INSERT INTO v VALUES ('ab', 'x', 12.34, '7', 'Jan 5, 2024', '4:05 PM', '2024-01-05 12:00 America/New_York', '1 year 2 mons 3 days 04:05:06.7', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', '{"b": 1, "a": [1, 2.50, null], "b": 2}', '\xDEADbeef', '{a,"b c",NULL,"q\"x"}', '{{1,2},{3,4}}');
SELECT * FROM v;
SELECT b || '|', e + 1, e - date '2024-01-01', f + interval '1 hour', g AT TIME ZONE 'UTC', h * 2, extract(year from h), date_part('dow', e), to_char(g AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MSZ') FROM v;
SELECT j->'a'->1, j->>'a', j#>>'{a,0}', j @> '{"b": 2}', j ? 'a', j - 'a', jsonb_array_length(j->'a'), jsonb_typeof(j->'a'), jsonb_pretty(j) FROM v;
SELECT l[2], l[2:3], array_length(l, 1), cardinality(m), m[2][1], m[2:2], array_to_string(l, ',', '*'), l || 'z'::text, array_append(l, 'z'), array_position(l, 'a'), 'a' = ANY (l), array_remove(l, 'a') FROM v;
SELECT encode(k, 'hex'), encode(k, 'base64'), decode('3q2+7w==', 'base64') = k, md5('a'), sha256('a'), length(k), substring(k FROM 2 FOR 2), get_byte(k, 0) FROM v;
SELECT date '2024-01-31' + interval '1 month', date_trunc('week', timestamp '2024-05-16 10:00'), age(date '2024-03-01', date '2023-01-31'), justify_hours(interval '50 hours'), make_interval(days => 3), date_bin('15 minutes', timestamp '2024-01-01 10:22', timestamp '2024-01-01');
SELECT timestamptz '2024-03-31 01:30 Europe/Berlin' + interval '1 day', timestamptz '2024-03-31 01:30 Europe/Berlin' + interval '24 hours';
SELECT '2024-01-01'::timestamptz, now()::date = current_date, 'infinity'::timestamp, 'epoch'::timestamptz, 'yesterday'::date = current_date - 1;
SELECT interval '1 day 25 hours', interval 'P1Y2M3DT4H5M6S', interval '-1:30', interval '1.5 days', interval '90' minute, '2 weeks ago'::interval;
SELECT gen_random_uuid() <> gen_random_uuid(), length(gen_random_uuid()::text);
SELECT upper('straße'), lower('ÀÉ'), initcap('hello wORLD'), length('日本'), octet_length('日本'), reverse('añb'), lpad('7', 3, '0'), rpad('x', 3, 'ab'), repeat('ab', 2), left('hello', -2), right('hello', 2), strpos('hello', 'l'), position('lo' in 'hello'), overlay('abcdef' placing 'X' from 2 for 3), trim(both 'x' from 'xxaxx'), btrim('  a '), ltrim('001', '0'), translate('abc', 'ab', 'x'), replace('aXbX', 'X', '-'), chr(8364), ascii('€'), concat('a', NULL, 1), concat_ws(',', 'a', NULL, 'b'), starts_with('abc', 'ab');
SELECT 'foobar' ~ '^f.*r$', 'foo' !~ 'b', 'a.b' LIKE 'a.b', 'a%b' LIKE 'a\%b', 'aXb' LIKE 'a_b', regexp_match('foo123', '(\D+)(\d+)'), regexp_matches('a1b2', '\d', 'g'), regexp_split_to_array('a, b,c', ',\s*'), substring('foobar' from 'o+');
SELECT string_to_array('a,b,,c', ','), string_to_array('a,b', NULL), unnest(string_to_array('x y', ' ')), string_to_table('p|q', '|');
SELECT quote_ident('a b'), quote_literal('it''s'), quote_nullable(NULL), to_hex(255);
SELECT CAST('12' AS int) + 1, '12'::int::text || 'a', int '5', float8 '1.5', 5::bit(4), B'101'::int, 'a'::"char", 65::"char";
SELECT greatest(1, NULL, 3), least('a', 'b'), nullif(1, 1), coalesce(NULL, 'x'), num_nulls(1, NULL), 1 IS DISTINCT FROM NULL, NULL = NULL, (1, NULL) = (1, NULL), (1, 2) < (1, 3), ROW(1, 'a')::text;
SELECT json_build_object('a', 1, 'b', ARRAY[1, 2]), jsonb_build_array(1, 'x', NULL), to_json('a"b'::text), row_to_json(ROW(1, 'x')), json_agg(x) FILTER (WHERE x > 1), jsonb_object_agg(x, x * 2) FROM generate_series(1, 3) x;
SELECT '[1, 2]'::jsonb || '3', '{"a": 1}'::jsonb || '{"a": 2}', '[1, 2]'::jsonb - 0, '{"a": {"b": 1}}'::jsonb #- '{a,b}', jsonb_strip_nulls('{"a": null}'), '{"a": 1}'::jsonb = '{"a": 1.0}'::jsonb, '"a"'::jsonb < '1'::jsonb, jsonb_set('{"a": 1}', '{b}', '2'), jsonb_insert('[1, 3]', '{1}', '2');
SELECT * FROM jsonb_each_text('{"a": 1, "b": null}');
SELECT * FROM json_to_recordset('[{"a": 1, "b": "x"}, {"a": 2}]') AS t(a int, b text);
SELECT * FROM jsonb_to_record('{"a": [1, 2], "d": "2024-01-01"}') AS t(a int[], d date);
SELECT ARRAY[1, 2] || 3, ARRAY[1, 2] @> ARRAY[2], ARRAY[[1, 2], [3, 4]] = '{{1,2},{3,4}}', '{}'::int[] IS NULL, ARRAY[]::int[], ARRAY(SELECT x FROM generate_series(3, 1, -1) x), array_agg(x ORDER BY x DESC) FROM generate_series(1, 3) x;
SELECT x, y FROM unnest(ARRAY[1, 2], ARRAY['a', 'b', 'c']) AS t(x, y);
SELECT generate_subscripts('{a,b}'::text[], 1), array_fill(0, ARRAY[2]), trim_array(ARRAY[1, 2, 3], 1), array_dims('{{1},{2}}'::int[]), array_cat('{1}', '{2}');
SELECT stddev(x), variance(x), corr(x, x * 2), regr_slope(x, x), percentile_disc(0.5) WITHIN GROUP (ORDER BY x), sum(x) / count(*), avg(x::int) FROM (VALUES (1.0), (2), (4)) v(x);
SELECT width_bucket(5, 0, 10, 5), div(7, 2), mod(7, 2), gcd(12, 18), factorial(5), sign(-3), ln(1), log(100), exp(0), power(2, 0.5), sqrt(2::numeric), pi(), degrees(pi()), random() < 1;
SELECT pg_typeof(1), pg_typeof(1.0), pg_typeof('a'), pg_typeof(now()), pg_typeof(ARRAY[1]), pg_typeof(NULL), pg_typeof(1 + 1.0), pg_typeof(1::int2 + 1::int8), pg_typeof(date '2024-01-01' + time '10:00');
COPY (SELECT a, e, l, j FROM v) TO STDOUT;
COPY (SELECT a, e, l, j, NULL AS n FROM v) TO STDOUT (FORMAT csv, HEADER, FORCE_QUOTE (a));
COPY v (a, e, l) FROM STDIN;
cd	2024-02-01	{x,y}
\N	\N	{}
\.
COPY v (a, e) FROM STDIN (FORMAT csv, HEADER, NULL 'nil');
a,e
"e,",2024-03-01
nil,nil
\.
COPY v (a, e) FROM STDIN;
toolong	2024-01-01
\.
COPY v (a, e) FROM STDIN;
x
\.
SELECT a, e, l FROM v ORDER BY e NULLS LAST, a, l;
CREATE EXTENSION "uuid-ossp";
SELECT uuid_generate_v3(uuid_ns_url(), 'x'), uuid_generate_v5(uuid_ns_dns(), 'x'), uuid_nil(), uuid_ns_oid(), uuid_ns_x500();
SELECT uuid_generate_v4() <> uuid_generate_v4(), substr(uuid_generate_v1()::text, 15, 1), substr(uuid_generate_v1mc()::text, 15, 1), substr(uuid_generate_v4()::text, 15, 1);
SELECT extname, extversion FROM pg_extension WHERE extname LIKE 'uuid%';
DROP EXTENSION "uuid-ossp";

-- Functions of PostgreSQL 15 that came late, and COPY … WHERE.
SELECT regexp_count('ABCABCAXYaxy', 'A.'), regexp_count('ABCABCAXYaxy', 'A.', 1, 'i'), regexp_count('abc', 'x', 2), regexp_count('aaa', '', 1), regexp_count('aaa', 'a', 9);
SELECT regexp_count('aaa', 'a', 0);
SELECT regexp_count('aaa', 'a', 1, 'g');
SELECT regexp_instr('ABCDEFGHI', 'D..'), regexp_instr('ABCDEFGHI', '(B..)(..)', 1, 1, 0, 'i', 2), regexp_instr('ABCABC', 'B', 1, 2), regexp_instr('ABCABC', 'B', 3), regexp_instr('ABCABC', 'B', 1, 1, 1), regexp_instr('äbcäbc', 'b', 3), regexp_instr('ABC', 'x');
SELECT regexp_instr('ABC', 'B', 1, 0);
SELECT regexp_instr('ABC', 'B', 1, 1, 2);
SELECT regexp_instr('ABC', 'B', 1, 1, 0, '', -1);
SELECT regexp_substr('ABCDEF', 'c.', 1, 1, 'i'), regexp_substr('ABCDEF', '(C)(..)', 1, 1, '', 2), regexp_substr('1 22 333', '[0-9]+', 1, 3), regexp_substr('abc', 'x'), regexp_substr('abcabc', 'a.', 2), regexp_substr('abc', '(b)(x)?', 1, 1, '', 2);
SELECT regexp_replace('A PostgreSQL function', 'a|e|i|o|u', 'X', 1, 3, 'i'), regexp_replace('A PostgreSQL function', 'A|e|i|o|u', 'X', 1, 0, 'i'), regexp_replace('aaa', 'a', 'b', 2), regexp_replace('aaa', 'a', 'b', 2, 1), regexp_replace('abcabc', '(b)', '[\1]', 1, 2), regexp_replace('aaa', 'a', 'b', 2, 0);
SELECT regexp_replace('aaa', 'a', 'b', 0, 1);
SELECT regexp_replace('aaa', 'a', 'b', 1, -1);
SELECT (DATE '2001-02-16', DATE '2001-12-21') OVERLAPS (DATE '2001-10-30', DATE '2002-10-30'), (DATE '2001-02-16', INTERVAL '100 days') OVERLAPS (DATE '2001-10-30', DATE '2002-10-30'), (DATE '2001-10-29', DATE '2001-10-30') OVERLAPS (DATE '2001-10-30', DATE '2001-10-31');
SELECT (TIMESTAMP '2001-02-16 10:00', INTERVAL '1 hour') OVERLAPS (TIMESTAMP '2001-02-16 10:30', INTERVAL '1 hour'), (TIMESTAMPTZ '2001-02-16 10:00+00', INTERVAL '1 hour') OVERLAPS (TIMESTAMPTZ '2001-02-16 11:00+00', TIMESTAMPTZ '2001-02-16 12:00+00');
SELECT (TIME '10:00', TIME '11:00') OVERLAPS (TIME '10:30', INTERVAL '1 hour'), (TIME '10:00', TIME '10:00') OVERLAPS (TIME '10:00', TIME '10:00'), (TIMETZ '10:00+00', TIMETZ '11:00+00') OVERLAPS (TIMETZ '10:30+01', TIMETZ '10:59+00');
SELECT (TIME '10:00', NULL) OVERLAPS (TIME '10:30', TIME '11:00'), (TIME '10:00', NULL) OVERLAPS (TIME '09:30', TIME '11:00'), (NULL, TIME '10:00') OVERLAPS (NULL, TIME '10:00'), (NULL::time, NULL::time) OVERLAPS (TIME '10:00', TIME '11:00');
CREATE TABLE c (id int PRIMARY KEY, v text DEFAULT 'def', n int);
COPY c (id, n) FROM STDIN WHERE n > 1 AND v = 'def';
1	1
2	2
3	\N
4	9
\.
SELECT * FROM c ORDER BY id;
COPY c FROM STDIN (FORMAT csv) WHERE id % 2 = 1;
5,a,1
6,b,2
7,,3
\.
SELECT * FROM c ORDER BY id;
COPY c FROM STDIN WHERE nope = 1;
8	x	1
\.
COPY c FROM STDIN WHERE id = (SELECT 1);
8	x	1
\.
COPY c FROM STDIN WHERE count(*) > 1;
8	x	1
\.
COPY c FROM STDIN WHERE id;
8	x	1
\.
COPY c FROM STDIN WHERE id > 0;
x	x	1
\.
SELECT count(*) FROM c;
SELECT btarraycmp('{1,2}'::int[], '{1}'), btint4cmp(1, 2), btint48cmp(3, 2), bttextcmp('a', 'a'), btfloat8cmp(1, 'NaN'), btboolcmp(true, false), btrecordcmp(ROW(1, 2), ROW(1, 3));
SELECT proname, proargtypes FROM pg_proc WHERE proname LIKE 'bt%cmp' AND proname <> 'btrecordimagecmp' ORDER BY 1;
SELECT 1e23::float8, 1.1e10::float4, -2.23e9::float4, 2::float8 ^ 70, '{8589934592}'::float4[], to_json(1e23::float8);
SELECT pg_column_size(repeat('x', 200)), pg_column_size(repeat('x', 200)::bytea), pg_column_size(1::int8), pg_column_size('10:00'::time);

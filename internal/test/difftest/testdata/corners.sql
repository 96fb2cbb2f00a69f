-- Corners of functions.
SELECT array_remove('[0:2]={1,3,1}'::int[], 1), array_remove('[5:5]={1}'::int[], 1);
SELECT round(ln(1e-310::float8)::numeric, 9), round(log(1e-310::float8)::numeric, 9);
--@ binary
--@ differs: a type without a binary form is sent as its text
SELECT 'pg_monitor=r/pg_monitor'::aclitem;
SET extra_float_digits = -5;
SELECT 1.23456789012345::float8 AS f, 1.23456789012345::float8::text;
SELECT 9 <@ '[1,5)';

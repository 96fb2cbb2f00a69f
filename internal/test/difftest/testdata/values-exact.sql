-- Values that depend on details of PostgreSQL: padding, greed, domains, sequences and unused columns.
CREATE TABLE code (id int PRIMARY KEY, c char(5));
INSERT INTO code VALUES (1, 'ab'), (2, 'abcde'), (3, NULL), (4, 'é');
SELECT concat(c, '/'), concat_ws(c, c, 'x'), format('%s/%L', c, c), to_json(c), jsonb_build_object(coalesce(c, 'k'), c), octet_length(c), length(c), c || '/' FROM code ORDER BY id;
SELECT c LIKE 'ab', c LIKE 'ab%', c LIKE 'ab___', c ILIKE '%B', c ~ 'b$', c !~* 'B +$', c SIMILAR TO 'ab', c LIKE ANY ('{ab,é____}') FROM code ORDER BY id;
SELECT id FROM code WHERE c LIKE 'ab %';
SELECT json_agg(c ORDER BY id), jsonb_agg(c ORDER BY id), concat('a'::char(3), '/') FROM code;
CREATE VIEW matched AS SELECT concat(c, '/') FROM code WHERE c LIKE 'ab___';
SELECT pg_get_viewdef('matched');
TABLE matched;

SELECT regexp_replace('<a><b>text', '<.*?>.*', '-'), regexp_replace('<a><b>', '<.*?>', '-', 'g'), regexp_replace('aXbXc', '[a-z]+X.*?', '-');
SELECT substring('XY1234Z', 'Y*?([0-9]{1,3})'), substring('XY1234Z', 'Y*([0-9]{1,3})');
SELECT regexp_match('abc01234xyz', '(.*?)(\d+)(.*)'), regexp_match('abc01234xyz', '(?:(.*?)(\d+)(.*)){1,1}'), regexp_match('a=1;b=2;', '(\w+)=(.*?);');
SELECT regexp_match('aab', '(a|b).*?'), regexp_match('aab', 'a*?|b'), regexp_match('[x]y]', '\[[^\]]*?\].*'), regexp_split_to_array('a1b22c', '\d+?x*');
SELECT regexp_matches('k: v, l: w', '(\w+?): *(\w*)', 'g');

CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE DOMAIN present AS text NOT NULL;
CREATE TABLE stock (amount positive);
INSERT INTO stock VALUES (1);
CREATE VIEW shown AS TABLE stock;
CREATE TABLE copied AS SELECT amount AS a, amount + 1 AS b, 3::positive AS c, (SELECT 1) AS d FROM (TABLE shown) s;
SELECT pg_typeof(a), pg_typeof(b), pg_typeof(c), pg_typeof(1::positive) FROM copied;
INSERT INTO copied (a) VALUES (-1);
INSERT INTO copied (b) VALUES (-1);
CREATE TABLE united AS TABLE stock UNION ALL SELECT -1;
CREATE TYPE order_line AS (amount positive, name present);
SELECT ROW(-1, 'a')::order_line;
SELECT ROW(1, NULL)::order_line;
SELECT ROW(amount, 'a')::order_line, '(2,b)'::order_line, NULL::order_line, ('(2,b)'::order_line).name FROM stock;
SELECT '(0,b)'::order_line;
SELECT ('(' || amount - 1 || ',b)')::order_line FROM stock;
SELECT ROW(0)::stock;

CREATE SEQUENCE ticket;
BEGIN;
ALTER SEQUENCE ticket INCREMENT 10;
SELECT nextval('ticket'), nextval('ticket');
COMMIT;
SELECT nextval('ticket');
BEGIN;
ALTER SEQUENCE ticket INCREMENT 3 MAXVALUE 28;
SELECT nextval('ticket'), nextval('ticket');
SELECT nextval('ticket');
ROLLBACK;

SELECT id FROM (WITH known AS MATERIALIZED (TABLE code) SELECT id, (SELECT c FROM known WHERE known.id >= r.id) FROM code r) s ORDER BY id;
SELECT id FROM (WITH known AS MATERIALIZED (TABLE code) SELECT id, (SELECT c FROM known), 1 / (id - 1) FROM code r) s ORDER BY id;

SET TimeZone = 'Asia/Tokyo';
CREATE TABLE era (at timestamptz) PARTITION BY RANGE (at);
CREATE TABLE era_1 PARTITION OF era FOR VALUES FROM ('2026-01-01') TO (MAXVALUE);
SELECT pg_get_expr(relpartbound, oid) FROM pg_class WHERE oid = 'era_1'::regclass;

-- Symbols between the marks that belong to words, characters after Unicode 15, and a real halfway between two shortest decimals.
SELECT regexp_replace(U&'\09F3a\0589\+01D11E\093E', '\W', '#', 'g'), U&'\09F3' ~ '[[:alpha:]]', U&'\+02EBF0' ~ '\w';
SELECT upper(U&'\0264') = U&'\0264', lower(U&'\A7CB') = U&'\A7CB', parse_ident(U&'\A7CB') = ARRAY[U&'\A7CB'], normalize(U&'\+01CCD6', NFKC) = 'A';
SELECT (1.0 / 4096)::real::text;

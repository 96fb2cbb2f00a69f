-- Trailing blanks of bpchar, and of character(n) among other lengths.
CREATE TABLE pad (id int PRIMARY KEY, a char(3), b char(6), free bpchar, frees bpchar[], arr char(3)[]);
CREATE UNIQUE INDEX ON pad (free);
INSERT INTO pad VALUES (1, 'x', 'yé', 'f  ', '{"p ","q  "}', '{m,n}'), (2, NULL, '', 'g', NULL, NULL), (3, 'abc', NULL, ' ', '{}', '{}');
INSERT INTO pad (id, free) VALUES (4, 'f');
SELECT free, frees, octet_length(free), length(free), free || '|', concat(free, '|'), free LIKE 'f', free ~ ' $', to_json(free), to_jsonb(frees), array_to_string(frees, '|') FROM pad;
SELECT id, free FROM pad WHERE free = 'f';
SELECT CASE WHEN id = 1 THEN a ELSE b END, CASE WHEN id = 1 THEN a ELSE 'z' END, coalesce(a, b), coalesce(a, 'n '), nullif(a, b), greatest(a, b), ARRAY[a, b], ARRAY[a, 'k'] FROM pad;
SELECT a FROM pad UNION ALL SELECT b FROM pad UNION ALL SELECT 'lit ';
SELECT format('%s|', v), v::text || '|', v::varchar || '|', v::name, v::char(2), (v::text)::bpchar FROM (SELECT a FROM pad UNION SELECT b FROM pad) u (v);
SELECT arr || b, arr || frees, array_append(arr, 'z'), (arr || b)::text, (arr || b)::text[], (arr::text[])::bpchar[] FROM pad;
SELECT max(free), min(coalesce(a, b)), array_agg(coalesce(a, b) ORDER BY id), json_agg(free ORDER BY id), string_agg(free, '|' ORDER BY id) FROM pad;
SELECT lag(a) OVER (ORDER BY id), first_value(b) OVER (ORDER BY id), ROW(free, coalesce(a, b)), row_to_json(ROW(free)) FROM pad;
CREATE FUNCTION shown(c char) RETURNS text LANGUAGE sql AS $$ SELECT format('<%s>', c) || octet_length(c) $$;
CREATE FUNCTION kept(c char) RETURNS char LANGUAGE plpgsql AS $$ DECLARE v bpchar := c; BEGIN RETURN v; END $$;
SELECT shown(a), shown('lit  '), kept(b), shown(kept(free)) FROM pad;
--@ params two  x | 1
SELECT $1::bpchar, $1::char(8)::bpchar, a FROM pad WHERE id = $2;
--@ binary
SELECT free, frees, coalesce(a, b) FROM pad WHERE id = 1;
UPDATE pad SET free = b, frees = arr WHERE id = 1 RETURNING free, frees;
UPDATE pad SET free = 'g    ' WHERE id = 2;
ALTER TABLE pad ALTER a TYPE bpchar;
SELECT a, free, frees FROM pad ORDER BY free;
CREATE TABLE mixed AS SELECT id, coalesce(a, b) AS c FROM pad;
SELECT c, count(*) FROM mixed GROUP BY c;
CREATE TABLE keyed (k bpchar PRIMARY KEY, c char(4) DEFAULT 'd', f bpchar DEFAULT 'e ') PARTITION BY LIST (k);
CREATE TABLE keyed_a PARTITION OF keyed FOR VALUES IN ('a ', 'b');
CREATE TABLE keyed_z PARTITION OF keyed DEFAULT;
INSERT INTO keyed (k) VALUES ('a'), ('b  '), ('z ');
COPY keyed FROM STDIN;
y  	p	q  
\.
INSERT INTO keyed (k) VALUES ('z   ') ON CONFLICT (k) DO UPDATE SET f = excluded.k;
SELECT tableoid::regclass, *, quote_literal(c), quote_literal(k), c::"char", upper(k) || '|', k = ANY (ARRAY['b'::char(2)]), k::bytea FROM keyed;
SELECT k, (SELECT concat(k, '|')), (SELECT concat(o.k, '|') FROM keyed o WHERE o.k = keyed.k) FROM keyed WHERE k IN ('b ', 'z');
SELECT concat(v, '|'), (SELECT concat(v, id) FROM pad WHERE id = 1) FROM (VALUES ('a '::bpchar), ('a  '), ('a')) t (v);
SELECT concat(k, '|'), concat(c, '|') FROM keyed WHERE k = 'b' AND c = 'd';
SELECT concat(a.k, '|'), concat(b.k, '|') FROM keyed a JOIN (VALUES ('b '::bpchar)) b (k) USING (k);
SELECT array_agg(DISTINCT c), json_agg(DISTINCT c), json_object_agg(c, f ORDER BY k), array_to_string(array_agg(k ORDER BY k), '|') FROM keyed;
COPY (SELECT * FROM keyed ORDER BY k) TO STDOUT;

-- Scales of bounds.
CREATE TYPE money_range AS RANGE (subtype = numeric);
CREATE TABLE band (r numrange PRIMARY KEY, m nummultirange, own money_range, rs numrange[]);
INSERT INTO band VALUES ('[1.50,2.0)', '{[1.0,2.00),[5,6.50]}', '[0.00,10.10]', '{"(,3.0)"}'), ('(,100.00]', '{}', 'empty', NULL), ('[3,4.5)', '{[1,2)}', '[1,)', '{}');
INSERT INTO band VALUES ('[1.5,2)');
SELECT *, lower(r), upper(r), upper(m), lower(own), r::text AS t, to_json(r) FROM band ORDER BY r;
SELECT r FROM band WHERE r = '[1.5,2.000)';
SELECT r * '[1.70,9)', r + '[1.500,3.0]', r - '[1.750,200)', range_merge(r, '[7.0,8.0)'), m + '{[2.0,3.10)}', m - '{[1.20,1.30)}', m * '{[0,5.50)}' FROM band;
SELECT unnest(m), range_merge(m) FROM band;
SELECT range_agg(r), count(DISTINCT r) FROM band WHERE lower(r) > 0;
SELECT numrange(1.10, 'Infinity'), numrange(-0.500, 0.0), numrange(1.0, 1.00, '[]'), '[1.0,2)'::numrange = '[1,2.0)', '{[1.0,2.0),[1.00,3.0),[2,3.00)}'::nummultirange;
--@ binary
SELECT r, m FROM band WHERE r @> 1.6 ORDER BY r;
UPDATE band SET r = '[1.500,2)' WHERE r = '[1.5,2)';
SELECT r FROM band;

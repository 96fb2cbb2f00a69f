-- The order of tsquery values: by size, then by operators and by the checksums of lexemes.
CREATE TABLE wanted (id serial PRIMARY KEY, q tsquery);
CREATE INDEX ON wanted (q);
INSERT INTO wanted (q) VALUES ('a'), ('b'), ('c'), ('d'), ('é'), ('ab'), ('cat'), ('dog'), ('fox:*'), ('!a'), ('!b'), ('!!a'), ('a & b'), ('b & a'), ('a | b'),
  ('a <-> b'), ('a <2> b'), ('a <2> c'), ('c <-> b'), ('!a & b'), ('a & !b'), ('(a | b) & c'), ('a | b & c'), ('a & b & c'), ('a & (b & c)'), (''), (NULL);
SELECT q FROM wanted ORDER BY q;
SELECT q FROM wanted ORDER BY q DESC LIMIT 4;
SELECT a.id, count(*) FROM wanted a JOIN wanted b ON a.q > b.q GROUP BY a.id;
SELECT id FROM wanted WHERE q BETWEEN 'c' AND 'cat';
SELECT id FROM wanted WHERE q = 'a & b';
SELECT id, tsquery_cmp(q, 'b & a'), tsquery_le(q, 'b'), greatest(q, 'b'), ARRAY[q] < ARRAY['b'::tsquery], q < ANY (ARRAY['b'::tsquery, 'c']) FROM wanted;
SELECT array_agg(DISTINCT q), array_agg(id ORDER BY q) FROM wanted;
SELECT id, array_agg(DISTINCT q) FROM wanted GROUP BY id;
SELECT 'a'::tsquery < 'b', 'b'::tsquery < 'c', to_tsquery('simple', 'cat') < to_tsquery('simple', 'dog');
-- Weights and prefix marks do not tell queries apart.
SELECT 'a:A'::tsquery = 'a', 'a:*'::tsquery = 'a';
INSERT INTO wanted (q) VALUES ('a:A'), ('a:*'), ('a:B & b'), ('fox');
SELECT id FROM wanted WHERE q = 'a:C';
SELECT id FROM wanted WHERE q IN ('a & b:*', 'fox');
SELECT id FROM wanted WHERE q IN (SELECT q FROM wanted WHERE id > 27);
SELECT count(*) FROM wanted a JOIN wanted b USING (q);
SELECT id, q <> 'a', q <= 'a', q IS DISTINCT FROM 'a', nullif(q, 'a'), tsquery_eq(q, 'a'), tsquery_cmp(q, 'a'), q @> 'a', q && 'c', ARRAY[q] @> '{a}',
  ARRAY[q] = '{a}', array_position('{b,a}', q), (id, q) = (id, 'a'::tsquery), CASE q WHEN 'a' THEN 1 END FROM wanted WHERE id > 27;
SELECT count(DISTINCT q), cardinality(array_agg(DISTINCT q)) FROM wanted;
SELECT count(*) FROM (SELECT DISTINCT q FROM wanted) d;
SELECT count(*) FROM (SELECT q FROM wanted UNION SELECT 'b:A') d;
SELECT numnode(q), count(*), min(id) FROM wanted GROUP BY q;
SELECT q, count(*) FROM wanted, to_tsquery('simple', 'a:*') w(x) WHERE id BETWEEN 2 AND 4 GROUP BY q, x ORDER BY q;
SELECT id, count(*) OVER (PARTITION BY q), rank() OVER (ORDER BY q) FROM wanted ORDER BY id;
--@ differs: INTERSECT and EXCEPT cannot compare by keys
SELECT 'a:A'::tsquery INTERSECT SELECT 'a';

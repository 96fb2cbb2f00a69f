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
--@ differs: weights and prefix marks tell queries apart
SELECT 'a:A'::tsquery = 'a', 'a:*'::tsquery = 'a';

-- Inverted indexes of each operator class, before and after changes.
CREATE EXTENSION btree_gin;
CREATE EXTENSION pg_trgm;
CREATE TABLE doc (id int PRIMARY KEY, kind int, body text, tags int[], meta jsonb, words tsvector);
CREATE TRIGGER words BEFORE INSERT OR UPDATE ON doc FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(words, 'pg_catalog.english', body);
CREATE INDEX ON doc USING gin (kind, tags);
CREATE INDEX ON doc USING gin (words);
CREATE INDEX ON doc USING gin (meta jsonb_path_ops) WHERE kind = 1;
INSERT INTO doc SELECT i, nullif(i % 4, 3),
  (SELECT string_agg(('{red,kettles,boiling,the,green,teapot,Über,water}'::text[])[1 + (i * j * j + i / 8 * j) % 8], ' ' ORDER BY j) FROM generate_series(1, i % 7) j),
  CASE i % 9 WHEN 0 THEN NULL WHEN 1 THEN '{}' WHEN 2 THEN ARRAY[NULL, i % 5] ELSE ARRAY[i % 5, i % 3] END,
  CASE i % 11 WHEN 0 THEN '"a"' WHEN 1 THEN '["a", 1.0, [2]]' WHEN 2 THEN '{}' ELSE jsonb_build_object('a', i % 3, 'k' || i % 2, jsonb_build_object('l', ARRAY[i % 5], 'n', NULL)) END
  FROM generate_series(1, 200) i;
CREATE INDEX CONCURRENTLY ON doc USING gin (meta);
CREATE INDEX ON doc USING gin ((meta -> 'k1'));
CREATE INDEX ON doc USING gin (lower(body) gin_trgm_ops);
CREATE FUNCTION found(condition text) RETURNS text LANGUAGE plpgsql SET enable_seqscan = off AS $$ DECLARE r text; BEGIN EXECUTE 'SELECT (count(*), sum(id)) FROM doc WHERE ' || condition INTO r; RETURN r; END $$;
CREATE VIEW answers AS SELECT n, found(c) FROM string_to_table($$tags @> '{1,2}'
  tags @> '{}'
  tags <@ '{0,1}'
  tags && '{4,NULL}'
  tags = '{}'
  tags = '{NULL,2}'
  kind >= 1 AND tags @> '{3}'
  kind < 1 OR meta ? 'k0'
  meta @> '{"a": 1.00}'
  meta @> '{"k1": {}}' AND kind = 1
  meta @> '{"k1": {"l": [2], "n": null}}' AND kind = 1
  meta @> '"a"'
  meta @> '[[2]]' AND kind = 1
  meta @> '{}'
  meta ? 'a'
  meta ?& '{}'
  meta ?| '{l,k1}'
  meta @? '$.k0.l ? (@ == 4)'
  meta @@ '$.a != 1'
  meta @@ '$.*.l[*] == 1 || $.a == 0' AND kind = 1
  meta -> 'k1' @> '{"l": [3]}'
  lower(body) LIKE '%über w%'
  lower(body) ILIKE 'R_D%'
  lower(body) ~ '(tea|ket)(pot|tles)? red$'
  lower(body) % 'gren teapot'
  'watter' <% lower(body)
  words @@ 'red & !green'
  words @@ '!red'
  words @@ 'kettl <-> red | tea:*'
  words @@ '!green <2> red'
  words @@ 'red:A'
  words @@ ANY ('{water,boil}'::tsquery[])$$, E'\n') WITH ORDINALITY t (c, n);
CREATE VIEW best AS SELECT q, ARRAY(SELECT id FROM doc WHERE words @@ q ORDER BY ts_rank(words, q) DESC, id LIMIT 5) plain,
  ARRAY(SELECT id FROM doc WHERE words @@ q ORDER BY ts_rank_cd(words, q) DESC, id LIMIT 5) dense
  FROM unnest('{red,red&green,red|water|boil,red&!green,red<->green|water,(red|boil)&(green|water),red:A|water}'::tsquery[]) q;
SELECT * FROM answers;
SELECT * FROM best;
BEGIN;
UPDATE doc SET kind = 1, body = body || ' red water', tags = tags || 1, meta = meta || '{"a": 1}' WHERE id % 3 = 0;
SAVEPOINT s;
DELETE FROM doc WHERE words @@ 'red';
ROLLBACK TO s;
UPDATE doc SET id = id + 1000 WHERE tags @> '{2}';
DELETE FROM doc WHERE id % 10 = 0;
SELECT * FROM answers;
SELECT * FROM best;
COMMIT;
SELECT * FROM answers;
SELECT * FROM best;
SELECT * FROM ts_stat('SELECT words FROM doc');
SELECT * FROM ts_stat($$SELECT 'a:1A,2 b:3 c'::tsvector$$, 'ab');
SELECT ts_rewrite('red & tea & pot & lid', 'pot & tea', 'kettle | urn & big'), ts_rewrite('a | !b', 'b', ''), ts_rewrite('a <-> b', $$SELECT 'b'::tsquery, 'c | d'::tsquery$$);
--@ binary
SELECT words, 'a:*B <2> !(b | c)'::tsquery FROM doc WHERE id = 6;

-- A join by containment looks its partners up in an inverted index.
CREATE EXTENSION ltree;
CREATE FUNCTION rows_handled(query text) RETURNS numeric LANGUAGE plpgsql AS $$ DECLARE line text; most numeric := 0; BEGIN FOR line IN EXECUTE 'EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) ' || query LOOP most := greatest(most, substring(line FROM 'Rows Removed by [A-Za-z ]+: (\d+)')::numeric, substring(line FROM 'rows=(\d+)')::numeric * substring(line FROM 'loops=(\d+)')::numeric); END LOOP; RETURN most; END $$;
CREATE TABLE folder (id int PRIMARY KEY, path ltree, tags int[], doc jsonb, span int4range);
INSERT INTO folder SELECT i, ('top.' || i / 5 || CASE WHEN i % 5 > 0 THEN '.' || i ELSE '' END)::ltree, ARRAY[i / 4, 1000 + i],
  CASE WHEN i % 5 > 0 THEN jsonb_build_object('g', i / 5, 'n', i) ELSE jsonb_build_object('g', i / 5) END, int4range(i, i + 3) FROM generate_series(1, 1500) i;
CREATE INDEX ON folder USING gist (path);
CREATE INDEX ON folder USING gin (tags);
CREATE INDEX ON folder USING gin (doc jsonb_path_ops);
CREATE INDEX ON folder USING gist (span);
ANALYZE folder;
CREATE TABLE probe (test text PRIMARY KEY);
INSERT INTO probe VALUES ('c.path <@ p.path'), ('p.path <@ c.path'), ('c.tags && p.tags'), ('c.tags @> p.tags'), ('c.doc @> p.doc'), ('c.span && p.span'), ('p.id <@ c.span');
CREATE FUNCTION total(query text) RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE n bigint; BEGIN EXECUTE 'SELECT sum(id) FROM (' || query || ') q' INTO n; RETURN n; END $$;
SELECT test, shape, total(format(shape, test)), rows_handled(format(shape, test)) < 100 FROM probe, (VALUES
  ('SELECT c.id FROM folder p JOIN folder c ON %s WHERE p.id = 500'),
  ('SELECT c.id FROM folder p LEFT JOIN folder c ON %s WHERE p.id IN (500, 503, 35)'),
  ('SELECT (SELECT count(*) FROM folder c WHERE %s) AS id FROM folder p WHERE p.id IN (500, 35)')) s (shape);
DROP EXTENSION ltree CASCADE;

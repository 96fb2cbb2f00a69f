-- What developers of applications expect to find, and miss at once.
--@ differs: the states of transactions are not there
SELECT txid_status(txid_current()), pg_xact_status(pg_current_xact_id());
--@ differs: snapshots by number are not there
SELECT txid_snapshot_xmin(txid_current_snapshot()) > 0, pg_snapshot_xmax(pg_current_snapshot()) IS NOT NULL, txid_visible_in_snapshot(1, txid_current_snapshot());
CREATE TABLE jobs (id int PRIMARY KEY, state text DEFAULT 'new', at timestamptz, tries int DEFAULT 0);
INSERT INTO jobs (id) SELECT generate_series(1, 6);
UPDATE jobs SET state = 'taken', at = now() WHERE id = (SELECT id FROM jobs WHERE state = 'new' ORDER BY id FOR UPDATE SKIP LOCKED LIMIT 1) RETURNING id, state;
WITH next AS (SELECT id FROM jobs WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) UPDATE jobs j SET state = 'taken' FROM next WHERE j.id = next.id RETURNING j.id;
WITH gone AS (DELETE FROM jobs WHERE state = 'taken' RETURNING *) SELECT count(*), min(id) FROM gone;
INSERT INTO jobs (id, state) VALUES (1, 'a'), (20, 'b') ON CONFLICT (id) DO UPDATE SET state = excluded.state || jobs.state, tries = jobs.tries + 1 WHERE jobs.state IS DISTINCT FROM excluded.state RETURNING id, state, tries, (xmax = 0) AS inserted;
CREATE TABLE doc (id uuid DEFAULT gen_random_uuid() PRIMARY KEY, body jsonb NOT NULL DEFAULT '{}', tags text[] NOT NULL DEFAULT ARRAY[]::text[], sum text GENERATED ALWAYS AS (body ->> 'title') STORED);
INSERT INTO doc (body, tags) VALUES ('{"title": "One", "n": [1, 2, {"x": null}]}', '{red,blue}'), ('{"title": "Two", "p": {"q": 2.50}}', '{}') RETURNING sum, tags;
SELECT sum, body -> 'n' -> -1 -> 'x', body #> '{n,2}', body ? 'p', jsonb_typeof(body -> 'n'), jsonb_array_length(coalesce(body -> 'n', '[]')) FROM doc ORDER BY sum;
SELECT key, value FROM doc, jsonb_each(body) ORDER BY 1, 2;
SELECT k, v FROM doc, jsonb_each_text(body) AS e(k, v) WHERE k <> 'title' ORDER BY 1;
SELECT sum, t FROM doc LEFT JOIN LATERAL unnest(tags) t ON true ORDER BY 1, 2;
UPDATE doc SET body = body || '{"seen": true}' - 'n', tags = tags || ARRAY['new'] WHERE 'red' = ANY (tags) RETURNING body, tags, cardinality(tags);
SELECT * FROM jsonb_to_recordset('[{"a": 1, "b": "x"}, {"a": 2}]') AS r(a int, b text);
SELECT jsonb_path_query('{"a": [1, 2]}', '$.a[*]');
SELECT jsonb_pretty('{"a": [1, {"b": 2}]}'), jsonb_strip_nulls('{"a": null, "b": 1}'), jsonb_insert('{"a": [0]}', '{a,1}', '5'), '{"a": 1}'::jsonb @> '{"a": 1}', '[1, 2]'::jsonb - 0;
SELECT ARRAY[1, 2, 3] && ARRAY[3], ARRAY[1, 2] <@ ARRAY[2, 1, 0], array_remove(ARRAY[1, 2, 1], 1), array_position(ARRAY['a', 'b'], 'b'), array_to_string(ARRAY[1, NULL, 3], ',', '-'), (ARRAY[1, 2, 3, 4])[2:3], array_length(ARRAY[[1], [2]], 2);
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree, name text);
INSERT INTO tree VALUES (1, NULL, 'root'), (2, 1, 'a'), (3, 1, 'b'), (4, 2, 'aa'), (5, 4, 'aaa');
WITH RECURSIVE t AS (SELECT id, up, name, 0 AS depth, ARRAY[id] AS path FROM tree WHERE up IS NULL UNION ALL SELECT c.id, c.up, c.name, t.depth + 1, t.path || c.id FROM tree c JOIN t ON c.up = t.id) SELECT repeat('  ', depth) || name AS shown, path FROM t ORDER BY path;
WITH RECURSIVE t(id, up) AS (SELECT id, up FROM tree WHERE id = 5 UNION SELECT p.id, p.up FROM tree p JOIN t ON p.id = t.up) SELECT array_agg(id ORDER BY id) FROM t;
WITH RECURSIVE t(id) AS (SELECT 1 UNION ALL SELECT c.id FROM tree c JOIN t ON c.up = t.id) SEARCH DEPTH FIRST BY id SET ord SELECT id FROM t ORDER BY ord;
WITH RECURSIVE t(id) AS (SELECT 1 UNION ALL SELECT c.id FROM tree c JOIN t ON c.up = t.id) CYCLE id SET looped USING path SELECT id, looped FROM t ORDER BY id;
DELETE FROM tree WHERE id = 2;
ALTER TABLE tree DROP CONSTRAINT tree_up_fkey, ADD CONSTRAINT tree_up FOREIGN KEY (up) REFERENCES tree ON DELETE CASCADE;
DELETE FROM tree WHERE id = 2;
SELECT * FROM tree ORDER BY id;
PREPARE find (int, text) AS SELECT $1 + 1 AS n, upper($2) AS u, $2 || $1;
EXECUTE find (1, 'x');
EXECUTE find (1);
SELECT name, statement, parameter_types, from_sql FROM pg_prepared_statements WHERE name = 'find';
DEALLOCATE find;
SELECT 'a' || 1, 1 || 'a', 'x' || NULL IS NULL, '5' + 3, '2024-01-31'::date + interval '1 month', date '2024-01-31' - 30, '10' > '9', 10 > 9;
SELECT 1/0;
SELECT 'abc'::int;
SELECT '2024-02-30'::date;
SELECT nosuch FROM jobs;
SELECT * FROM jobs j WHERE jobs.id = 1;
SELECT id, count(*) FROM jobs;
INSERT INTO jobs (id, nosuch) VALUES (1, 2);
SELECT lower(1);
SELECT round(1.234::float8, 2);
SELECT substring('hello' FROM 2 FOR 3), substring('hello', '^h.l'), overlay('hello' PLACING 'XX' FROM 2 FOR 2), trim(BOTH 'x' FROM 'xxaxx'), position('l' IN 'hello'), ltrim('  a'), btrim('yay', 'y'), initcap('hello wORLD'), translate('abc', 'ab', 'xy'), chr(65), ascii('A'), format('%s-%I-%L', 'a', 'B c', 'd''e');
SELECT encode('\xdeadbeef', 'base64'), encode('hi', 'hex'), decode('aGk=', 'base64'), encode('a\000b', 'escape'), convert_from('\xc3a4', 'UTF8'), md5('x'), length('ä'), octet_length('ä'), bit_length('ä');
SELECT greatest(1, NULL, 3), least('b', 'a'), num_nulls(1, NULL), num_nonnulls(1, NULL), 3 BETWEEN SYMMETRIC 5 AND 1, NULL IS NOT DISTINCT FROM NULL, (1, 2) < (1, 3), ROW(1, NULL) IS NULL;
SELECT now() = current_timestamp, clock_timestamp() >= now(), current_date = now()::date, localtimestamp = now()::timestamp, statement_timestamp() >= transaction_timestamp(), to_timestamp(0) = 'epoch', extract(epoch FROM interval '1 day');
SELECT to_date('05 Dec 2000', 'DD Mon YYYY'), to_timestamp('2024-01-02 03:04', 'YYYY-MM-DD HH24:MI') AT TIME ZONE 'UTC', make_date(2024, 2, 29), make_timestamp(2024, 1, 2, 3, 4, 5.5), make_time(1, 2, 3), isfinite('infinity'::date);
SELECT date '2024-03-01' - date '2024-02-01', timestamp '2024-03-01' - timestamp '2024-02-01 12:00', time '10:00' + interval '3 hours', interval '1 year 2 months' / 2, interval '1 day' > interval '23 hours', -interval '1 hour';
CREATE TEMP TABLE work ON COMMIT DROP AS SELECT 1 AS a;
CREATE TEMP TABLE kept AS SELECT generate_series(1, 3) AS a;
SELECT sum(a) FROM kept;
SELECT schemaname LIKE 'pg_temp%' AS t, tablename FROM pg_tables WHERE tablename IN ('work', 'kept');
CREATE VIEW active AS SELECT id, state FROM jobs WHERE state <> 'done' WITH CHECK OPTION;
CREATE OR REPLACE VIEW active AS SELECT id, state, tries FROM jobs WHERE state <> 'done';
INSERT INTO active (id, state) VALUES (30, 'via view');
UPDATE active SET tries = 4 WHERE id = 30 RETURNING *;
CREATE OR REPLACE VIEW active AS SELECT id FROM jobs;
CREATE FUNCTION one() RETURNS int LANGUAGE sql AS 'SELECT 1';
DO $$ BEGIN NULL; END $$;
CREATE TRIGGER t BEFORE INSERT ON jobs FOR EACH ROW EXECUTE FUNCTION nothing();
--@ differs: LISTEN is not there
LISTEN jobs;
--@ differs: NOTIFY is not there
NOTIFY jobs, 'x';
--@ differs: NOTIFY is not there
SELECT pg_notify('jobs', 'x');
--@ differs: SERIALIZABLE is not there
BEGIN ISOLATION LEVEL SERIALIZABLE;
ROLLBACK;
--@ differs: partitions are not there
CREATE TABLE part (id int, day date) PARTITION BY RANGE (day);
--@ differs: inheritance is not there
CREATE TABLE kid () INHERITS (jobs);
--@ differs: exclusion constraints are not there
CREATE TABLE stay (during tstzrange, EXCLUDE USING gist (during WITH &&));
SELECT to_tsvector('english', 'the cats');
CREATE EXTENSION IF NOT EXISTS pgcrypto;
CREATE EXTENSION IF NOT EXISTS citext;
CREATE INDEX ON doc USING gin (body);
CREATE INDEX ON doc USING gin (body jsonb_path_ops);
CREATE INDEX ON jobs USING brin (at);
CREATE TABLE fresh (LIKE jobs INCLUDING ALL, more int);
INSERT INTO fresh (id) VALUES (1) RETURNING state, tries;
ALTER TABLE fresh ALTER id ADD GENERATED ALWAYS AS IDENTITY (START 100);
INSERT INTO fresh (state) VALUES ('z') RETURNING id;
INSERT INTO fresh (id) VALUES (5);
INSERT INTO fresh OVERRIDING USER VALUE VALUES (5, 'over') RETURNING id;
DROP TABLE jobs, fresh, doc, tree CASCADE;

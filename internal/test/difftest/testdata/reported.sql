-- The name of a function in FROM as a value; upserts of the same row again; columns added to tables with rows.
SELECT t FROM jsonb_array_elements_text('["a","b"]') t;
SELECT array_agg(e) FROM jsonb_array_elements_text('["x","y"]') e;
SELECT e->>'a' FROM jsonb_array_elements('[{"a":1}]') e;
SELECT value, e.value, e FROM json_array_elements('[1,2]') e;
SELECT e FROM jsonb_array_elements('[1,2]') WITH ORDINALITY e;
SELECT e FROM jsonb_each('{"a":1}') e;
SELECT k FROM jsonb_object_keys('{"a":1,"b":2}') k ORDER BY k;
SELECT r FROM jsonb_to_record('{"a":1}') AS r(a int);
SELECT * FROM (VALUES (1, '["p","q"]'::jsonb)) v(id, doc), jsonb_array_elements_text(doc) tag WHERE tag <> 'p';

CREATE TABLE acc (id int PRIMARY KEY, n text UNIQUE, v int DEFAULT 0);
INSERT INTO acc VALUES (1, 'a', 0), (2, 'b', 0);
INSERT INTO acc VALUES (1, 'a', 5) ON CONFLICT (n) DO UPDATE SET v = excluded.v RETURNING *;
INSERT INTO acc VALUES (1, 'a', 5) ON CONFLICT (n) DO NOTHING;
INSERT INTO acc VALUES (1, 'c', 5) ON CONFLICT (n) DO NOTHING;
INSERT INTO acc VALUES (1, 'b', 5) ON CONFLICT (n) DO UPDATE SET v = 7 RETURNING *;
INSERT INTO acc VALUES (2, 'a', 5) ON CONFLICT (id) DO UPDATE SET v = 8 RETURNING *;
SELECT * FROM acc ORDER BY id;

-- Definitions of others do not end a snapshot.
CREATE TABLE kept (id int PRIMARY KEY, v int);
INSERT INTO kept VALUES (1, 1), (2, 2);
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM kept;
--@ session b
CREATE TABLE unrelated (a int);
INSERT INTO kept VALUES (3, 3);
--@ session a
SELECT sum(v) FROM kept;
SELECT n, v FROM acc WHERE id = 1;
UPDATE kept SET v = 10 WHERE id = 1;
--@ session b
CREATE INDEX ON unrelated (a);
--@ session a
SELECT sum(v) FROM kept;
COMMIT;
SELECT sum(v) FROM kept;
SELECT count(*) FROM unrelated;

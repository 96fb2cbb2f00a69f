-- RESTART is undone by a rollback, with what was drawn or set after it.
CREATE TABLE t (id serial PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY (START 10));
INSERT INTO t SELECT nextval('t_id_seq') FROM generate_series(1, 3);
BEGIN;
TRUNCATE t RESTART IDENTITY;
INSERT INTO t DEFAULT VALUES RETURNING *;
ROLLBACK;
INSERT INTO t DEFAULT VALUES RETURNING *;
BEGIN;
ALTER SEQUENCE t_id_seq RESTART 100;
SELECT nextval('t_id_seq');
SAVEPOINT s;
ALTER SEQUENCE t_id_seq RESTART 200;
SELECT nextval('t_id_seq'), setval('t_id_seq', 300), nextval('t_id_seq');
ROLLBACK TO s;
SELECT nextval('t_id_seq');
SELECT last_value, is_called FROM t_id_seq;
COMMIT;
SELECT nextval('t_id_seq'), currval('t_id_seq');
SELECT last_value FROM pg_sequences WHERE sequencename = 't_id_seq' AND schemaname = current_schema;
DO $$BEGIN TRUNCATE t RESTART IDENTITY; RAISE 'undone'; EXCEPTION WHEN OTHERS THEN NULL; END$$;
INSERT INTO t DEFAULT VALUES RETURNING *;

-- The id that a rollback gives up serves another sequence.
BEGIN;
ALTER TABLE t ALTER n RESTART 50;
INSERT INTO t DEFAULT VALUES RETURNING n;
ROLLBACK;
CREATE SEQUENCE q;
SELECT nextval('q');
INSERT INTO t DEFAULT VALUES RETURNING n;

-- A snapshot from before a restart draws from the new position.
--@ session b
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT 1 AS begun;
--@ session a
ALTER SEQUENCE q RESTART 70;
--@ session b
SELECT nextval('q');
COMMIT;
--@ session a
SELECT setval('q', 80), nextval('q');
TRUNCATE t RESTART IDENTITY;
INSERT INTO t DEFAULT VALUES RETURNING *;

CREATE TEMP TABLE own (id serial);
INSERT INTO own DEFAULT VALUES;
BEGIN;
TRUNCATE own RESTART IDENTITY;
ROLLBACK;
INSERT INTO own DEFAULT VALUES RETURNING id;
DROP TABLE own;

-- Cursors, transactions and settings in routines; triggers that meet their own statement.
CREATE TABLE job (id int PRIMARY KEY, done bool DEFAULT false, n int DEFAULT 0);
INSERT INTO job SELECT generate_series(1, 5);
DO $$ DECLARE c CURSOR FOR SELECT id FROM job ORDER BY id; BEGIN FOR r IN c LOOP UPDATE job SET done = true WHERE id = r.id; IF r.id % 2 = 0 THEN ROLLBACK; ELSE COMMIT; END IF; END LOOP; END $$;
SELECT id FROM job WHERE done;
SET work_mem = '7MB';
CREATE FUNCTION memory() RETURNS text LANGUAGE sql SET work_mem FROM CURRENT SET search_path FROM CURRENT AS $$ SELECT current_setting('work_mem') FROM job LIMIT 1 $$;
RESET work_mem;
SELECT memory();
SET plpgsql.check_asserts = off;
DO $$ BEGIN ASSERT false; END $$;
RESET plpgsql.check_asserts;
DO $$ BEGIN ASSERT false; END $$;
SET plpgsql.variable_conflict = use_column;
DO $$ DECLARE id int := 0; BEGIN ASSERT (SELECT max(id) FROM job) = 5; END $$;
RESET plpgsql.variable_conflict;
CREATE FUNCTION nothing() RETURNS void LANGUAGE sql AS 'SELECT 1';
SELECT nothing() IS NULL;
CREATE PROCEDURE answer(OUT n int) LANGUAGE sql AS 'SELECT 42';
CALL answer(1 / 0);
CREATE FUNCTION neighbour() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE job SET n = n + 1 WHERE id = 3 - OLD.id; RETURN NEW; END $$;
CREATE TRIGGER neighbour BEFORE UPDATE OF done ON job FOR EACH ROW EXECUTE FUNCTION neighbour();
UPDATE job SET done = false WHERE id = 1;
UPDATE job SET done = false;
CREATE OR REPLACE FUNCTION neighbour() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE job SET n = 9; RAISE 'undo'; EXCEPTION WHEN raise_exception THEN RETURN NEW; END $$;
UPDATE job SET done = false;
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE job SET n = -1 WHERE id = OLD.id; RETURN NULL; END $$;
CREATE TRIGGER keep BEFORE DELETE ON job FOR EACH ROW EXECUTE FUNCTION keep();
DELETE FROM job WHERE id > 3;
SELECT * FROM job;
CREATE TABLE step (id int PRIMARY KEY, job int REFERENCES job);
ALTER TABLE step DISABLE TRIGGER ALL;
INSERT INTO step VALUES (1, 99);
COPY step FROM STDIN;
2	98
\.
ALTER TABLE step ENABLE TRIGGER ALL;
INSERT INTO step VALUES (3, 99);
DELETE FROM step;
CREATE TEMP TABLE total (n int);
CREATE TEMP TABLE entry (n int);
INSERT INTO total VALUES (0);
CREATE FUNCTION add_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE total SET n = n + NEW.n; RETURN NEW; END $$;
CREATE TRIGGER early BEFORE INSERT ON entry FOR EACH ROW EXECUTE FUNCTION add_up();
CREATE TRIGGER late AFTER INSERT ON entry FOR EACH ROW EXECUTE FUNCTION add_up();
CREATE FUNCTION enter(int) RETURNS int LANGUAGE sql AS 'INSERT INTO entry VALUES ($1) RETURNING n';
INSERT INTO entry VALUES (1), (10);
SELECT enter(100);
SELECT * FROM total;
DROP TABLE total, entry;
-- Volatile functions see the earlier rows of their statement.
CREATE TABLE ticket (id int PRIMARY KEY, number bigint UNIQUE);
CREATE FUNCTION next_number() RETURNS bigint BEGIN ATOMIC SELECT coalesce(max(ticket.number), 0) + 1 FROM ticket; END;
INSERT INTO ticket VALUES (1, next_number()), (2, next_number()) RETURNING *;
INSERT INTO ticket SELECT i, next_number() FROM generate_series(3, 5) i RETURNING *;
UPDATE ticket SET number = next_number() RETURNING number;
CREATE TABLE counter (id int PRIMARY KEY, n int);
INSERT INTO counter VALUES (1, 0);
CREATE FUNCTION bump(int) RETURNS int LANGUAGE sql AS 'UPDATE counter SET n = n + 1 WHERE id = $1 RETURNING n';
SELECT bump(1);
UPDATE counter SET n = n + bump(id);
UPDATE counter SET n = n + bump(1) WHERE id = 1;
ALTER TABLE ticket RENAME TO stub;
SELECT next_number();
DROP TABLE stub;
-- Rows expand in VALUES.
CREATE TABLE history (op text, id int, n int);
CREATE FUNCTION remember() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO history VALUES ('old', OLD.*), ('new', (NEW).*); EXECUTE 'INSERT INTO history VALUES ($1, $2.*)' USING TG_OP, NEW; RETURN NULL; END $$;
CREATE TRIGGER remember AFTER UPDATE ON counter FOR EACH ROW EXECUTE FUNCTION remember();
UPDATE counter SET n = 5;
MERGE INTO history USING counter c ON false WHEN NOT MATCHED THEN INSERT VALUES ('merged', c.*);
SELECT v.*, ROW(0, (h).*) FROM history h, LATERAL (VALUES (h.*)) v;
-- Row security without policies.
CREATE ROLE diff_secured;
DO $$ BEGIN EXECUTE format('GRANT USAGE ON SCHEMA %I TO diff_secured', current_schema); END $$;
CREATE VIEW jobs AS SELECT id FROM job;
GRANT ALL ON job, jobs, step TO diff_secured;
ALTER TABLE job ENABLE ROW LEVEL SECURITY;
SELECT relrowsecurity, row_security_active(oid), (SELECT count(*) FROM job) FROM pg_class WHERE oid = 'job'::regclass;
SET ROLE diff_secured;
--@ differs: a restricted role is refused, as with row_security off
SELECT * FROM job;
SET row_security = off;
UPDATE job SET n = 1 WHERE id = 1;
INSERT INTO job VALUES (9);
COPY job TO STDOUT;
COPY job FROM STDIN;
9	f	0
\.
INSERT INTO step VALUES (1, 1);
SELECT count(*), row_security_active('job') FROM jobs;
RESET ROLE;
ALTER ROLE diff_secured BYPASSRLS;
SET ROLE diff_secured;
SELECT count(*) FROM job;
RESET ROLE;
DROP OWNED BY diff_secured;
DROP ROLE diff_secured;

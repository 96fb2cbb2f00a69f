-- The queries of a STABLE function read with the snapshot of the statement that calls it.
CREATE TABLE account (id int PRIMARY KEY, balance int);
INSERT INTO account SELECT i, 100 FROM generate_series(1, 8) i;
CREATE FUNCTION pause() RETURNS int LANGUAGE plpgsql AS $$
  BEGIN PERFORM pg_advisory_lock_shared(771); PERFORM pg_advisory_unlock_shared(771); RETURN 0; END $$;
CREATE FUNCTION balance_of(n int) RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT balance FROM account WHERE id = n); END $$;
CREATE FUNCTION newest(n int) RETURNS int LANGUAGE sql AS 'SELECT balance FROM account WHERE id = n';
CREATE FUNCTION pair() RETURNS int[] STABLE LANGUAGE plpgsql AS $$ DECLARE a int; b int; BEGIN
  SELECT balance INTO a FROM account WHERE id = 1; PERFORM pause(); SELECT balance
  INTO b FROM account WHERE id = 2; RETURN ARRAY[a, b, balance_of(3), (SELECT sum(balance) FROM account), newest(2)]; END $$;
CREATE FUNCTION apart() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN balance_of(1) + pause() - balance_of(2); END $$;
CREATE PROCEDURE echo(INOUT x int[]) LANGUAGE plpgsql AS $$ BEGIN END $$;
CREATE TABLE unrelated (id int PRIMARY KEY);

SELECT pg_advisory_lock(771);
--@ session b
--@ start
SELECT pair();
--@ session c
--@ start
SELECT pause(), balance_of(4), newest(4);
--@ session d
--@ start
SELECT balance + pause(), balance_of(id) FROM account WHERE id = 5;
--@ session e
--@ start
SELECT apart();
--@ session f
--@ start
CALL echo(pair());
--@ session a
DO $$ BEGIN WHILE (SELECT count(*) FROM pg_locks WHERE objid = 771 AND NOT granted) < 5 LOOP PERFORM pg_sleep(0.01); END LOOP; END $$;
UPDATE account SET balance = balance + 1;
ALTER TABLE unrelated ADD note text;
SELECT pg_advisory_unlock(771);
--@ finish b
--@ finish c
--@ finish d
--@ finish e
--@ finish f

-- It sees the earlier statements of its transaction.
BEGIN;
SELECT balance_of(1);
UPDATE account SET balance = 7 WHERE id = 1;
SELECT balance_of(1);
UPDATE account SET balance = balance_of(1) + id RETURNING *;
DECLARE c CURSOR FOR SELECT balance_of(id) FROM account WHERE id < 3 ORDER BY id;
FETCH ALL c;
ROLLBACK;

-- A deferred trigger runs the body that its function has at the commit.
CREATE TABLE log (said text);
CREATE FUNCTION say() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log VALUES ('former'); RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER late AFTER UPDATE ON account INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION say();
BEGIN;
UPDATE account SET balance = 5 WHERE id = 1;
CREATE OR REPLACE FUNCTION say() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log VALUES (NEW::text); RETURN NULL; END $$;
COMMIT;
TABLE log;

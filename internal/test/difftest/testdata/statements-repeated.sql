-- A statement that meets a concurrent update takes and releases its advisory locks once.
CREATE TABLE report (id int PRIMARY KEY, runs int);
INSERT INTO report VALUES (1, 0);
CREATE VIEW held AS SELECT objid FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid();
CREATE FUNCTION claim(n int) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN PERFORM FROM report; RETURN pg_try_advisory_lock(n); END $$;
BEGIN;
UPDATE report SET runs = runs + 1;
--@ session b
SELECT pg_advisory_lock(7702), pg_advisory_lock(7703), pg_advisory_lock(7703);
--@ start
WITH c AS MATERIALIZED (SELECT pg_try_advisory_lock(7701) AND pg_advisory_unlock(7702) AND pg_advisory_unlock(7703) AS ok) UPDATE report SET runs = runs + 1 FROM c WHERE ok RETURNING runs;
--@ session a
COMMIT;
--@ finish b
--@ session b
SELECT * FROM held;
SELECT pg_advisory_unlock(7701), pg_advisory_unlock(7703);
SELECT * FROM held;
-- also in a function, and it draws its sequence values once
CREATE SEQUENCE s;
--@ session a
BEGIN;
UPDATE report SET runs = runs + 1;
--@ session b
--@ start
WITH c AS MATERIALIZED (SELECT claim(7704) AS ok, nextval('s') AS first, currval('s') AS again, nextval('s') AS second) UPDATE report SET runs = runs + 1 FROM c WHERE ok RETURNING runs, first, again, second;
--@ session a
COMMIT;
--@ finish b
--@ session b
SELECT pg_advisory_unlock(7704), currval('s'), nextval('s'), lastval();
SELECT * FROM held;

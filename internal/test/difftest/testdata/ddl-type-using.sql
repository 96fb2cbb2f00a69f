-- ALTER COLUMN … TYPE with what depends on the session and the moment.
CREATE TABLE t (id int PRIMARY KEY, at timestamp, day text, due timestamptz, who text);
INSERT INTO t SELECT i, timestamp '2024-03-30 22:30' + i * interval '1 hour', '2024-01-' || (10 + i), timestamptz '2024-06-30 22:00+00' + i * interval '1 hour', NULL FROM generate_series(1, 6) i;
SET TIME ZONE 'America/New_York';
ALTER TABLE t ALTER at TYPE timestamptz;
SELECT id, at AT TIME ZONE 'UTC' FROM t ORDER BY id;
ALTER TABLE t ALTER day TYPE timestamptz USING day::timestamptz, ALTER due TYPE date USING due::date;
SELECT id, day AT TIME ZONE 'UTC', due FROM t ORDER BY id;
ALTER TABLE t ALTER who TYPE text USING current_user || to_char(at, ' HH24:MI');
SELECT id, who = current_user || to_char(at, ' HH24:MI') FROM t ORDER BY id;
BEGIN;
ALTER TABLE t ALTER at TYPE timestamptz USING now() - id * interval '1 day';
SELECT count(*), count(DISTINCT at + id * interval '1 day'), bool_and(at = now() - id * interval '1 day') FROM t;
COMMIT;
ALTER TABLE t ALTER who TYPE date USING CURRENT_DATE;
SELECT count(DISTINCT who) FROM t;
RESET TIME ZONE;
DROP TABLE t;

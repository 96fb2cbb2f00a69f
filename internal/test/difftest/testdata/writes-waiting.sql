-- Writes that wait for another transaction, and go on with what it has committed.
CREATE TABLE tally (id int PRIMARY KEY, name text UNIQUE, n int);
INSERT INTO tally VALUES (1, 'a', 1);
BEGIN;
INSERT INTO tally VALUES (2, 'b', 1), (3, 'c', 1);
--@ session b
--@ start
INSERT INTO tally VALUES (11, 'a', 10), (12, 'b', 10), (13, 'c', 10), (14, 'd', 10) ON CONFLICT (name) DO UPDATE SET n = tally.n + excluded.n;
--@ session a
COMMIT;
--@ finish b
SELECT * FROM tally;
CREATE TABLE loaded (id int PRIMARY KEY, n int);
BEGIN;
ALTER TABLE loaded ADD CHECK (n > 0), ADD note text DEFAULT 'new';
--@ session b
--@ start
COPY loaded (id, n) FROM STDIN;
1	10
2	20
\.
--@ session a
COMMIT;
--@ finish b
SELECT * FROM loaded;
BEGIN;
SELECT n FROM loaded WHERE id = 2 FOR UPDATE;
--@ session b
--@ start
CREATE INDEX CONCURRENTLY ON loaded (n);
--@ session a
UPDATE loaded SET n = 21 WHERE id = 2;
COMMIT;
--@ finish b
SELECT id FROM loaded WHERE n = 21;
SELECT id FROM loaded WHERE n = 20;

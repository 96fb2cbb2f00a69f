-- Statements that write so many rows that they lock the whole table, or sort the rows in files.
CREATE TABLE makers (id int PRIMARY KEY);
CREATE TABLE kinds (id int PRIMARY KEY);
CREATE TABLE parts (id int PRIMARY KEY, maker int REFERENCES makers, kind int REFERENCES kinds);
INSERT INTO makers SELECT generate_series(1, 5);
INSERT INTO kinds SELECT generate_series(1, 5);
-- Two foreign keys are checked together.
INSERT INTO parts VALUES (1, 1, 2), (2, 2, 1);
INSERT INTO parts VALUES (3, 1, 9);
INSERT INTO parts VALUES (3, 9, 1);
-- A savepoint takes back the table's lock, so that others can write.
CREATE TABLE counts (id int PRIMARY KEY, n int, note text);
INSERT INTO counts SELECT g, 0, repeat('x', 40) FROM generate_series(1, 1200) g;
BEGIN;
SAVEPOINT s;
UPDATE counts SET n = 1;
UPDATE counts SET n = 4 WHERE id <= 20;
ROLLBACK TO s;
--@ session b
UPDATE counts SET n = 3 WHERE id = 2;
--@ session a
UPDATE counts SET n = 2 WHERE id = 1;
COMMIT;
SELECT n, count(*) FROM counts GROUP BY n;
-- All rows get another key, and with it another shard.
ALTER TABLE counts ALTER id TYPE text;
SELECT count(*), sum(n), max(id) FROM counts;
ALTER TABLE counts DROP CONSTRAINT counts_pkey;
INSERT INTO counts VALUES ('2', 5, '');
SELECT n FROM counts WHERE id = '2';

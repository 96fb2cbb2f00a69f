-- Definitions wait for transactions that have written to the table.
CREATE TABLE busy (a int PRIMARY KEY, b int, c int);
BEGIN;
INSERT INTO busy VALUES (1, 1, 1);
--@ session b
--@ start
ALTER TABLE busy DROP COLUMN b;
--@ session a
INSERT INTO busy (a, b) VALUES (2, 2);
COMMIT;
--@ finish b
SELECT * FROM busy ORDER BY a;
BEGIN;
UPDATE busy SET c = 5 WHERE a = 1;
--@ session b
--@ start
ALTER TABLE busy RENAME COLUMN c TO d;
--@ session a
UPDATE busy SET c = c + 1 WHERE a = 1;
COMMIT;
--@ finish b
SELECT * FROM busy ORDER BY a;
BEGIN;
DELETE FROM busy WHERE a = 1;
--@ session b
--@ start
ALTER TABLE busy RENAME TO idle;
--@ session a
DELETE FROM busy WHERE a = 2;
COMMIT;
--@ finish b
SELECT count(*) FROM idle;
BEGIN;
INSERT INTO idle VALUES (3, 3);
--@ session b
SET lock_timeout = '50ms';
DROP TABLE idle;
ALTER TABLE idle ADD CHECK (a > 0);
RESET lock_timeout;
--@ start
DROP TABLE idle;
--@ session a
INSERT INTO idle VALUES (4, 4);
COMMIT;
--@ finish b
SELECT count(*) FROM idle;

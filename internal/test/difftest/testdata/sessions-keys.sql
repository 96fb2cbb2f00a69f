-- Foreign keys of transactions that see less than there is: no child may lose its parent.
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE beside (parent int PRIMARY KEY REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE);
CREATE TABLE apart (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE SET NULL ON UPDATE CASCADE);
INSERT INTO parent SELECT generate_series(1, 12);
--@ session b
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM parent;
--@ session a
INSERT INTO beside VALUES (1), (2);
INSERT INTO apart VALUES (1, 3), (2, 4), (3, 5), (4, 6);
--@ session b
SAVEPOINT s;
DELETE FROM parent WHERE id = 1;
ROLLBACK TO s;
UPDATE parent SET id = 102 WHERE id = 2;
ROLLBACK TO s;
DELETE FROM parent WHERE id = 3;
ROLLBACK TO s;
UPDATE parent SET id = 104 WHERE id = 4;
ROLLBACK TO s;
DELETE FROM parent WHERE id = 7;
COMMIT;
-- the same when the schema has changed since
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM parent;
--@ session a
INSERT INTO beside VALUES (8);
INSERT INTO apart VALUES (8, 8);
CREATE TABLE other (id int PRIMARY KEY);
--@ session b
SAVEPOINT s;
DELETE FROM parent WHERE id = 8;
ROLLBACK TO s;
DELETE FROM parent WHERE id = 5;
ROLLBACK TO s;
DELETE FROM parent WHERE id = 9;
COMMIT;
-- a child that is only committed while the parent's DELETE waits for it
--@ session a
BEGIN;
INSERT INTO beside VALUES (10);
INSERT INTO apart VALUES (10, 11);
--@ session b
BEGIN ISOLATION LEVEL REPEATABLE READ;
--@ start
DELETE FROM parent WHERE id IN (10, 11);
--@ session a
COMMIT;
--@ finish b
--@ session b
ROLLBACK;
--@ session a
SELECT id FROM parent ORDER BY id;
SELECT * FROM beside ORDER BY parent;
SELECT * FROM apart ORDER BY id;

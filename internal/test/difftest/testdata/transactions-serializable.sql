-- Conflicts of SERIALIZABLE transactions that PostgreSQL and Helios both refuse, and transactions that both commit.
CREATE TABLE duty (id int PRIMARY KEY, ward int, present boolean);
INSERT INTO duty SELECT g, g % 4, true FROM generate_series(1, 400) g;
CREATE INDEX ON duty (ward);
-- Write skew. The second transaction fails, at the latest when it commits.
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM duty WHERE id IN (1, 2) AND present;
UPDATE duty SET present = false WHERE id = 1;
--@ session b
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM duty WHERE id IN (1, 2) AND present;
UPDATE duty SET present = false WHERE id = 2;
--@ session a
COMMIT;
--@ session b
COMMIT;
SELECT id, present FROM duty WHERE id IN (1, 2);
-- The same through a phantom.
BEGIN ISOLATION LEVEL SERIALIZABLE;
INSERT INTO duty SELECT 501, 9, true WHERE NOT EXISTS (SELECT FROM duty WHERE ward = 9);
--@ session a
BEGIN ISOLATION LEVEL SERIALIZABLE;
INSERT INTO duty SELECT 502, 9, true WHERE NOT EXISTS (SELECT FROM duty WHERE ward = 9);
COMMIT;
--@ session b
COMMIT;
SELECT id FROM duty WHERE ward = 9;
-- The same among so many reads of single keys that they are merged into ranges.
BEGIN ISOLATION LEVEL SERIALIZABLE;
DO $$ BEGIN FOR i IN 1..150 LOOP PERFORM present FROM duty WHERE id = 2 * i + 10; END LOOP; END $$;
UPDATE duty SET present = false WHERE id = 3;
--@ session a
BEGIN ISOLATION LEVEL SERIALIZABLE;
UPDATE duty SET present = (SELECT NOT present FROM duty WHERE id = 3) WHERE id = 40;
COMMIT;
--@ session b
COMMIT;
SELECT id, present FROM duty WHERE id IN (3, 40);
-- The first transaction is prepared, and so can no longer fail.
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM duty WHERE id BETWEEN 5 AND 6 AND present;
UPDATE duty SET present = false WHERE id = 5;
--@ session a
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM duty WHERE id BETWEEN 5 AND 6 AND present;
UPDATE duty SET present = false WHERE id = 6;
--@ session b
PREPARE TRANSACTION 'serializable-first';
--@ session a
--@ start
COMMIT;
--@ session b
COMMIT PREPARED 'serializable-first';
--@ finish a
SELECT id, present FROM duty WHERE id IN (5, 6);
-- A key that was read as absent is a conflict, not a duplicate.
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM duty WHERE id = 600;
--@ session a
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM duty WHERE id = 600;
INSERT INTO duty VALUES (600, 0, true);
COMMIT;
--@ session b
INSERT INTO duty VALUES (600, 1, true);
ROLLBACK;
-- A lone transaction commits, however much it has read.
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM duty WHERE id = ANY (ARRAY(SELECT generate_series(1, 400, 2)));
UPDATE duty SET present = true WHERE ward = 1;
COMMIT;
SELECT count(*) FROM duty WHERE present;

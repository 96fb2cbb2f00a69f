-- session_replication_role = replica turns foreign key checks and actions off.
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE beside (id int PRIMARY KEY REFERENCES parent ON DELETE CASCADE);
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON UPDATE CASCADE);
INSERT INTO parent VALUES (1), (2);
INSERT INTO beside VALUES (1);
INSERT INTO child VALUES (1, 1), (2, 2);
SET session_replication_role = replica;
INSERT INTO beside VALUES (7);
INSERT INTO child VALUES (3, 9);
INSERT INTO child VALUES (3, 9);
COPY beside FROM STDIN;
8
9
\.
DELETE FROM parent WHERE id = 1;
UPDATE parent SET id = 5 WHERE id = 2;
SELECT * FROM beside ORDER BY id;
SELECT * FROM child ORDER BY id;
SET session_replication_role = local;
INSERT INTO beside VALUES (10);
RESET session_replication_role;
INSERT INTO child VALUES (4, 9);
-- A dump with orphans could not be restored.
DELETE FROM beside WHERE id NOT IN (SELECT id FROM parent);
DELETE FROM child WHERE parent NOT IN (SELECT id FROM parent);

-- Unique and primary keys that are checked at the end of the statement or transaction.
CREATE TABLE positions (list int, pos int, name text, UNIQUE (list, pos) DEFERRABLE INITIALLY IMMEDIATE);
INSERT INTO positions VALUES (1, 1, 'a'), (1, 2, 'b'), (1, 3, 'c');
UPDATE positions SET pos = pos + 1 WHERE list = 1;
SELECT * FROM positions ORDER BY pos;
BEGIN;
SET CONSTRAINTS ALL DEFERRED;
UPDATE positions SET pos = 3 WHERE name = 'a';
UPDATE positions SET pos = 2 WHERE name = 'b';
COMMIT;
SELECT * FROM positions ORDER BY pos, name;
BEGIN;
SET CONSTRAINTS positions_list_pos_key DEFERRED;
UPDATE positions SET pos = 4 WHERE name = 'a';
COMMIT;
SELECT * FROM positions ORDER BY pos, name;
SELECT conname, condeferrable, condeferred, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'positions'::regclass ORDER BY 1;
SELECT indisunique, indimmediate FROM pg_index WHERE indrelid = 'positions'::regclass;
INSERT INTO positions VALUES (1, 2, 'again');
INSERT INTO positions VALUES (2, 1, 'x'), (2, 1, 'y');
INSERT INTO positions VALUES (NULL, 1, 'x'), (NULL, 1, 'y');
INSERT INTO positions VALUES (1, 2, 'again') ON CONFLICT DO NOTHING;
INSERT INTO positions VALUES (1, 2, 'again') ON CONFLICT (list, pos) DO NOTHING;
INSERT INTO positions VALUES (1, 2, 'again') ON CONFLICT ON CONSTRAINT positions_list_pos_key DO NOTHING;
BEGIN;
SET CONSTRAINTS positions_list_pos_key DEFERRED;
INSERT INTO positions VALUES (1, 2, 'again');
SELECT count(*) FROM positions WHERE pos = 2;
SET CONSTRAINTS ALL IMMEDIATE;
ROLLBACK;
BEGIN;
SET CONSTRAINTS ALL DEFERRED;
INSERT INTO positions VALUES (1, 2, 'again');
DELETE FROM positions WHERE pos = 2 AND name <> 'again';
COMMIT;
SELECT * FROM positions ORDER BY list, pos, name;
-- As applications order things: a table with a key of its own.
CREATE TABLE items (id int PRIMARY KEY, list int NOT NULL, pos int NOT NULL, UNIQUE (list, pos) DEFERRABLE INITIALLY DEFERRED);
INSERT INTO items SELECT i, i % 3, i FROM generate_series(1, 30) i;
UPDATE items SET pos = pos + 3 WHERE list = 1;
BEGIN;
UPDATE items SET pos = 100 WHERE id = 3;
UPDATE items SET pos = 100 WHERE id = 6;
UPDATE items SET pos = 3 WHERE id = 6;
COMMIT;
BEGIN;
UPDATE items SET pos = 100 WHERE id = 6;
COMMIT;
SELECT id, pos FROM items WHERE list = 0 ORDER BY pos;
DELETE FROM items WHERE id = 3;
UPDATE items SET pos = 100 WHERE id = 6;
INSERT INTO items VALUES (101, 5, 1), (102, 5, 1);
SELECT count(*) FROM items;
CREATE TABLE refs (l int, p int, FOREIGN KEY (l, p) REFERENCES items (list, pos));
-- Two sessions with one key.
BEGIN;
INSERT INTO items VALUES (201, 7, 1);
--@ session b
--@ start
INSERT INTO items VALUES (202, 7, 1);
--@ session a
COMMIT;
--@ finish b
SELECT id FROM items WHERE list = 7;
-- Who has written a key first need not wait; the others wait at their commit alone.
BEGIN;
INSERT INTO items VALUES (211, 8, 1);
--@ session b
BEGIN;
INSERT INTO items VALUES (212, 8, 1);
SELECT id FROM items WHERE list = 8;
--@ session a
COMMIT;
--@ session b
COMMIT;
--@ session a
BEGIN;
INSERT INTO items VALUES (213, 9, 1), (214, 9, 2);
--@ session b
BEGIN;
INSERT INTO items VALUES (215, 9, 1);
--@ start
COMMIT;
--@ session a
ROLLBACK;
--@ finish b
SELECT id, list FROM items WHERE list IN (8, 9) ORDER BY id;
-- To take the key away is waited for, whoever came first.
BEGIN;
DELETE FROM items WHERE id = 215;
--@ session b
BEGIN;
INSERT INTO items VALUES (216, 9, 1);
--@ start
COMMIT;
--@ session a
COMMIT;
--@ finish b
--@ session b
BEGIN;
INSERT INTO items VALUES (217, 9, 1);
--@ session a
BEGIN;
UPDATE items SET pos = 5 WHERE id = 216;
--@ session b
--@ start
COMMIT;
--@ session a
COMMIT;
--@ finish b
SELECT id, pos FROM items WHERE list = 9 ORDER BY id;
--@ session b
BEGIN;
INSERT INTO items VALUES (218, 9, 5);
--@ session a
BEGIN;
UPDATE items SET pos = 6 WHERE id = 216;
--@ session b
--@ start
COMMIT;
--@ session a
ROLLBACK;
--@ finish b
SELECT id, pos FROM items WHERE list = 9 ORDER BY id;
-- A key that is checked at the end of the statement is waited for there.
CREATE TABLE soon (id int PRIMARY KEY, v int UNIQUE DEFERRABLE);
BEGIN;
INSERT INTO soon VALUES (1, 1);
--@ session b
--@ start
INSERT INTO soon VALUES (2, 1);
--@ session a
ROLLBACK;
--@ finish b
SELECT * FROM soon;
-- Foreign keys that are checked late.
CREATE TABLE owners (id int PRIMARY KEY);
CREATE TABLE pets (id int PRIMARY KEY, owner int REFERENCES owners DEFERRABLE INITIALLY DEFERRED);
INSERT INTO owners VALUES (1), (2), (3);
BEGIN;
DELETE FROM owners WHERE id = 1;
--@ session b
BEGIN;
INSERT INTO pets VALUES (1, 1);
--@ start
COMMIT;
--@ session a
COMMIT;
--@ finish b
BEGIN;
DELETE FROM owners WHERE id = 2;
--@ session b
BEGIN;
INSERT INTO pets VALUES (2, 2);
--@ start
COMMIT;
--@ session a
ROLLBACK;
--@ finish b
BEGIN;
INSERT INTO pets VALUES (3, 3);
--@ session b
DELETE FROM owners WHERE id = 3;
--@ session a
COMMIT;
BEGIN;
INSERT INTO owners VALUES (4);
--@ session b
BEGIN;
INSERT INTO pets VALUES (4, 4);
COMMIT;
--@ session a
COMMIT;
SELECT * FROM owners FULL JOIN pets ON owner = owners.id ORDER BY 1, 2;
-- Over rows that are there.
CREATE TABLE filled (id int PRIMARY KEY, v int);
INSERT INTO filled VALUES (1, 1), (2, 2), (3, 1);
ALTER TABLE filled ADD CONSTRAINT once UNIQUE (v) DEFERRABLE;
DELETE FROM filled WHERE id = 3;
ALTER TABLE filled ADD CONSTRAINT once UNIQUE (v) DEFERRABLE;
UPDATE filled SET v = 3 - v;
SELECT * FROM filled ORDER BY id;
INSERT INTO filled VALUES (4, 1);
CREATE TABLE alike (LIKE filled INCLUDING ALL);
SELECT conname, condeferrable FROM pg_constraint WHERE conrelid = 'alike'::regclass ORDER BY 1;
ALTER TABLE filled DROP CONSTRAINT once;
INSERT INTO filled VALUES (4, 1);
-- Primary keys.
CREATE TABLE pk (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, v int);
INSERT INTO pk VALUES (1, 1), (2, 2), (3, 3);
UPDATE pk SET id = id + 1;
BEGIN;
UPDATE pk SET id = 3 WHERE v = 1;
UPDATE pk SET id = 2 WHERE v = 2;
SELECT * FROM pk ORDER BY v;
COMMIT;
SELECT * FROM pk ORDER BY id;
INSERT INTO pk VALUES (2, 9);
INSERT INTO pk VALUES (NULL, 9);
INSERT INTO pk VALUES (2, 9) ON CONFLICT (id) DO NOTHING;
SELECT v FROM pk WHERE id = 3;
DELETE FROM pk WHERE id = 4;
CREATE TABLE points (pk int REFERENCES pk);
ALTER TABLE pk ADD PRIMARY KEY (v);
ALTER TABLE pk ALTER id DROP NOT NULL;
SELECT conname, contype, condeferrable, condeferred, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'pk'::regclass;
SELECT indisprimary, indisunique, indimmediate, indkey FROM pg_index WHERE indrelid = 'pk'::regclass;
SELECT v, count(*) FROM pk GROUP BY id;
ALTER TABLE pk DROP CONSTRAINT pk_pkey;
INSERT INTO pk VALUES (2, 9), (5, 5);
ALTER TABLE pk ADD PRIMARY KEY (id) DEFERRABLE;
DELETE FROM pk WHERE v = 9;
ALTER TABLE pk ADD PRIMARY KEY (id) DEFERRABLE;
UPDATE pk SET id = id + 1;
SELECT * FROM pk ORDER BY id;
INSERT INTO pk VALUES (6, 0);
ALTER TABLE pk DROP CONSTRAINT pk_pkey;
INSERT INTO pk VALUES (NULL, 8);
-- Under NULLS NOT DISTINCT, keys with NULLs are checked too.
--@ session a
CREATE TABLE labelled (id int PRIMARY KEY, release int, label int, code text);
INSERT INTO labelled VALUES (1, 1, NULL, NULL), (2, 1, NULL, NULL), (3, 1, 2, NULL), (4, NULL, NULL, 'x');
ALTER TABLE labelled ADD CONSTRAINT once UNIQUE NULLS NOT DISTINCT (release, label, code) DEFERRABLE INITIALLY DEFERRED;
DELETE FROM labelled WHERE id = 2;
ALTER TABLE labelled ADD CONSTRAINT once UNIQUE NULLS NOT DISTINCT (release, label, code) DEFERRABLE INITIALLY DEFERRED;
INSERT INTO labelled VALUES (5, 1, NULL, 'a'), (6, 1, NULL, NULL);
INSERT INTO labelled VALUES (5, NULL, NULL, 'a'), (6, NULL, NULL, 'x');
INSERT INTO labelled VALUES (5, NULL, NULL, NULL), (6, NULL, NULL, NULL);
BEGIN;
UPDATE labelled SET label = NULL WHERE id = 3;
UPDATE labelled SET label = 2 WHERE id = 1;
COMMIT;
BEGIN;
INSERT INTO labelled VALUES (7, 9, NULL, NULL);
--@ session b
--@ start
INSERT INTO labelled VALUES (8, 9, NULL, NULL);
--@ session a
COMMIT;
--@ finish b
SELECT * FROM labelled ORDER BY id;

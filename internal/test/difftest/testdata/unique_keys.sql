-- Unique keys of all forms, those among them that say nothing of a row's place.
CREATE TABLE u (id int PRIMARY KEY, email text UNIQUE, a int, b int, CONSTRAINT pair UNIQUE (a, b));
INSERT INTO u VALUES (1, 'one', 1, 1), (2, 'two', 1, 2), (3, NULL, NULL, 1), (4, NULL, NULL, 1);
INSERT INTO u VALUES (5, 'one', 5, 5);
INSERT INTO u VALUES (5, 'five', 1, 2);
INSERT INTO u VALUES (1, 'six', 6, 6);
INSERT INTO u VALUES (5, 'x', 5, 5), (6, 'x', 6, 6);
SELECT * FROM u ORDER BY id;
UPDATE u SET email = 'two' WHERE id = 1;
UPDATE u SET email = 'uno' WHERE id = 1;
INSERT INTO u VALUES (5, 'one', 5, 5);
UPDATE u SET email = 'dos', a = 9 WHERE email = 'two';
UPDATE u SET email = NULL WHERE id = 5;
INSERT INTO u VALUES (7, 'one', 7, 7), (8, 'two', 8, 8);
UPDATE u SET email = 'same';
UPDATE u SET id = id + 100;
SELECT * FROM u ORDER BY id;
SELECT * FROM u WHERE email = 'uno';
DELETE FROM u WHERE email = 'uno';
INSERT INTO u VALUES (9, 'uno', 1, 1);
INSERT INTO u VALUES (10, 'uno', 10, 10) ON CONFLICT DO NOTHING;
INSERT INTO u VALUES (11, 'eleven', 1, 1) ON CONFLICT DO NOTHING;
INSERT INTO u VALUES (9, 'twelve', 12, 12) ON CONFLICT DO NOTHING;
INSERT INTO u VALUES (13, 'uno', 13, 13) ON CONFLICT (email) DO NOTHING;
INSERT INTO u VALUES (13, 'uno', 13, 13) ON CONFLICT (id) DO NOTHING;
INSERT INTO u VALUES (13, 'uno', 13, 13) ON CONFLICT (email) DO UPDATE SET a = excluded.a RETURNING *;
INSERT INTO u VALUES (14, 'uno', 14, 14) ON CONFLICT (email) DO UPDATE SET email = excluded.email || '!', id = excluded.id RETURNING *;
INSERT INTO u VALUES (15, 'uno', 15, 15) ON CONFLICT (email) DO UPDATE SET a = 99 RETURNING *;
INSERT INTO u VALUES (16, 'uno!', 16, 16), (17, 'new', 17, 17), (18, 'uno', 18, 18) ON CONFLICT (email) DO UPDATE SET b = excluded.b RETURNING *;
INSERT INTO u VALUES (19, 'twice', 19, 19), (20, 'twice', 20, 20) ON CONFLICT (email) DO NOTHING;
INSERT INTO u VALUES (21, 'again', 21, 21), (22, 'again', 22, 22) ON CONFLICT (email) DO UPDATE SET b = 0;
INSERT INTO u VALUES (23, 'pairs', 17, 17) ON CONFLICT ON CONSTRAINT pair DO UPDATE SET email = excluded.email RETURNING *;
INSERT INTO u VALUES (24, 'pairs', 18, 18) ON CONFLICT ON CONSTRAINT pair DO UPDATE SET email = excluded.email;
SELECT * FROM u ORDER BY id;
BEGIN;
INSERT INTO u VALUES (30, 'thirty', 30, 30);
SAVEPOINT s;
DELETE FROM u WHERE id = 30;
INSERT INTO u VALUES (31, 'thirty', 31, 31);
ROLLBACK TO s;
INSERT INTO u VALUES (32, 'free', 32, 32);
COMMIT;
INSERT INTO u VALUES (33, 'thirty', 33, 33);
INSERT INTO u VALUES (33, 'free', 33, 33);
COPY u FROM STDIN;
40	copied	40	40
41	\N	41	41
\.
COPY u FROM STDIN;
42	fresh	42	42
43	copied	43	43
\.
SELECT count(*) FROM u WHERE id >= 40;
INSERT INTO u SELECT i, 'bulk' || i, i, i FROM generate_series(1000, 1600) i;
INSERT INTO u SELECT i, 'bulk' || (i - 500), i, i FROM generate_series(2000, 2500) i;
UPDATE u SET email = email || 'x' WHERE id BETWEEN 1000 AND 1600;
INSERT INTO u VALUES (3000, 'bulk1000', 3000, 3000);
INSERT INTO u VALUES (3001, 'bulk1000x', 3001, 3001);
DELETE FROM u WHERE id >= 1000;
INSERT INTO u SELECT i, 'bulk' || i || 'x', i, i FROM generate_series(1000, 1100) i;
TRUNCATE u;
INSERT INTO u VALUES (1, 'one', 1, 1);
ALTER TABLE u DROP CONSTRAINT u_email_key;
INSERT INTO u VALUES (2, 'one', 2, 2);
ALTER TABLE u ADD UNIQUE (email);
CREATE UNIQUE INDEX u_email ON u (email);
UPDATE u SET email = 'two' WHERE id = 2;
ALTER TABLE u ADD UNIQUE (email);
INSERT INTO u VALUES (3, 'two', 3, 3);
ALTER TABLE u ADD COLUMN tag text UNIQUE;
UPDATE u SET tag = 't' WHERE id = 1;
UPDATE u SET tag = 't' WHERE id = 2;
ALTER TABLE u RENAME COLUMN tag TO label;
UPDATE u SET label = 't' WHERE id = 2;
ALTER TABLE u DROP COLUMN label;
SELECT conname, contype, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'u'::regclass ORDER BY 1;
SELECT indexname, indexdef FROM pg_indexes WHERE tablename = 'u' AND schemaname = current_schema ORDER BY 1;
DROP TABLE u;
SELECT count(*) FROM pg_class WHERE relname LIKE 'key\_%';

-- Expressions, conditions, NULLS NOT DISTINCT.
CREATE TABLE e (id int PRIMARY KEY, name text, kind text, n int);
CREATE UNIQUE INDEX e_lower ON e (lower(name));
CREATE UNIQUE INDEX e_active ON e (n) WHERE kind = 'active';
INSERT INTO e VALUES (1, 'Ada', 'active', 1), (2, 'Bob', 'active', 2), (3, 'Cy', 'idle', 1);
INSERT INTO e VALUES (4, 'ADA', 'idle', 1);
INSERT INTO e VALUES (4, 'Dan', 'active', 1);
INSERT INTO e VALUES (4, 'Dan', 'idle', 1);
UPDATE e SET kind = 'active' WHERE id = 3;
UPDATE e SET kind = 'idle' WHERE id = 1;
UPDATE e SET kind = 'active' WHERE id = 3;
UPDATE e SET name = 'aDA' WHERE id = 1;
UPDATE e SET name = 'bOB' WHERE id = 1;
INSERT INTO e VALUES (5, 'ada', 'x', 1) ON CONFLICT DO NOTHING;
INSERT INTO e VALUES (5, 'Eve', 'active', 1) ON CONFLICT (n) WHERE kind = 'active' DO UPDATE SET name = excluded.name RETURNING *;
INSERT INTO e VALUES (5, 'Fay', 'idle', 1) ON CONFLICT (n) WHERE kind = 'active' DO UPDATE SET name = excluded.name RETURNING *;
DELETE FROM e WHERE id = 3;
INSERT INTO e VALUES (6, 'Gus', 'active', 1);
SELECT * FROM e ORDER BY id;
DROP INDEX e_active;
INSERT INTO e VALUES (7, 'Hal', 'active', 1);
CREATE UNIQUE INDEX e_active ON e (n) WHERE kind = 'active';
CREATE UNIQUE INDEX e_upper ON e (upper(name), n);
INSERT INTO e VALUES (8, 'HAL', 'q', 8);
DROP TABLE e;
CREATE TABLE nn (id int PRIMARY KEY, a int NOT NULL, b int, UNIQUE NULLS NOT DISTINCT (a));
INSERT INTO nn VALUES (1, 1, 1);
INSERT INTO nn VALUES (2, 1, 1);
DROP TABLE nn;
CREATE TABLE nn (id int PRIMARY KEY, a int, b int, UNIQUE NULLS NOT DISTINCT (a, b, id));
INSERT INTO nn VALUES (1, NULL, 1), (2, NULL, 1);
DROP TABLE nn;

-- Tables without a primary key, and one that comes later.
CREATE TABLE h (a int UNIQUE, b text);
INSERT INTO h VALUES (1, 'x'), (2, 'y'), (NULL, 'z'), (NULL, 'z');
INSERT INTO h VALUES (1, 'again');
INSERT INTO h VALUES (2, 'new') ON CONFLICT (a) DO UPDATE SET b = excluded.b;
UPDATE h SET a = 1 WHERE a = 2;
DELETE FROM h WHERE a IS NULL;
SELECT * FROM h ORDER BY a;
ALTER TABLE h ADD COLUMN id int;
UPDATE h SET id = a * 10;
ALTER TABLE h ADD PRIMARY KEY (id);
INSERT INTO h VALUES (2, 'dup', 50);
INSERT INTO h VALUES (3, 'dup', 20);
INSERT INTO h VALUES (3, 'three', 30);
UPDATE h SET a = 4 WHERE id = 30;
INSERT INTO h VALUES (3, 'three', 31);
SELECT * FROM h ORDER BY a;

-- Foreign keys to such a key.
CREATE TABLE f (id int PRIMARY KEY, h int REFERENCES h (a) ON UPDATE CASCADE);
INSERT INTO f VALUES (1, 4), (2, 1);
INSERT INTO f VALUES (3, 9);
UPDATE h SET a = 44 WHERE a = 4;
DELETE FROM h WHERE a = 44;
SELECT * FROM f ORDER BY id;
ALTER TABLE h DROP CONSTRAINT h_a_key;
DROP TABLE f, h;

-- Two sessions and one value.
CREATE TABLE r (id int PRIMARY KEY, v text UNIQUE);
INSERT INTO r VALUES (1, 'a');
BEGIN;
INSERT INTO r VALUES (2, 'b');
--@ session b
--@ start
INSERT INTO r VALUES (3, 'b');
--@ session a
COMMIT;
--@ finish b
--@ session a
BEGIN;
DELETE FROM r WHERE v = 'a';
--@ session b
--@ start
INSERT INTO r VALUES (4, 'a');
--@ session a
COMMIT;
--@ finish b
--@ session a
BEGIN;
INSERT INTO r VALUES (5, 'c');
--@ session b
--@ start
INSERT INTO r VALUES (6, 'c');
--@ session a
ROLLBACK;
--@ finish b
--@ session a
BEGIN;
INSERT INTO r VALUES (7, 'd');
--@ session b
--@ start
INSERT INTO r VALUES (8, 'd') ON CONFLICT (v) DO UPDATE SET v = 'e';
--@ session a
COMMIT;
--@ finish b
SELECT * FROM r ORDER BY id;
DROP TABLE r;

-- Exclusion constraints. The rows of one room are on different shards.
CREATE EXTENSION btree_gist;
CREATE TABLE stay (id int PRIMARY KEY, room int, days int4range, cancelled bool DEFAULT false, note text,
  EXCLUDE USING gist (room WITH =, days WITH &&) WHERE (NOT cancelled));
INSERT INTO stay VALUES (1, 1, '[1,5)'), (2, 1, '[5,9)'), (3, 2, '[1,9)');
INSERT INTO stay VALUES (4, 1, '[4,6)');
INSERT INTO stay VALUES (4, 3, '[4,6)'), (5, 3, '[5,7)');
INSERT INTO stay VALUES (4, 1, '[4,6)', true), (5, NULL, '[1,9)'), (6, NULL, '[1,9)'), (7, 1, NULL), (8, 1, 'empty'), (9, 1, 'empty');
UPDATE stay SET cancelled = false WHERE id = 4;
UPDATE stay SET days = '[0,5)' WHERE id = 1;
UPDATE stay SET days = '[0,6)' WHERE id = 1;
UPDATE stay SET room = 2 WHERE id = 1;
UPDATE stay SET id = id + 100, note = 'moved' WHERE id = 1;
UPDATE stay SET note = 'all';
MERGE INTO stay USING (VALUES (10, 2)) AS s(id, room) ON stay.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (s.id, s.room, '[3,4)');
INSERT INTO stay VALUES (2, 1, '[50,60)') ON CONFLICT (id) DO UPDATE SET days = '[2,3)';
SELECT * FROM stay ORDER BY id;
-- Many rows at once.
INSERT INTO stay SELECT 1000 + i, 10 + i % 3, int4range(i, i + 3) FROM generate_series(1, 90) i;
INSERT INTO stay SELECT 2000 + i, 10 + i % 3, int4range(i + 89, i + 90) FROM generate_series(1, 90) i;
INSERT INTO stay SELECT 2000 + i, 20, int4range(i * 2, i * 2 + 1 + 2 * (i = 50)::int) FROM generate_series(1, 90) i;
COPY stay (id, room, days) FROM STDIN;
3001	30	[1,5)
3002	30	[4,9)
\.
COPY stay (id, room, days) FROM STDIN;
3001	30	[1,5)
3002	30	[5,9)
\.
SELECT count(*) FROM stay;
-- ON CONFLICT.
INSERT INTO stay VALUES (11, 1, '[2,3)'), (12, 1, '[20,30)'), (13, 1, '[25,35)'), (2, 7, '[1,2)'), (14, 1, '[30,31)') ON CONFLICT DO NOTHING RETURNING id;
INSERT INTO stay VALUES (15, 1, '[2,3)'), (16, 1, '[2,3)') ON CONFLICT ON CONSTRAINT stay_room_days_excl DO NOTHING;
INSERT INTO stay VALUES (2, 8, '[2,3)') ON CONFLICT ON CONSTRAINT stay_room_days_excl DO NOTHING;
INSERT INTO stay VALUES (15, 1, '[2,3)') ON CONFLICT (id) DO NOTHING;
INSERT INTO stay VALUES (15, 1, '[2,3)') ON CONFLICT ON CONSTRAINT stay_room_days_excl DO UPDATE SET note = '';
INSERT INTO stay VALUES (15, 1, '[2,3)') ON CONFLICT (room, days) DO NOTHING;
-- The second writer waits for the first.
BEGIN;
INSERT INTO stay VALUES (21, 5, '[1,5)');
--@ session b
INSERT INTO stay VALUES (22, 6, '[1,5)');
--@ start
INSERT INTO stay VALUES (23, 5, '[4,8)');
--@ session a
COMMIT;
--@ finish b
BEGIN;
INSERT INTO stay VALUES (24, 5, '[10,15)');
--@ session b
--@ start
INSERT INTO stay VALUES (25, 5, '[14,18)');
--@ session a
ROLLBACK;
--@ finish b
BEGIN;
DELETE FROM stay WHERE id = 25;
--@ session b
--@ start
INSERT INTO stay VALUES (26, 5, '[14,18)');
--@ session a
COMMIT;
--@ finish b
BEGIN;
INSERT INTO stay VALUES (27, 5, '[20,25)');
--@ session b
--@ start
INSERT INTO stay VALUES (28, 5, '[24,28)') ON CONFLICT DO NOTHING;
--@ session a
COMMIT;
--@ finish b
-- A snapshot hides no conflict, and makes none.
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT id FROM stay WHERE room = 5 ORDER BY id;
--@ session b
INSERT INTO stay VALUES (29, 5, '[30,35)');
--@ session a
INSERT INTO stay VALUES (30, 5, '[40,45)');
INSERT INTO stay VALUES (31, 5, '[34,36)');
ROLLBACK;
-- The catalog.
SELECT conname, contype, conkey, conexclop::regoper[]::text ~ '&&', condeferrable, pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'stay'::regclass AND contype = 'x';
SELECT indexrelid::regclass, indisunique, indisexclusion, indimmediate FROM pg_index WHERE indrelid = 'stay'::regclass ORDER BY 1;
SELECT constraint_type FROM information_schema.table_constraints WHERE table_name = 'stay' AND constraint_type <> 'CHECK';
DROP INDEX stay_room_days_excl;
ALTER TABLE stay RENAME CONSTRAINT stay_room_days_excl TO one_guest;
ALTER TABLE stay RENAME COLUMN cancelled TO void;
ALTER TABLE stay ALTER COLUMN room TYPE bigint USING room % 2;
ALTER TABLE stay ALTER COLUMN room TYPE bigint;
INSERT INTO stay VALUES (40, 1, '[2,3)');
CREATE TABLE stay2 (LIKE stay INCLUDING ALL);
INSERT INTO stay2 VALUES (1, 1, '[1,5)'), (2, 1, '[2,3)');
ALTER TABLE stay2 DROP COLUMN days;
SELECT conname FROM pg_constraint WHERE conrelid = 'stay2'::regclass;
ALTER TABLE stay DROP CONSTRAINT one_guest;
INSERT INTO stay VALUES (40, 1, '[2,3)');
ALTER TABLE stay ADD CONSTRAINT one_guest EXCLUDE USING gist (room WITH =, days WITH &&) WHERE (NOT void);
DELETE FROM stay WHERE id = 40;
ALTER TABLE stay ADD CONSTRAINT one_guest EXCLUDE USING gist (room WITH =, days WITH &&) WHERE (NOT void) DEFERRABLE INITIALLY DEFERRED;
-- Deferred.
BEGIN;
INSERT INTO stay VALUES (40, 1, '[2,3)');
UPDATE stay SET days = '[100,101)' WHERE id = 40;
COMMIT;
BEGIN;
INSERT INTO stay VALUES (41, 1, '[2,3)');
COMMIT;
BEGIN;
INSERT INTO stay VALUES (41, 1, '[2,3)');
SET CONSTRAINTS one_guest IMMEDIATE;
ROLLBACK;
INSERT INTO stay VALUES (41, 1, '[2,3)') ON CONFLICT DO NOTHING;
-- Expressions, other operators and methods, and tables without a primary key.
CREATE TABLE shift (who text, first timestamptz, last timestamptz, EXCLUDE USING gist (lower(who) WITH =, tstzrange(first, last, '[]') WITH &&) INCLUDE (who));
INSERT INTO shift VALUES ('Ann', '2024-01-01', '2024-01-02'), ('Bob', '2024-01-01', NULL);
INSERT INTO shift VALUES ('ANN', '2024-01-02', '2024-01-03');
INSERT INTO shift VALUES ('ann', '2024-01-03', '2024-01-04'), ('bob', '2030-01-01', NULL) ON CONFLICT DO NOTHING RETURNING who;
CREATE TABLE cage (cage int, animal varchar(10), EXCLUDE USING gist (cage WITH =, animal WITH <>));
INSERT INTO cage VALUES (1, 'zebra'), (1, 'zebra'), (2, 'lion');
INSERT INTO cage VALUES (1, 'lion');
INSERT INTO cage SELECT 3, CASE WHEN i = 30 THEN 'lion' ELSE 'zebra' END FROM generate_series(1, 40) i;
CREATE TABLE plot (area circle, EXCLUDE USING gist (area WITH &&));
INSERT INTO plot VALUES ('<(0,0),2>'), ('<(5,0),2>');
INSERT INTO plot VALUES ('<(2,1),1>');
CREATE TABLE gap (r int4range, EXCLUDE USING spgist (r WITH -|-));
INSERT INTO gap VALUES ('[1,5)'), ('[2,6)');
INSERT INTO gap VALUES ('[6,7)');
CREATE TABLE once (n numeric, t text, EXCLUDE (n WITH =), EXCLUDE USING hash (t WITH =));
INSERT INTO once VALUES (1.0, 'a');
INSERT INTO once VALUES (1.00, 'b');
INSERT INTO once VALUES (2, 'a');
SELECT pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid IN ('once'::regclass, 'plot'::regclass, 'gap'::regclass) ORDER BY conname;
CREATE TABLE bad (r int4range, EXCLUDE USING gist (r WITH @>));
CREATE TABLE bad (r int4range, EXCLUDE (r WITH &&));
CREATE TABLE bad (r int[], EXCLUDE USING gin (r WITH &&));
CREATE TABLE bad (n int, EXCLUDE USING gist (n WITH &&));
CREATE TABLE bad (n int, EXCLUDE (m WITH =));
CREATE TABLE bad (n int, EXCLUDE (n WITH =)) PARTITION BY LIST (n);
-- A partition has its own.
CREATE TABLE booking (zone int, days int4range) PARTITION BY LIST (zone);
CREATE TABLE booking1 PARTITION OF booking (EXCLUDE USING gist (days WITH &&)) FOR VALUES IN (1);
INSERT INTO booking VALUES (1, '[1,5)');
INSERT INTO booking VALUES (1, '[4,6)');
INSERT INTO booking VALUES (1, '[4,6)'), (1, '[5,7)'), (1, '[6,8)') ON CONFLICT DO NOTHING RETURNING days;
UPDATE booking SET days = '[1,9)' WHERE days @> 1;
-- Rows that a role cannot see conflict too.
CREATE ROLE excluded_clerk;
GRANT INSERT ON cage TO excluded_clerk;
SET ROLE excluded_clerk;
INSERT INTO cage VALUES (1, 'lion');
INSERT INTO cage VALUES (1, 'zebra');
RESET ROLE;
DROP TABLE cage;
DROP ROLE excluded_clerk;
-- Another collation brings other rows under the predicate.
CREATE TABLE booked (k text COLLATE "C", x int, EXCLUDE (x WITH =) WHERE (k < 'Z'));
INSERT INTO booked VALUES ('b', 1), ('c', 1);
ALTER TABLE booked ALTER k TYPE text COLLATE "en-x-icu";
CREATE TABLE divided (a int) PARTITION BY LIST (a);
CREATE TABLE divided_rest PARTITION OF divided DEFAULT;
ALTER TABLE divided ADD EXCLUDE (a WITH =);
ALTER TABLE ONLY divided ADD EXCLUDE (a WITH =);
ALTER TABLE divided_rest ADD EXCLUDE (a WITH =);

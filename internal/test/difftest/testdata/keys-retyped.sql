-- Keys that get another type: those that place rows, and those of foreign keys.
CREATE TABLE shop (id serial PRIMARY KEY, name text UNIQUE, up int REFERENCES shop);
CREATE TABLE sale (shop int REFERENCES shop ON DELETE CASCADE ON UPDATE CASCADE, n int, PRIMARY KEY (shop, n));
INSERT INTO shop (name, up) SELECT 's' || i, nullif(i / 10, 0) FROM generate_series(1, 60) i;
INSERT INTO sale SELECT i % 60 + 1, i FROM generate_series(1, 120) i;

-- The key that runs out of numbers.
ALTER TABLE shop ALTER id TYPE bigint;
SELECT count(*) FROM shop JOIN sale ON sale.shop = shop.id;
INSERT INTO shop VALUES (5000000000, 'far');
UPDATE shop SET id = 5000000001 WHERE id = 50;
ALTER TABLE sale ALTER shop TYPE bigint;
UPDATE shop SET id = 5000000001 WHERE id = 50;
SELECT * FROM sale WHERE shop = 5000000001;
INSERT INTO sale VALUES (99, 1);
INSERT INTO shop VALUES (7, 'again');
ALTER TABLE shop ALTER id TYPE int;
DELETE FROM shop WHERE id > 100;
SELECT count(*) FROM sale;

-- Both sides must still compare, and their values still match.
ALTER TABLE shop ALTER id TYPE text;
ALTER TABLE sale ALTER shop TYPE text;
ALTER TABLE sale ALTER shop TYPE int USING shop + 1000;
ALTER TABLE shop ALTER id TYPE bigint USING id + 1000;
ALTER TABLE sale ALTER shop TYPE int USING 1, ALTER n TYPE int USING 1;
ALTER TABLE shop ALTER id TYPE numeric;
SELECT name FROM shop WHERE id = 7;
SELECT count(*) FROM shop JOIN sale ON sale.shop = shop.id;
INSERT INTO sale VALUES (99, 1);
INSERT INTO shop VALUES (99, 's7');

-- A table that points to itself changes both columns at once; USING reads the row as it was.
ALTER TABLE sale DROP CONSTRAINT sale_shop_fkey;
ALTER TABLE shop ALTER id DROP DEFAULT, ALTER id TYPE uuid USING md5(id::text)::uuid,
  ALTER up TYPE uuid USING md5(up::text)::uuid, ALTER name TYPE text USING name || '/' || (id + 1);
ALTER TABLE sale ALTER shop TYPE uuid USING md5(shop::text)::uuid, ADD FOREIGN KEY (shop) REFERENCES shop;
SELECT name FROM shop WHERE id = md5('7')::uuid;
SELECT id FROM shop WHERE name = 's7/8';
SELECT count(*) FROM shop JOIN sale ON sale.shop = shop.id;
SELECT count(*) FROM shop a JOIN shop b ON a.up = b.id;
DELETE FROM shop WHERE id = md5('1')::uuid;

-- As Prisma writes it, and with values that are drawn.
CREATE TABLE "User" (id serial PRIMARY KEY, mail text UNIQUE, tag int UNIQUE);
INSERT INTO "User" (mail) SELECT 'm' || i FROM generate_series(1, 50) i;
ALTER TABLE "User" DROP CONSTRAINT "User_pkey", ALTER COLUMN id DROP DEFAULT, ALTER COLUMN id SET DATA TYPE text,
  ADD CONSTRAINT "User_pkey" PRIMARY KEY (id);
SELECT mail FROM "User" WHERE id = '7';
BEGIN;
ALTER TABLE "User" ALTER id TYPE uuid USING gen_random_uuid(), ALTER tag TYPE uuid USING gen_random_uuid();
SELECT count(DISTINCT id), count(DISTINCT tag) FROM "User";
SELECT mail FROM "User" WHERE tag = (SELECT tag FROM "User" WHERE mail = 'm9');
ROLLBACK;
ALTER TABLE "User" ALTER id TYPE varchar(1);
ALTER TABLE "User" ALTER id TYPE text USING nullif(id, '7');
ALTER TABLE "User" ALTER id TYPE json USING to_json(id);
UPDATE "User" SET id = id || '   ';
ALTER TABLE "User" ADD CHECK (id <> '7') NOT VALID, ADD CONSTRAINT short CHECK (length(id) > 2);
ALTER TABLE "User" ALTER id TYPE varchar(2);
ALTER TABLE "User" DROP CONSTRAINT short;
ALTER TABLE "User" ALTER id TYPE varchar(2);
SELECT mail FROM "User" WHERE id = '17';

-- Generated columns and collations.
CREATE TABLE sized (id int PRIMARY KEY, w int, twice int GENERATED ALWAYS AS (w * 2) STORED, t text);
INSERT INTO sized (id, w) VALUES (1, 1), (2, 2);
ALTER TABLE sized ALTER twice TYPE numeric(8, 1);
ALTER TABLE sized ALTER twice TYPE date USING NULL;
ALTER TABLE sized ALTER twice TYPE uuid;
INSERT INTO sized (id, w) VALUES (3, 3);
ALTER TABLE sized ALTER id TYPE text;
ALTER TABLE sized ALTER w DROP EXPRESSION;
ALTER TABLE sized ALTER w DROP EXPRESSION IF EXISTS;
ALTER TABLE sized ALTER twice DROP EXPRESSION;
UPDATE sized SET w = 9;
INSERT INTO sized (id, w, twice) VALUES ('4', 4, 0), ('5', 5, DEFAULT);
SELECT * FROM sized;
ALTER TABLE sized ALTER t TYPE varchar(9) COLLATE "C";
SELECT collation_name FROM information_schema.columns WHERE table_schema = current_schema AND table_name = 'sized' AND column_name = 't';
ALTER TABLE sized ALTER t TYPE text;
SELECT collation_name FROM information_schema.columns WHERE table_schema = current_schema AND table_name = 'sized' AND column_name = 't';
ALTER TABLE sized ALTER w TYPE bigint COLLATE "C";

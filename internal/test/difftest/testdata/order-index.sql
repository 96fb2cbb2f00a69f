-- Rows in the order of an index: forward, backward, behind fixed columns, with NULLs, few or all.
CREATE TABLE item (id int PRIMARY KEY, kind int, price numeric(8,2), name text, code char(3), at timestamptz, ratio float8);
INSERT INTO item SELECT i, i % 7, CASE WHEN i % 10 = 0 THEN NULL ELSE i * 37 % 1000 / 8.0 END, 'n' || i * 7919 % 1009,
  chr(97 + i % 26) || CASE WHEN i % 3 = 0 THEN '' ELSE 'b' END, '2024-01-01Z'::timestamptz + i * 37 % 1000 * interval '1 hour',
  CASE WHEN i = 5 THEN 'NaN' WHEN i = 6 THEN '-Infinity' ELSE i * 53 % 1000 / 16.0 END FROM generate_series(1, 1000) i;
CREATE INDEX item_price ON item (price);
CREATE INDEX item_name ON item (name DESC);
CREATE INDEX item_kind ON item (kind, at DESC NULLS LAST, id);
CREATE INDEX item_code ON item (code, id);
CREATE INDEX item_ratio ON item (ratio);
CREATE INDEX item_some ON item (at) WHERE kind = 3;
CREATE INDEX item_lower ON item (upper(name), id);
ANALYZE item;
SELECT id, name FROM item ORDER BY id LIMIT 3;
SELECT id, name FROM item ORDER BY id DESC LIMIT 3;
SELECT id, name FROM item ORDER BY id DESC NULLS LAST LIMIT 3;
SELECT id FROM item ORDER BY id DESC, name LIMIT 3 OFFSET 40;
SELECT id, name FROM item WHERE id > 500 ORDER BY id LIMIT 2;
SELECT id, name FROM item WHERE id < 500 ORDER BY id DESC LIMIT 2;
SELECT id FROM item WHERE id >= 100 AND id < 400 ORDER BY id DESC;
SELECT id FROM item WHERE id IN (5, 900, 17, 17, 2000, 333) ORDER BY id DESC LIMIT 3;
SELECT id FROM item WHERE id IN (5, 900, 17, 17, 2000, 333) ORDER BY id LIMIT 3;
SELECT price FROM item ORDER BY price LIMIT 5;
SELECT price FROM item ORDER BY price DESC LIMIT 5;
SELECT price FROM item ORDER BY price NULLS FIRST LIMIT 5;
SELECT price FROM item ORDER BY price DESC NULLS LAST LIMIT 5;
SELECT price FROM item WHERE price > 100 ORDER BY price DESC LIMIT 5;
SELECT price FROM item WHERE price IS NULL ORDER BY price LIMIT 2;
SELECT price FROM item ORDER BY price DESC LIMIT 5 OFFSET 98;
SELECT name FROM item ORDER BY name LIMIT 4;
SELECT name FROM item ORDER BY name DESC LIMIT 4;
SELECT name FROM item WHERE name >= 'n5' ORDER BY name LIMIT 4;
SELECT name FROM item WHERE name < 'n5' ORDER BY name DESC LIMIT 4;
SELECT id, at FROM item WHERE kind = 3 ORDER BY at DESC NULLS LAST, id LIMIT 4;
SELECT id, at FROM item WHERE kind = 3 ORDER BY at NULLS FIRST, id DESC LIMIT 4;
SELECT id, at FROM item WHERE kind = 3 ORDER BY at, id LIMIT 4;
SELECT id, at FROM item WHERE kind = 3 ORDER BY kind, at DESC NULLS LAST, kind DESC, id LIMIT 4;
SELECT kind, id FROM item WHERE kind IN (6, 2) ORDER BY kind, at DESC NULLS LAST, id LIMIT 3;
SELECT kind, id FROM item WHERE kind IN (6, 2) ORDER BY kind DESC, at NULLS FIRST, id DESC LIMIT 3;
SELECT kind, id FROM item WHERE kind IN (6, 2) ORDER BY at DESC NULLS LAST, id LIMIT 3;
SELECT code, id FROM item ORDER BY code, id LIMIT 5;
SELECT code, id FROM item ORDER BY code DESC, id DESC LIMIT 5;
SELECT code, id FROM item ORDER BY code DESC, id LIMIT 5;
SELECT ratio FROM item ORDER BY ratio LIMIT 3;
SELECT ratio FROM item ORDER BY ratio DESC LIMIT 3;
SELECT id, at FROM item WHERE kind = 3 ORDER BY at, id LIMIT 2;
SELECT upper(name), id FROM item ORDER BY upper(name) DESC, id DESC LIMIT 3;
SELECT id FROM item WHERE name LIKE '%77%' ORDER BY id DESC LIMIT 3;
--@ params 2
SELECT id FROM item ORDER BY id DESC LIMIT $1;
--@ params \N
SELECT id FROM item WHERE id < 5 ORDER BY id DESC LIMIT $1;
SELECT id, (SELECT i.id FROM item i WHERE i.id < o.id ORDER BY i.id DESC LIMIT 1) AS before FROM item o WHERE o.id IN (1, 2, 700) ORDER BY id;
SELECT id * 2 AS twice FROM (SELECT id FROM item ORDER BY id DESC LIMIT 5) s ORDER BY id LIMIT 2;
SELECT string_agg(id::text, ',') FROM (SELECT id FROM item WHERE id < 12 ORDER BY id DESC) s;
SELECT id, row_number() OVER (ORDER BY id DESC) FROM item ORDER BY id LIMIT 2;
SELECT DISTINCT ON (kind) kind, id FROM item ORDER BY kind, id DESC;
-- The transaction's own changes.
BEGIN;
DELETE FROM item WHERE id IN (2, 999);
UPDATE item SET price = -1 WHERE id = 10;
UPDATE item SET id = 1001 WHERE id = 1;
INSERT INTO item (id, price) VALUES (0, 2000), (1002, NULL);
SELECT id FROM item ORDER BY id LIMIT 3;
SELECT id FROM item ORDER BY id DESC LIMIT 5;
SELECT id, price FROM item ORDER BY price LIMIT 1;
SELECT id, price FROM item ORDER BY price DESC NULLS LAST LIMIT 1;
SELECT id FROM item ORDER BY id DESC LIMIT 2 FOR UPDATE;
DECLARE c SCROLL CURSOR FOR SELECT id FROM item ORDER BY id DESC;
FETCH 2 FROM c;
FETCH BACKWARD 1 FROM c;
FETCH LAST FROM c;
ROLLBACK;
UPDATE item SET name = 'first' WHERE id = (SELECT id FROM item ORDER BY id LIMIT 1) RETURNING id;
--@ unordered
DELETE FROM item WHERE id IN (SELECT id FROM item ORDER BY id DESC LIMIT 3) RETURNING id;
SELECT id FROM item ORDER BY id DESC LIMIT 2;

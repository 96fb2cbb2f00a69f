-- With helios.order_by_primary_key, rows that were inserted in key order come back as from a heap.
-- The ORDER BY in each comment has the rows compared in order.
SET helios.order_by_primary_key = on;
CREATE TABLE author (id serial PRIMARY KEY, name text, born int);
CREATE TABLE book (id serial PRIMARY KEY, author int REFERENCES author, title text);
CREATE TABLE log (line text);
INSERT INTO author (name, born) SELECT md5(i::text), 1900 + i / 6 FROM generate_series(1, 12) i;
INSERT INTO book (author, title) SELECT 1 + i / 3, 'b' || i FROM generate_series(1, 24) i;
INSERT INTO log SELECT 'l' || i FROM generate_series(1, 10) i;
SELECT name FROM author /* ORDER BY */;
SELECT line FROM log /* ORDER BY */;
SELECT name FROM author WHERE born > 1900 LIMIT 3 OFFSET 1 /* ORDER BY */;
SELECT id FROM author ORDER BY born;
SELECT id FROM author ORDER BY born FETCH FIRST 1 ROW WITH TIES;
SELECT title, name FROM book JOIN author ON author.id = book.author /* ORDER BY */;
SELECT array_agg(id), string_agg(left(name, 1), '') FROM author;
SELECT born, json_agg(id) FROM author GROUP BY born ORDER BY born;
SELECT id, ARRAY(SELECT title FROM book WHERE author = a.id) FROM author a WHERE EXISTS (SELECT FROM book WHERE author = a.id) /* ORDER BY */;
SELECT id, row_number() OVER () FROM author /* ORDER BY */;
SELECT * FROM (SELECT title FROM book) b /* ORDER BY */;
WITH chosen AS (SELECT id FROM author) SELECT id FROM chosen UNION ALL SELECT id FROM book WHERE id < 5 /* ORDER BY */;
SELECT DISTINCT ON (born) id FROM author ORDER BY born;
SELECT id FROM author LIMIT 2 FOR UPDATE /* ORDER BY */;
SELECT id, generate_series(1, 2) FROM author LIMIT 5 /* ORDER BY */;
WITH RECURSIVE up AS (SELECT id FROM author WHERE id = 1 UNION SELECT a.id FROM author a JOIN up ON a.id = up.id + 1) SELECT count(*) FROM up;
UPDATE author SET born = born + 1 WHERE born = 1901 RETURNING name, id /* ORDER BY */;
DELETE FROM book WHERE id IN (SELECT id FROM book ORDER BY id LIMIT 9) RETURNING * /* ORDER BY */;
DELETE FROM book WHERE id = 0 RETURNING id;
DELETE FROM book WHERE id = 24 RETURNING title;

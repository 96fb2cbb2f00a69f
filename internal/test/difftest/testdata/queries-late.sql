-- DISTINCT ON with ORDER BY picks rows before set-returning and volatile functions run.
CREATE TABLE basket (id int PRIMARY KEY, customer int, items text[], tag text COLLATE "en-x-icu");
INSERT INTO basket VALUES (1, 1, '{milk}', 'a'), (2, 1, '{bread,eggs,salt}', 'B'), (3, 2, '{rice,tea}', 'a'), (4, 3, '{jam}', 'c'), (5, 3, '{}', 'c');
SELECT DISTINCT ON (customer) customer, unnest(items) FROM basket ORDER BY customer, id DESC;
SELECT DISTINCT ON (customer) upper(unnest(items)), generate_series(1, generate_series(1, id)) FROM basket ORDER BY customer, id LIMIT 5 OFFSET 1;
SELECT DISTINCT ON (tag) tag, unnest(items), (SELECT b.id + 1) FROM basket b ORDER BY tag, id DESC;
SELECT DISTINCT ON (customer) unnest(items) FROM basket ORDER BY customer, id DESC FETCH FIRST 1 ROW WITH TIES;
SELECT DISTINCT ON (customer) customer, unnest(items) AS item FROM basket ORDER BY customer, item;
SELECT DISTINCT ON (item) unnest(items) AS item, id FROM basket ORDER BY item;
SELECT DISTINCT ON (customer) customer, unnest(items) FROM basket WHERE id = 2;
SELECT DISTINCT ON (count(*)) count(*), generate_series(1, customer), rank() OVER (ORDER BY customer) FROM basket GROUP BY customer ORDER BY count(*), customer DESC;
SELECT (e).key FROM (SELECT DISTINCT ON (customer) jsonb_each(jsonb_build_object('a', id, 'b', 0)) AS e FROM basket ORDER BY customer) s WHERE (e).key = 'b';
CREATE SEQUENCE s;
SELECT DISTINCT ON (customer) id, nextval('s') FROM basket ORDER BY customer, id;
-- A direct argument is NULL where its grouping set lacks it.
CREATE TABLE lap (id int PRIMARY KEY, target int, share float8, seconds int);
SELECT rank(target) WITHIN GROUP (ORDER BY seconds) FROM lap GROUP BY ROLLUP (target);
INSERT INTO lap VALUES (1, 60, 0.5, 58), (2, 60, 0.5, 61), (3, 70, 1, 65), (4, 70, 0, 75);
--@ unordered
SELECT target, rank(target) WITHIN GROUP (ORDER BY seconds), cume_dist(coalesce(target, 62)) WITHIN GROUP (ORDER BY seconds) FROM lap GROUP BY ROLLUP (target);
--@ unordered
SELECT target, share, percentile_cont(share) WITHIN GROUP (ORDER BY seconds), dense_rank(target, share) WITHIN GROUP (ORDER BY seconds, share) FROM lap GROUP BY CUBE (target, share);
SELECT target + 1 FROM lap GROUP BY GROUPING SETS ((target + 1), ()) HAVING rank(target + 1) WITHIN GROUP (ORDER BY seconds) = 5;
-- A primary key in every grouping set determines its table's columns.
SELECT tag, target, sum(seconds) FROM basket JOIN lap ON lap.id / 2 = basket.id GROUP BY basket.id, ROLLUP (target);
SELECT tag, customer, count(*) FROM basket GROUP BY id, ROLLUP (customer);
SELECT tag FROM basket GROUP BY ROLLUP (id);
SELECT grouping(tag) FROM basket GROUP BY id, ROLLUP (customer);
SELECT grouping(tag) FROM basket GROUP BY id;
-- A WITH query does not hide the table that a statement writes.
WITH lap AS (SELECT min(id) AS id FROM lap) UPDATE lap SET seconds = 0 WHERE id IN (SELECT id FROM lap) RETURNING *;
WITH lap AS (SELECT max(id) AS id FROM lap) DELETE FROM lap USING lap l WHERE lap.id = l.id RETURNING lap.*;
WITH lap AS (SELECT 9 AS id) INSERT INTO lap SELECT id FROM lap RETURNING *;
WITH lap AS (SELECT 9 AS id) MERGE INTO lap USING lap l ON lap.id = l.id WHEN MATCHED THEN DELETE;
WITH nothing AS (SELECT 1) DELETE FROM nothing;
SELECT * FROM lap;
-- A whole row is one value on both sides of IN, and its NULL fields are equal.
CREATE TABLE lap_import (LIKE lap);
INSERT INTO lap_import SELECT * FROM lap UNION ALL VALUES (20, NULL::int, 1, 1), (21, NULL, 1, 1);
INSERT INTO lap VALUES (20, NULL, 1, 1);
SELECT id, i IN (SELECT l FROM lap l), i < ALL (SELECT l FROM lap l WHERE id > 2) FROM lap_import i;
SELECT id FROM lap_import i WHERE i IN (SELECT l FROM lap l);
SELECT id FROM lap_import i WHERE i NOT IN (SELECT l FROM lap l);
SELECT id FROM lap_import i WHERE (id, target) IN (SELECT l FROM lap l);

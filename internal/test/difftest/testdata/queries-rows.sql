-- Rows as values, and what belongs to the query around.
CREATE TABLE bug (id int PRIMARY KEY, title varchar(20), parent int);
CREATE TABLE note (bug int, body text, score int);
INSERT INTO bug VALUES (1, 'crash', NULL), (2, 'typo', 1), (3, 'slow', 1), (4, 'typo', 2);
INSERT INTO note VALUES (1, 'seen', 5), (1, NULL, NULL), (3, 'fixed', 7);
INSERT INTO note VALUES (NULL, NULL, NULL);

-- The row that an outer join does not find is NULL, one of NULLs is not.
SELECT b.id, n::text FROM bug b LEFT JOIN note n ON n.bug = b.id ORDER BY b.id, n.score;
SELECT b.id, n::text AS found FROM bug b FULL JOIN note n ON n.bug = b.id ORDER BY b.id, n.score;
SELECT b.id, row_to_json(n), to_jsonb(n.*) IS NULL AS none FROM bug b LEFT JOIN note n ON n.bug = b.id ORDER BY b.id, n.score;
SELECT b.id, row_to_json(s) FROM bug b LEFT JOIN (SELECT bug, body FROM note) s ON s.bug = b.id ORDER BY b.id, s.body;
SELECT b.id, row_to_json(s) FROM bug b LEFT JOIN LATERAL (SELECT max(score) AS best FROM note WHERE bug = b.id HAVING count(*) > 1) s ON true ORDER BY b.id;
SELECT b.id, s, s.best FROM bug b LEFT JOIN LATERAL (SELECT score AS best FROM note WHERE bug = b.id ORDER BY score LIMIT 1) s ON true ORDER BY b.id;
SELECT b.id, count(n) AS notes, count(n.score) AS scores, json_agg(n ORDER BY n.score) AS all FROM bug b LEFT JOIN note n ON n.bug = b.id GROUP BY b.id ORDER BY b.id;
SELECT b.id, count(s) FROM bug b LEFT JOIN (SELECT bug, sum(score) AS total FROM note GROUP BY bug) s ON s.bug = b.id GROUP BY b.id ORDER BY b.id;
WITH s AS MATERIALIZED (SELECT bug, body FROM note) SELECT b.id, coalesce(s::text, 'none') AS s FROM bug b LEFT JOIN s ON s.bug = b.id ORDER BY 1, 2;
SELECT s, b.id FROM (SELECT body, bug FROM note WHERE score > 5) s RIGHT JOIN bug b ON s.bug = b.id ORDER BY b.id;
SELECT b.id, (SELECT row_to_json(s)) AS s FROM bug b LEFT JOIN (SELECT bug, body FROM note WHERE score > 5) s ON s.bug = b.id ORDER BY b.id;
SELECT b.id, j FROM bug b LEFT JOIN (note n JOIN (VALUES (7, 'high')) v(score, word) USING (score)) j ON j.bug = b.id ORDER BY b.id;
SELECT b.id, s.* FROM bug b LEFT JOIN (SELECT bug, body FROM note WHERE score > 5) s ON s.bug = b.id ORDER BY b.id;
SELECT b.id, v, w FROM bug b LEFT JOIN (SELECT n.bug, v FROM note n LEFT JOIN (VALUES (7, 'high')) v(score, word) USING (score)) w ON w.bug = b.id LEFT JOIN (VALUES (1, 'one')) v(id, word) ON v.id = b.id ORDER BY b.id, w.v::text;
SELECT (NULL::bug).title, row_to_json(NULL::bug) AS nothing;

-- All columns of a table around a query.
SELECT b.id, s.* FROM bug b, LATERAL (SELECT b.*, count(*) AS notes FROM note WHERE bug = b.id) s ORDER BY b.id;
SELECT b.id, t.* FROM bug b CROSS JOIN LATERAL (SELECT n.* FROM note n WHERE n.bug = b.id) s CROSS JOIN LATERAL (SELECT s.*, b.title) t ORDER BY b.id, t.score;
SELECT b.id, (SELECT row_to_json(x) FROM (SELECT b.*) x) FROM bug b ORDER BY b.id;
SELECT (SELECT nobody.*) FROM bug;

-- Records of a function, with the columns that the query says.
SELECT * FROM unnest(ARRAY[ROW(1, 'a'::text), ROW(2, NULL)]) AS r(n int, word text) ORDER BY n;
SELECT * FROM unnest(ARRAY[ROW(1), ROW(2)]) AS r(n int) ORDER BY n;
SELECT n FROM unnest(ARRAY[ROW(1, ROW(2, 3))]) AS r(n int, pair record);
SELECT * FROM unnest(ARRAY[ROW(1, 2)]) AS r(n int);
SELECT * FROM unnest(ARRAY[ROW(1, 2)]) AS r(n int, word text);
SELECT * FROM unnest(ARRAY[ROW(1, 2)]) AS r;
SELECT * FROM sin(3) AS t(a float8, b float8);
SELECT * FROM generate_series(1, 2) AS t(a int);
SELECT * FROM json_each('{"a": 1}') AS t(a text, b json);

-- An aggregate over columns of queries around it is theirs.
SELECT (SELECT sum(b.id)) FROM bug b;
SELECT (SELECT count(*) FILTER (WHERE b.id > 1)) FROM bug b;
SELECT (SELECT count(b.id) FROM note) FROM bug b;
SELECT b.title, (SELECT max(b.id) + min(n.score) FROM note n) FROM bug b GROUP BY b.title ORDER BY 1;
SELECT title, sum(DISTINCT parent) FROM bug b GROUP BY title HAVING EXISTS (SELECT FROM note n WHERE n.bug = sum(DISTINCT b.parent)) ORDER BY 1;
SELECT (SELECT max((SELECT n.score FROM note n WHERE n.bug = b.id AND n.score > 5))) FROM bug b;
SELECT (SELECT (SELECT sum(b.id) FROM note LIMIT 1) FROM note LIMIT 1) FROM bug b;
SELECT (SELECT x FROM (SELECT sum(b.id) AS x) s) FROM bug b;
SELECT id FROM bug b WHERE id = (SELECT max(b.id));
SELECT 1 FROM bug b, LATERAL (SELECT max(b.id) FROM note) s;
SELECT b.id, (SELECT sum(b.id)) FROM bug b;
SELECT sum((SELECT max(b.id))) FROM bug b;
SELECT title, (SELECT grouping(title)) AS all, count(*) FROM bug GROUP BY ROLLUP (title) ORDER BY 1, 2;

-- DISTINCT finds the argument that ORDER BY names before its cast.
SELECT string_agg(DISTINCT title, ', ' ORDER BY title) FROM bug;
SELECT string_agg(DISTINCT title, ', ' ORDER BY title DESC) FROM bug;
SELECT string_agg(DISTINCT title, ', ' ORDER BY id) FROM bug;

-- Set-returning functions in VALUES of INSERT.
INSERT INTO note VALUES (generate_series(10, 12), 'many', DEFAULT) RETURNING *;
INSERT INTO note (score, bug) VALUES (generate_series(1, 2), 20);
INSERT INTO note (score) VALUES (1), (generate_series(1, 2));
SELECT * FROM note WHERE bug >= 10 ORDER BY bug, score;
SELECT min(generate_series(1, 3)) OVER () FROM bug;

-- A volatile condition is asked of each row of DISTINCT.
CREATE SEQUENCE asked;
SELECT title FROM (SELECT DISTINCT title FROM bug) s WHERE nextval('asked') < 100 ORDER BY 1;
SELECT nextval('asked');

-- Stars in views, over common table expressions too.
CREATE VIEW below AS WITH RECURSIVE tree AS (
  SELECT * FROM bug WHERE parent IS NULL UNION ALL SELECT b.* FROM bug b JOIN tree t ON b.parent = t.id
) SELECT * FROM tree;
SELECT * FROM below ORDER BY id;
CREATE VIEW twice AS WITH a AS (SELECT * FROM bug) SELECT * FROM a UNION ALL SELECT * FROM (SELECT a.* FROM a) s;
SELECT count(*) FROM twice;
CREATE OR REPLACE VIEW twice AS SELECT * FROM bug;
SELECT count(*) FROM twice;
CREATE TABLE agg_orders (id int PRIMARY KEY, n int);
CREATE TABLE agg_item (id int PRIMARY KEY);
CREATE TABLE agg_fx (cur text PRIMARY KEY, rate int, is_on bool);
INSERT INTO agg_orders VALUES (1, 10), (2, 20);
INSERT INTO agg_item VALUES (1), (2), (3);
INSERT INTO agg_fx VALUES ('EUR', 5, true);
SELECT (SELECT sum((SELECT f.rate FROM agg_fx f WHERE f.cur = 'EUR')) FROM agg_item) FROM agg_orders;
SELECT o.id, (SELECT count(*) FILTER (WHERE EXISTS (SELECT 1 FROM agg_fx f WHERE f.is_on)) FROM agg_item) FROM agg_orders o ORDER BY o.id;
SELECT o.id, s.* FROM agg_orders o, LATERAL (SELECT count(*) FILTER (WHERE (SELECT f.is_on FROM agg_fx f)) FROM agg_item) s ORDER BY o.id;
SELECT (SELECT sum(o.n) FROM agg_item LIMIT 1) FROM agg_orders o;
SELECT o.id, (SELECT sum((SELECT rate + o.n FROM agg_fx WHERE cur = 'EUR' AND i.id > 0)) FROM agg_item i) FROM agg_orders o ORDER BY o.id;

-- One row beside each, computed from it.
SELECT b.id, v.next, w.twice FROM bug b CROSS JOIN LATERAL (VALUES (b.id + 1)) v(next) CROSS JOIN LATERAL (SELECT v.next * 2 AS twice) w WHERE w.twice > 4 ORDER BY b.id;
SELECT b.id, s.word FROM bug b LEFT JOIN LATERAL (SELECT upper(b.title) AS word) s ON true WHERE s.word <> 'TYPO' ORDER BY b.id;
SELECT b.id, s.word FROM bug b LEFT JOIN LATERAL (SELECT upper(b.title) AS word) s ON b.id > 2 ORDER BY b.id;
SELECT b.id, count(*) FROM bug b JOIN note n JOIN LATERAL (VALUES (b.id)) v(x) ON n.bug = v.x ON true GROUP BY b.id ORDER BY b.id;
SELECT a.id, sum(n.score) FROM bug a, note n JOIN LATERAL (VALUES (a.id), (-1)) v(x) ON n.bug = v.x GROUP BY a.id ORDER BY a.id;
SELECT count(*) FROM bug b, LATERAL (SELECT WHERE b.id > 2) s;

-- Records that are no rows of what the query says.
SELECT length(a) FROM coalesce(ROW(1, 'x')) AS r(a text);
SELECT length(a) FROM greatest(ROW(1), ROW(2)) AS r(a text);
SELECT a + 1 AS a, b FROM coalesce(ROW(1, 'x'::text)) AS r(a int, b text);
SELECT id FROM bug WHERE EXISTS (SELECT sum(nothing) FROM note);
WITH RECURSIVE r(s) AS (SELECT b FROM bug b WHERE id = 1 UNION ALL SELECT b FROM r JOIN bug b ON b.parent = (s).id) SELECT (s).title FROM r ORDER BY 1;
WITH RECURSIVE r(s) AS (SELECT b FROM bug b WHERE id = 1 UNION ALL SELECT n FROM r JOIN note n ON n.bug = (s).id) SELECT (s).title FROM r;
SELECT * FROM agg_orders o, LATERAL (SELECT sum(nope) FROM agg_item) s;
SELECT (SELECT sum((SELECT rate FROM agg_fx UNION ALL SELECT n FROM agg_orders ORDER BY rate LIMIT 1)) FROM agg_item) FROM agg_orders;
SELECT o.id, (SELECT count(*) FROM agg_orders p WHERE p.id = o.id AND p.n < extract(year FROM current_date)) FROM agg_orders o ORDER BY o.id;
CREATE TABLE widths (id int PRIMARY KEY, f float8, n numeric(5, 1), d date, ok bool, s varchar(3), k int GENERATED ALWAYS AS IDENTITY, a int[]);
INSERT INTO widths (id, f, n, d, ok, s) VALUES (generate_series(1, 2), 5, 7, '2024-05-01', 'false', 'ab');
INSERT INTO widths (id, f, n, d, ok, s) VALUES (generate_series(3, 4), 5, 7.25, '2024-05-01', 'false', 'abcd');
INSERT INTO widths (id, n) VALUES (generate_series(3, 4), 123456);
INSERT INTO widths (id, k) VALUES (generate_series(3, 4), 1);
INSERT INTO widths (f, id, a[1]) VALUES (DEFAULT, generate_series(3, 4), 9);
SELECT id, f, n, d, ok, s, a FROM widths ORDER BY id;
DROP TABLE widths;

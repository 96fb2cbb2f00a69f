-- Stars in views, where the rows around them are read.
CREATE TABLE a (id int PRIMARY KEY, x int, tags int[]);
CREATE TABLE b (id int PRIMARY KEY, a int);
INSERT INTO a SELECT i, i % 3, ARRAY[i, 2] FROM generate_series(1, 6) i;
INSERT INTO b SELECT i, i * 2 FROM generate_series(1, 4) i;
CREATE VIEW joined AS SELECT id FROM a WHERE EXISTS (SELECT * FROM b JOIN b c ON c.a = a.id);
CREATE VIEW tagged AS SELECT id FROM a WHERE x IN (SELECT * FROM unnest(a.tags) u);
CREATE VIEW beside AS SELECT * FROM a, LATERAL (SELECT * FROM (SELECT a.id + 1 AS k) s) l;
CREATE VIEW outside AS SELECT l.* FROM b, LATERAL (SELECT b.*) l;
CREATE VIEW twice AS SELECT id FROM a WHERE EXISTS (SELECT * FROM (SELECT * FROM b, b c WHERE c.a = a.id) s);
CREATE VIEW merged AS SELECT * FROM a FULL JOIN b USING (id);
ALTER TABLE a ADD k int;
ALTER TABLE b ADD x int;
SELECT * FROM joined;
SELECT * FROM tagged;
SELECT * FROM beside;
SELECT * FROM outside;
SELECT * FROM twice;
SELECT * FROM merged;

-- ON CONFLICT knows the table by its alias, and ROW takes a whole row apart.
CREATE TABLE fruit (k int PRIMARY KEY, name text);
CREATE UNIQUE INDEX ON fruit (name) WHERE name LIKE '%berry';
INSERT INTO fruit AS f VALUES (1, 'blackberry') ON CONFLICT (name) WHERE f.name LIKE '%berry' DO NOTHING;
INSERT INTO fruit AS f VALUES (2, 'blackberry') ON CONFLICT (name) WHERE f.name LIKE '%berry' DO NOTHING;
INSERT INTO fruit AS f VALUES (2, 'blackberry') ON CONFLICT (name) WHERE fruit.name LIKE '%berry' DO NOTHING;
UPDATE fruit SET (k, name) = ROW(v.*) FROM (VALUES (10, 'fig')) v (i, j) WHERE fruit.k = 1 RETURNING fruit.*;
UPDATE fruit SET (k, name) = ROW(v.*, 1) FROM (VALUES (10, 'fig')) v (i, j);
DELETE FROM fruit f WHERE fruit.k = 10;

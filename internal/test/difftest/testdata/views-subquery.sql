-- A view with a subquery in its condition.
CREATE TABLE docs (id int PRIMARY KEY, owner text, n int);
INSERT INTO docs VALUES (1, 'ann', 1), (2, 'bob', 2), (3, 'ann', 3);
CREATE TABLE friends (name text PRIMARY KEY);
INSERT INTO friends VALUES ('ann');
CREATE VIEW theirs AS SELECT id, owner, n FROM docs WHERE owner IN (SELECT name FROM friends);
INSERT INTO theirs VALUES (4, 'ann', 4), (5, 'bob', 5);
UPDATE theirs SET n = n + 10 RETURNING id, n;
UPDATE theirs SET n = n + 10 FROM friends WHERE name = owner AND id = 1 RETURNING id, n;
DELETE FROM theirs WHERE id IN (4, 5);
CREATE VIEW many AS SELECT id, n FROM theirs WHERE n > 5 WITH LOCAL CHECK OPTION;
INSERT INTO many VALUES (6, 1);
INSERT INTO many VALUES (6, 10);
CREATE VIEW named AS SELECT id, owner FROM docs WHERE EXISTS (SELECT FROM friends WHERE name = owner);
UPDATE named SET owner = 'eve' WHERE id < 3;
SELECT * FROM docs ORDER BY id;

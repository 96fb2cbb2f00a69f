-- What would give another value than PostgreSQL is refused.
CREATE TABLE person (id int PRIMARY KEY, mail text, age int);
CREATE TABLE letter (id int PRIMARY KEY, mail text);
INSERT INTO person VALUES (1, 'a', 30);
INSERT INTO letter VALUES (1, 'a');
CREATE VIEW sent AS SELECT to_json(person) FROM person JOIN letter USING (mail);
ALTER TABLE person RENAME age TO years;
SELECT * FROM sent;
--@ differs: the whole row would keep the old name
ALTER TABLE person RENAME mail TO address;

CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
--@ differs: a recursive UNION compares bytes
WITH RECURSIVE r (s) AS (SELECT 'a' COLLATE any_case UNION SELECT upper(s) FROM r) SELECT * FROM r;
WITH RECURSIVE r (s, n) AS (SELECT 'a' COLLATE any_case, 1 UNION ALL SELECT upper(s), n + 1 FROM r WHERE n < 2) SELECT * FROM r;

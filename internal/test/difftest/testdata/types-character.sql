-- Trailing blanks do not count where character(n) meets character varying, also by an index.
CREATE TABLE country (code char(5) PRIMARY KEY, short char(3) UNIQUE, name varchar(20));
INSERT INTO country VALUES ('de', 'd', 'de   '), ('fr', 'f', 'fr'), ('frx', 'x', 'other');
PREPARE by_code (varchar) AS SELECT name FROM country WHERE code = $1;
EXECUTE by_code ('de   ');
EXECUTE by_code ('fr');
PREPARE by_text (text) AS SELECT name FROM country WHERE code = $1;
EXECUTE by_text ('de   ');
PREPARE by_list (varchar[]) AS SELECT name FROM country WHERE code = ANY ($1);
EXECUTE by_list ('{"de ","fr   "}');
--@ params de   
SELECT name FROM country WHERE code = $1::varchar;
SELECT code FROM country WHERE code = name;
SELECT code FROM country WHERE short = 'f  '::varchar;
SELECT code FROM country WHERE code IN ('de '::varchar, 'frx '::varchar);
SELECT code FROM country WHERE code > 'fr '::varchar ORDER BY code;
SELECT code FROM country WHERE code >= 'fr  ' ORDER BY code DESC;
SELECT code FROM country WHERE code LIKE 'fr%' ORDER BY code;
SELECT a.code, b.name FROM country a JOIN country b ON a.code = b.name;
PREPARE rename (varchar) AS UPDATE country SET name = 'Germany' WHERE code = $1;
EXECUTE rename ('de ');

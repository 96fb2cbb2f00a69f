-- Prepared statements whose columns get other types.
CREATE TABLE number (id int PRIMARY KEY, v int);
PREPARE put AS INSERT INTO number VALUES ($1, $2);
PREPARE change AS UPDATE number SET v = $2 WHERE id = $1;
PREPARE find AS SELECT id FROM number WHERE v = $1 ORDER BY id;
EXECUTE put(1, 5);
-- The types of parameters are those of the moment of PREPARE.
--@ session b
ALTER TABLE number ALTER v TYPE numeric;
--@ session a
EXECUTE put(2, 5);
EXECUTE put(3, 5.4);
EXECUTE change(1, 7);
SELECT id, v, v + 0.5 AS more FROM number ORDER BY id;
EXECUTE find(5);
SELECT name, parameter_types FROM pg_prepared_statements ORDER BY name;
--@ session b
ALTER TABLE number ALTER v TYPE float8;
--@ session a
EXECUTE put(4, 5);
EXECUTE change(1, 6);
SELECT id, v, v / 2 AS half FROM number ORDER BY id;
--@ session b
ALTER TABLE number ALTER v TYPE text;
--@ session a
EXECUTE put(5, 5);
SELECT id, v || '!' AS loud FROM number ORDER BY id;
EXECUTE find(5);
--@ session b
ALTER TABLE number ALTER v TYPE date USING NULL;
--@ session a
EXECUTE put(6, 5);
EXECUTE change(1, 6);
SELECT * FROM number ORDER BY id;
DEALLOCATE ALL;

-- Statements that are sent again after their tables have changed. Only one that the client
-- itself keeps prepared can have a result that is not as it was described.
CREATE TABLE r (id int PRIMARY KEY, v int, w text);
INSERT INTO r VALUES (1, 10, 'a'), (2, 20, 'b'), (3, 30, 'c');

--@ params 2
SELECT v FROM r WHERE id = $1;
SELECT id, v FROM r ORDER BY id;
SELECT v, w FROM r WHERE id = 3;
SELECT sum(v) FROM r;
PREPARE kept AS SELECT v FROM r WHERE id = 2;
PREPARE counting AS SELECT count(*) FROM r;
EXECUTE kept;
EXECUTE counting;

ALTER TABLE r ALTER COLUMN v TYPE bigint;
--@ params 2
SELECT v FROM r WHERE id = $1;
SELECT id, v FROM r ORDER BY id;
SELECT v, w FROM r WHERE id = 3;
SELECT sum(v) FROM r;
EXECUTE kept;
EXECUTE counting;

ALTER TABLE r ALTER COLUMN v TYPE text USING 'v' || v;
--@ binary
--@ params 2
SELECT v FROM r WHERE id = $1;
SELECT id, v FROM r ORDER BY id;
SELECT v, w FROM r WHERE id = 3;
EXECUTE kept;

-- A transaction sees its own definitions, one after the other.
BEGIN;
SELECT w FROM r WHERE id = 1;
ALTER TABLE r ALTER COLUMN w TYPE varchar(10);
SELECT w FROM r WHERE id = 1;
ALTER TABLE r ALTER COLUMN w TYPE int USING length(w);
SELECT w FROM r WHERE id = 1;
SELECT w FROM r ORDER BY id;
ROLLBACK;
SELECT w FROM r WHERE id = 1;
SELECT w FROM r ORDER BY id;

-- Another table of the same name.
DROP TABLE r;
CREATE TABLE r (id int PRIMARY KEY, v date, w numeric);
INSERT INTO r VALUES (1, '2024-01-01', 1.5), (2, '2024-01-02', 2.5), (3, '2024-01-03', 3.5);
--@ params 2
SELECT v FROM r WHERE id = $1;
SELECT id, v FROM r ORDER BY id;
SELECT v, w FROM r WHERE id = 3;
EXECUTE kept;
EXECUTE counting;
--@ params 3
UPDATE r SET w = w + 1 WHERE id = $1 RETURNING w;
ALTER TABLE r ALTER COLUMN w TYPE int;
--@ params 3
UPDATE r SET w = w + 1 WHERE id = $1 RETURNING w;
DEALLOCATE ALL;

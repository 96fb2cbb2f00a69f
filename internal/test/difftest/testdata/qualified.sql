-- Names with their schema, set-returning functions that are grouped, columns below views.
CREATE TABLE tt (id int PRIMARY KEY, b text, tags text[]);
INSERT INTO tt VALUES (1, 'a', '{x,y}'), (2, 'b', '{x}'), (3, 'c', '{}');
CREATE SCHEMA near;
CREATE TABLE near.tt (id int PRIMARY KEY, b text);
INSERT INTO near.tt VALUES (1, 'a'), (2, 'b');

UPDATE near.tt SET b = near.tt.b || 'x' WHERE near.tt.id = 1;
UPDATE near.tt SET b = 'q' WHERE id = 1 RETURNING near.tt.b, tt.id;
INSERT INTO near.tt VALUES (1, 'n') ON CONFLICT (id) DO UPDATE SET b = near.tt.b || excluded.b RETURNING near.tt.b;
DELETE FROM near.tt WHERE near.tt.id = 2;
UPDATE near.tt AS t SET b = 'z' WHERE near.tt.id = 1;
UPDATE near.tt SET b = other.tt.b WHERE id = 1;
UPDATE near.tt SET b = u.b FROM tt u WHERE near.tt.id = u.id;
SELECT near.tt.b FROM near.tt, tt WHERE near.tt.id = tt.id + 0 AND tt.id = 1;
CREATE VIEW near.v AS SELECT id, b FROM near.tt;
SELECT near.v.b FROM near.v WHERE near.v.id = 1;
UPDATE near.v SET b = 'through' WHERE near.v.id = 1 RETURNING near.v.b;

SELECT unnest(tags) t, count(*) FROM tt GROUP BY 1 ORDER BY 1;
SELECT unnest(tags) t, count(*) FROM tt GROUP BY unnest(tags) ORDER BY 2, 1;
SELECT regexp_split_to_table('a b a', ' ') w, count(*) FROM tt GROUP BY w ORDER BY w;
SELECT upper(unnest(tags)) t, sum(id), max(b) FROM tt GROUP BY t HAVING count(*) > 1;
SELECT unnest(tags) t, generate_series(1, 2) n, count(*) FROM tt GROUP BY t ORDER BY 1, 2;
SELECT count(*) FROM (SELECT unnest(tags) FROM tt GROUP BY 1) s;
SELECT unnest(tags) t, count(*) OVER () FROM tt GROUP BY 1 ORDER BY 1;

CREATE TABLE land (id int PRIMARY KEY, name text, country text, size int);
INSERT INTO land VALUES (1, 'n', 'c', 5);
CREATE VIEW names AS SELECT id, name FROM land;
CREATE VIEW twice AS SELECT l.name, t.b FROM land l JOIN tt t ON t.id = l.id;
ALTER TABLE land DROP COLUMN country;
ALTER TABLE land DROP COLUMN name;
ALTER TABLE land RENAME COLUMN size TO area;
ALTER TABLE land ALTER COLUMN area TYPE bigint;
SELECT * FROM names;
SELECT * FROM twice;
ALTER TABLE land DROP COLUMN name CASCADE;
SELECT * FROM names;
DROP SCHEMA near CASCADE;

-- A foreign key that names a column to set twice.
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (id int PRIMARY KEY, p int DEFAULT 0, FOREIGN KEY (p) REFERENCES parent ON DELETE SET DEFAULT (p, p));
INSERT INTO parent VALUES (0), (1);
INSERT INTO child VALUES (1, 1);
DELETE FROM parent WHERE id = 1;
SELECT * FROM child;
CREATE TABLE late (id int PRIMARY KEY, p int CONSTRAINT late_p REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
BEGIN;
INSERT INTO parent VALUES (2);
INSERT INTO late VALUES (1, 2);
DELETE FROM parent WHERE id = 2;
ALTER TABLE late DROP CONSTRAINT late_p;
ROLLBACK;

-- Indexes of temporary tables and materialized views are written anew, too.
CREATE TEMP TABLE notes (id int PRIMARY KEY);
REINDEX TABLE notes;
REINDEX INDEX notes_pkey;
CREATE MATERIALIZED VIEW kept AS SELECT 1 AS id;
CREATE INDEX ON kept (id);
REINDEX TABLE kept;

-- What new rows must fulfil, and ways to write that are seldom taken.
CREATE TABLE sites (city text, capital bool, CHECK (NOT (capital AND tableoid::regclass::text = 'sites')));
INSERT INTO sites VALUES ('Ulm', false);
INSERT INTO sites VALUES ('Ulm', true);
UPDATE sites SET capital = true;
CREATE TABLE refused (city text, CHECK (ctid::text = 'x'));
CREATE TABLE made (a int PRIMARY KEY, b int GENERATED ALWAYS AS (a + (tableoid > 0)::int) STORED);
INSERT INTO made VALUES (4) RETURNING *;
UPDATE made SET a = 5 RETURNING *;
COPY made (a) FROM STDIN WHERE tableoid > 0;
7
\.
CREATE VIEW known AS SELECT a FROM made WHERE tableoid > 0 WITH CHECK OPTION;
INSERT INTO known VALUES (9);
UPDATE known SET a = 10 WHERE a = 9 RETURNING a;
SELECT a, b FROM made ORDER BY a;
CREATE INDEX ON made ((ctid::text));
CREATE INDEX ON made (a) WHERE tableoid > 0;
CREATE INDEX ON made (ctid);
CREATE INDEX ON made ((row(a, b)));
CREATE TABLE refused (a int, b int GENERATED ALWAYS AS (num_nulls(refused)) STORED);
CREATE TABLE refused (a int, b int GENERATED ALWAYS AS (a) STORED GENERATED ALWAYS AS (a + 1) STORED);
CREATE TABLE refused (a int NULL GENERATED ALWAYS AS IDENTITY);
CREATE TABLE refused (a int GENERATED ALWAYS AS IDENTITY NULL);

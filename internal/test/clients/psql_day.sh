#!/bin/sh
# A day with psql, as far as it does more than to send what is typed: psql_day.sh URL core|vector.
# What \d and its family print is held against PostgreSQL in internal/sql/pgcatalog.
day() { psql -X "$url" 2>&1; }
url=$1

if [ "$2" = vector ]; then
  day <<'END'
CREATE TABLE items (id int PRIMARY KEY, v vector(2));
INSERT INTO items SELECT i, ARRAY[i, 1] FROM generate_series(1, 9) i;
SELECT v, v <-> '[0,0]' AS distance FROM items \gdesc
\set FETCH_COUNT 2
SELECT * FROM items ORDER BY v <-> '[4.1,1]' LIMIT 3;
END
  exit
fi

day <<'END'
CREATE TABLE author (id serial PRIMARY KEY, name varchar(20) UNIQUE, fee numeric(6, 2));
CREATE TABLE book (id int PRIMARY KEY, author int REFERENCES author, tags text[], sold timestamptz);
\copy author (name, fee) FROM STDIN csv
ann,1.5
bob,
\.
INSERT INTO book SELECT i, 1 + i % 2, ARRAY['t' || i] FROM generate_series(1, 7) i;

-- \gdesc describes and runs nothing.
SELECT *, fee * 2 AS twice, NULL AS nothing FROM author JOIN book USING (id) \gdesc
SELECT id FROM book WHERE id = $1 \gdesc
DELETE FROM book RETURNING tags \gdesc
DELETE FROM book \gdesc
SELECT missing FROM book \gdesc

-- FETCH_COUNT reads through a cursor, in a transaction of its own or in ours.
\set FETCH_COUNT 3
SELECT b.id, name FROM book b JOIN author a ON a.id = b.author ORDER BY 1;
\echo :ROW_COUNT
SELECT id FROM book WHERE id > 7;
SELECT 1 / (id - id) FROM book;
\echo :LAST_ERROR_SQLSTATE
BEGIN;
DELETE FROM book WHERE id > 4;
SELECT id FROM book ORDER BY id DESC FOR UPDATE;
ROLLBACK;
\unset FETCH_COUNT

-- ON_ERROR_ROLLBACK sets a savepoint around each statement.
\set ON_ERROR_ROLLBACK on
BEGIN;
INSERT INTO book VALUES (8, 9);
UPDATE author SET fee = 2 WHERE name = 'bob';
COMMIT;
SELECT sum(fee) AS fees FROM author \gset
\echo :fees
SELECT format('SELECT count(*) FROM %I', t) FROM unnest(ARRAY['author', 'book']) t \gexec
\copy (SELECT name, fee FROM author ORDER BY id) TO STDOUT csv header
END

-- What PostgreSQL has and Helios has not: 0A000, and nothing is taken in its stead.
--@ differs: there are no large objects
SELECT lo_get(1);
--@ differs: there are no large objects
SELECT lo_unlink(oid) FROM pg_database WHERE false;
SELECT to_tsquery('english', 'cat') IS NULL;
SELECT ts_rank(to_tsvector('a cat'), plainto_tsquery('cat')) > 0;
SELECT 'a cat'::tsvector;
CREATE TABLE doc (body tsvector);
SELECT int4multirange(int4range(1, 3));
--@ differs: there is no XML
SELECT xmlagg(x ORDER BY x) FROM (VALUES (1)) v (x);
SELECT nosuch(1);
SELECT 1::nosuch;
--@ differs: an attribute takes a collation only from a domain
CREATE TYPE collated_pair AS (a text COLLATE "en-x-icu");

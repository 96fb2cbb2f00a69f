-- A user's table or type keeps a name that a geometric type has too.
CREATE TABLE line (n int, what text);
CREATE TYPE box AS ENUM ('small', 'large');
--@ differs: a user's type comes before a geometric one
SELECT what FROM json_populate_record(NULL::line, '{"what": "x"}');
--@ differs: a user's type comes before a geometric one
SELECT 'small'::box::text;
SELECT '{1,2,3}'::line, '(1,1),(0,0)'::pg_catalog.box;
CREATE DOMAIN path AS text;
--@ differs: a string that suits both types is refused
SELECT '((0,0),(1,1.0))'::path;
SELECT '((0,0),(1,1.0))'::pg_catalog.path;
CREATE TABLE trip (route text DEFAULT '((0,0),(1,1))'::path CHECK (route <> '((0,0),(2,2))'::path::text));
CREATE VIEW routes AS SELECT '((0,0),(1,1))'::path::text;
CREATE FUNCTION route() RETURNS text LANGUAGE sql AS $$ SELECT '((0,0),(1,1))'::path::text $$;

-- A user's table or type keeps a name that a geometric type has too.
CREATE TABLE line (n int, what text);
CREATE TYPE box AS ENUM ('small', 'large');
--@ differs: a user's type comes before a geometric one
SELECT what FROM json_populate_record(NULL::line, '{"what": "x"}');
--@ differs: a user's type comes before a geometric one
SELECT 'small'::box::text;
SELECT '{1,2,3}'::line, '(1,1),(0,0)'::pg_catalog.box;

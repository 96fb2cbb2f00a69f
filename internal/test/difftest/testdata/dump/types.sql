-- Extension types, geometric types, users' ranges and aggregates, named against their order of creation.
CREATE SCHEMA ext;
CREATE EXTENSION ltree;
CREATE EXTENSION earthdistance SCHEMA ext CASCADE;
CREATE FUNCTION z_seconds(time, time) RETURNS float8 IMMUTABLE LANGUAGE sql AS 'SELECT extract(epoch FROM $1 - $2)::float8';
CREATE TYPE m_hours AS RANGE (subtype = time, subtype_diff = z_seconds);
CREATE TYPE m_words AS RANGE (subtype = text, collation = "C");
COMMENT ON TYPE m_hours IS 'opening hours';
CREATE TABLE a_place (
  id int PRIMARY KEY, path ltree, pattern lquery, at point, area polygon, boxes box[], spot ext.earth, volume ext.cube,
  open m_hours DEFAULT m_hours('9:00', '17:00'), closed m_hours[], names m_words, busy int4multirange, CHECK (path <@ 'world')
);
CREATE INDEX ON a_place USING gist (path);
CREATE INDEX ON a_place USING gist (volume);
INSERT INTO a_place VALUES (1, 'world.de', '*.de', '(52.5,13.4)', '((0,0),(1,1),(2,0))', '{(1,1),(0,0);(3,3),(2,2)}', ext.ll_to_earth(0, 0), '(1,2),(3,4)',
  DEFAULT, '{"[12:00,13:00)"}', '[a,b)', '{[1,2),[5,)}');
CREATE FUNCTION z_join(text, text) RETURNS text IMMUTABLE STRICT LANGUAGE sql AS $$SELECT $1 || ',' || $2$$;
CREATE FUNCTION z_count(bigint) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT $1 + 1';
CREATE AGGREGATE m_join(text) (SFUNC = z_join, STYPE = text, FINALFUNC = upper);
CREATE AGGREGATE m_count(*) (SFUNC = z_count, STYPE = bigint, INITCOND = '0', COMBINEFUNC = int8pl, PARALLEL = SAFE);
CREATE AGGREGATE m_all(anycompatible) (SFUNC = array_append, STYPE = anycompatiblearray, INITCOND = '{}');
CREATE AGGREGATE m_max(int) (SFUNC = int4larger, STYPE = int, SORTOP = >);
COMMENT ON AGGREGATE m_count(*) IS 'counts';
REVOKE ALL ON FUNCTION m_max(int) FROM PUBLIC;
CREATE VIEW a_view AS SELECT m_join(path::text) AS paths, m_count(*) AS n, m_all(id) AS ids, m_max(id) FROM a_place TABLESAMPLE SYSTEM (100) REPEATABLE (1);
CREATE EXTENSION btree_gist SCHEMA ext;
CREATE TABLE a_stay (room int, path ltree, first date, last date, cancelled bool,
  CONSTRAINT one_guest EXCLUDE USING gist (room WITH =, daterange(first, last) WITH &&) WHERE (NOT cancelled) DEFERRABLE, EXCLUDE (path WITH =));
INSERT INTO a_stay VALUES (1, 'a', '2024-01-01', '2024-01-05', false), (1, 'b', '2024-01-02', '2024-01-05', true);
CREATE COLLATION ext.music (provider = icu, locale = '@colCaseFirst=lower;colNumeric=yes');
CREATE COLLATION z_folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
COMMENT ON COLLATION z_folded IS 'ignores case';
CREATE DOMAIN m_title AS text COLLATE ext.music;
CREATE TABLE a_track (title m_title, artist text COLLATE "de-x-icu", email text COLLATE z_folded UNIQUE, CHECK (artist COLLATE z_folded <> 'none'));
CREATE INDEX ON a_track (title, artist COLLATE ext.music DESC);
INSERT INTO a_track VALUES ('Part 10', 'b', 'A@x'), ('Part 9', 'A', 'b@x');
CREATE VIEW a_tracks AS SELECT title, email COLLATE z_folded = 'a@x' AS first FROM a_track ORDER BY artist COLLATE ext.music;
CREATE DOMAIN a_short_title AS m_title CHECK (length(VALUE) < 9);

CREATE ROLE dump_owner LOGIN PASSWORD 'owner''s secret' CONNECTION LIMIT 5 VALID UNTIL '2100-01-01 00:00+00';
CREATE ROLE dump_reader;
CREATE ROLE "dump ""odd"" role" CREATEDB NOINHERIT;
GRANT dump_reader TO dump_owner WITH ADMIN OPTION;
GRANT pg_read_all_stats TO dump_reader;
COMMENT ON ROLE dump_reader IS 'reads';
ALTER ROLE dump_owner SET search_path = "$user", "Odd ""Schema"".x", public;
ALTER ROLE dump_owner SET DateStyle = 'SQL, DMY';
ALTER ROLE dump_reader SET helios.recall_target = 0.9;

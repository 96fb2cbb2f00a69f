-- Default privileges belong to one database.
CREATE ROLE diff_reader;
CREATE DATABASE diff_near;
CREATE DATABASE diff_far;
--@ session b in diff_near
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO diff_reader;
ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO diff_reader;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT INSERT ON TABLES TO diff_reader;
CREATE TABLE t (id int);
SELECT has_table_privilege('diff_reader', 't', 'SELECT') AS reads, (SELECT count(*) FROM pg_default_acl);
--@ session c in diff_far
CREATE TABLE t (id int);
CREATE SCHEMA s;
SELECT has_table_privilege('diff_reader', 't', 'SELECT') AS reads, has_schema_privilege('diff_reader', 's', 'USAGE') AS uses, (SELECT count(*) FROM pg_default_acl);
ALTER DEFAULT PRIVILEGES GRANT DELETE ON TABLES TO diff_reader;
CREATE TABLE u (id int);
SELECT has_table_privilege('diff_reader', 'u', 'SELECT') AS reads, has_table_privilege('diff_reader', 'u', 'DELETE') AS deletes;
DROP OWNED BY diff_reader;
SELECT count(*) FROM pg_default_acl;
DROP ROLE diff_reader;
--@ session b in diff_near
SELECT count(*) FROM pg_default_acl;
--@ session a
DROP DATABASE diff_far WITH (FORCE);
DROP DATABASE diff_near WITH (FORCE);
DROP ROLE diff_reader;

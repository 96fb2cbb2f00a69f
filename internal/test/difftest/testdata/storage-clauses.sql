-- The defaults of storage and collation, as pgAdmin and pg_dump spell them out.
SET default_tablespace = pg_default;
SET default_tablespace = '';
SET default_table_access_method = heap;
SET default_with_oids = false;
SET default_with_oids = true;
SET temp_tablespaces = '';
CREATE TABLE s (a varchar(3)[] COMPRESSION pglz COLLATE pg_catalog."default", b int PRIMARY KEY WITH (fillfactor = 90) USING INDEX TABLESPACE pg_default)
  USING heap WITH (OIDS = FALSE) TABLESPACE pg_default;
CREATE INDEX si ON s USING btree (a COLLATE pg_catalog."default" ASC NULLS LAST) WITH (deduplicate_items = True) TABLESPACE pg_default;
ALTER TABLE s SET TABLESPACE pg_default, ADD c text COLLATE "default", ALTER a TYPE text[] COLLATE pg_catalog."default";
ALTER TABLE s ADD UNIQUE (c) USING INDEX TABLESPACE pg_default;
CREATE INDEX sc ON s (c COLLATE pg_catalog."C");
SELECT pg_get_indexdef('si'::regclass, 0, true), pg_get_indexdef('sc'::regclass, 0, true);
ALTER TABLE s SET ACCESS METHOD heap;
ALTER TABLE s SET WITHOUT OIDS, REPLICA IDENTITY DEFAULT, SET WITHOUT CLUSTER;
ALTER INDEX si SET TABLESPACE pg_default;
REINDEX (TABLESPACE pg_default) TABLE s;
CREATE DOMAIN word AS text COLLATE pg_catalog."default";
CREATE TEMP TABLE copied TABLESPACE pg_default AS SELECT 'a'::word COLLATE "default" AS w;
CREATE TABLE wrong () TABLESPACE diff_space;
CREATE TABLE wrong () TABLESPACE pg_global;
CREATE INDEX ON s (b) TABLESPACE diff_space;
ALTER TABLE s SET TABLESPACE diff_space;
CREATE TABLE wrong (a text COMPRESSION zip);

-- A materialized view gets its indexes before its rows.
INSERT INTO s VALUES (NULL, 1, 'x'), (NULL, 2, 'y'), (NULL, 3, NULL);
CREATE MATERIALIZED VIEW m USING heap TABLESPACE pg_default AS SELECT b, c, b % 2 AS odd FROM s WITH NO DATA;
CREATE UNIQUE INDEX ON m (b);
CREATE UNIQUE INDEX CONCURRENTLY ON m (lower(c));
CREATE UNIQUE INDEX m_odd ON m (odd);
ALTER MATERIALIZED VIEW m SET TABLESPACE pg_default;
COMMENT ON COLUMN m.b IS 'the key';
REINDEX TABLE m;
ANALYZE m;
SELECT * FROM m;
SELECT * FROM m WHERE b = 1;
REFRESH MATERIALIZED VIEW m;
DROP INDEX m_odd;
REFRESH MATERIALIZED VIEW m;
REFRESH MATERIALIZED VIEW CONCURRENTLY m;
SELECT * FROM m;

-- The rows of a table without columns are empty lines.
CREATE TABLE nothing ();
COPY nothing FROM STDIN;


\.
SELECT count(*) FROM nothing;

-- What pg_dump orders definitions by.
CREATE TYPE mood AS ENUM ('ok');
CREATE DOMAIN good AS mood;
CREATE TABLE zebra (id serial PRIMARY KEY, name text, how good);
CREATE VIEW middle AS SELECT id, name, count(*) FROM zebra GROUP BY id;
CREATE MATERIALIZED VIEW apex AS SELECT 1 AS one, 'ok'::mood FROM middle;
SELECT ev_class::regclass::text, rulename, deptype, pg_describe_object(refclassid, refobjid, refobjsubid)
FROM pg_rewrite r JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = r.oid
WHERE ev_class IN ('middle'::regclass, 'apex'::regclass);
SELECT deptype, pg_describe_object(refclassid, refobjid, refobjsubid)
FROM pg_attrdef a JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = a.oid WHERE adrelid = 'zebra'::regclass;
SELECT refobjid::regtype::text FROM pg_depend WHERE refclassid = 'pg_type'::regclass AND objid IN ('good'::regtype::oid, 'zebra'::regclass::oid);
SELECT seqcache FROM pg_sequence WHERE seqrelid = 'zebra_id_seq'::regclass;
SELECT count(*) - count(DISTINCT nullif(oid, 0)) FROM pg_proc;

-- pg_dumpall names the grantor of each membership.
CREATE ROLE diff_group;
CREATE ROLE diff_member;
CREATE ROLE diff_grantor CREATEROLE;
SET ROLE diff_grantor;
GRANT diff_group TO diff_member GRANTED BY diff_member;
RESET ROLE;
GRANT diff_group TO diff_member GRANTED BY diff_nobody;
GRANT diff_group TO diff_member WITH ADMIN OPTION GRANTED BY diff_grantor;
SELECT grantor::regrole::text, admin_option FROM pg_auth_members WHERE member = 'diff_member'::regrole;
DROP ROLE diff_member, diff_group, diff_grantor;

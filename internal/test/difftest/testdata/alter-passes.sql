-- ALTER TABLE runs its subcommands by kind, and a hidden row id takes no column number.
CREATE TABLE t (a int, old text DEFAULT 'x', CONSTRAINT positive CHECK (a > 0));
INSERT INTO t VALUES (1, 'one'), (2, 'two');
ALTER TABLE t ADD CONSTRAINT b_small CHECK (b < 10), ADD UNIQUE (b, a), ALTER b SET DEFAULT 7, ALTER b SET NOT NULL, ADD COLUMN b int DEFAULT 5;
ALTER TABLE t ADD COLUMN old int DEFAULT 3, DROP COLUMN old;
ALTER TABLE t ADD CONSTRAINT positive CHECK (a >= 0), DROP CONSTRAINT positive;
ALTER TABLE t ADD COLUMN kept int, DROP COLUMN IF EXISTS kept;
ALTER TABLE t ALTER old SET DEFAULT 'none', ALTER old TYPE text, ALTER old DROP DEFAULT;
ALTER TABLE t ADD CONSTRAINT up FOREIGN KEY (parent) REFERENCES t (id), ADD PRIMARY KEY (id), ADD COLUMN parent int, ADD COLUMN id int GENERATED ALWAYS AS IDENTITY;
ALTER TABLE t VALIDATE CONSTRAINT later, ADD CONSTRAINT later CHECK (a < 100) NOT VALID;
INSERT INTO t (a) VALUES (0);
SELECT a, b, old, kept, parent FROM t ORDER BY a;
SELECT attnum, attname, attisdropped, attnotnull FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0 ORDER BY 1;
SELECT conname, conkey, confkey, convalidated FROM pg_constraint WHERE conrelid = 't'::regclass ORDER BY 1;
--@ differs: a subcommand can follow the one that adds its column, as in earlier releases
ALTER TABLE t ADD COLUMN filled int DEFAULT 1, ALTER filled DROP DEFAULT;
CREATE TABLE restored (id int NOT NULL, name text);
ALTER TABLE ONLY restored ADD PRIMARY KEY (id);
SELECT relnatts FROM pg_class WHERE oid = 'restored'::regclass;
ALTER TABLE restored DROP CONSTRAINT restored_pkey;
ALTER TABLE restored ADD COLUMN code serial PRIMARY KEY, ADD COLUMN note text DEFAULT 'n';
CREATE INDEX restored_note ON restored (note, lower(name)) INCLUDE (code);
COMMENT ON COLUMN restored.note IS 'last';
CREATE FUNCTION noop() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER noted BEFORE UPDATE OF note ON restored FOR EACH ROW EXECUTE FUNCTION noop();
SELECT attnum, attname, col_description(attrelid, attnum), pg_describe_object('pg_class'::regclass, attrelid, attnum), has_column_privilege(attrelid, attnum, 'SELECT'),
  (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum)
FROM pg_attribute WHERE attrelid = 'restored'::regclass AND attnum > 0 ORDER BY 1;
SELECT has_column_privilege('restored'::regclass, 5::int2, 'SELECT');
SELECT indkey FROM pg_index WHERE indrelid = 'restored'::regclass ORDER BY indisprimary;
SELECT tgattr FROM pg_trigger WHERE tgrelid = 'restored'::regclass;
SELECT objsubid, description FROM pg_description WHERE objoid = 'restored'::regclass;
SELECT refobjsubid FROM pg_depend WHERE objid = 'restored_code_seq'::regclass AND refobjid = 'restored'::regclass;
SELECT ordinal_position, column_name FROM information_schema.columns WHERE table_name = 'restored' AND table_schema = current_schema() ORDER BY 1;

-- What installers and migration tools send.
CREATE TABLE ledger (id int PRIMARY KEY, gone int, memo text DEFAULT '');
ALTER TABLE ledger DROP gone;
LOCK TABLE ledger; INSERT INTO ledger VALUES (1);
LOCK TABLE ledger;
DROP EVENT TRIGGER IF EXISTS watch;
DROP RULE IF EXISTS r ON ledger;
DROP CAST IF EXISTS (ledger AS int);
DROP OPERATOR IF EXISTS === (int, int);
DROP SERVER IF EXISTS s CASCADE;
DROP FOREIGN DATA WRAPPER IF EXISTS w;
DROP FOREIGN TABLE IF EXISTS f;

CREATE FUNCTION f(a int, b text[], c numeric) RETURNS int RETURN 1;
CREATE POLICY mine ON ledger USING (true);
CREATE VIEW objects (class, id, sub) AS VALUES
  ('pg_class'::regclass::oid, 'ledger'::regclass::oid, 0), ('pg_class'::regclass, 'ledger'::regclass, 3), ('pg_class'::regclass, 'ledger_pkey'::regclass, 0),
  ('pg_proc'::regclass, 'f'::regproc, 0), ('pg_type'::regclass, 'int'::regtype, 0), ('pg_type'::regclass, 'ledger'::regtype, 0),
  ('pg_namespace'::regclass, 'public'::regnamespace, 0)
  UNION ALL SELECT 'pg_constraint'::regclass, oid, 0 FROM pg_constraint WHERE conrelid = 'ledger'::regclass
  UNION ALL SELECT 'pg_policy'::regclass, oid, 0 FROM pg_policy WHERE polrelid = 'ledger'::regclass
  UNION ALL SELECT 'pg_attrdef'::regclass, oid, 0 FROM pg_attrdef WHERE adrelid = 'ledger'::regclass;
SELECT type, replace(object_names::text, current_schema, 's'), object_args, (classid, objid, objsubid) = (class, id, sub)
  FROM objects, pg_identify_object_as_address(class, id, sub), pg_get_object_address(type, object_names, object_args);
SELECT pg_identify_object_as_address('pg_class'::regclass, 0, 0), (pg_identify_object_as_address('pg_proc'::regclass, 0, 0)).type;
SELECT pg_get_object_address('table', '{nothing}', '{}');
SELECT pg_get_object_address('view', '{ledger}', '{}');
SELECT pg_get_object_address('table column', '{ledger,nothing}', '{}');
SELECT pg_get_object_address('table', '{NULL}', '{}');

CREATE EXTENSION fuzzystrmatch;
SELECT levenshtein('lantern', 'pattérn'), levenshtein('ab', 'bcd', 2, 3, 4), levenshtein('', 'abc'), levenshtein_less_equal('extensive', 'exhaustive', 2);
SELECT levenshtein(repeat('a', 256), 'b');
SELECT metaphone('a', 0);
SELECT w, soundex(w), difference(w, 'Wallow'), metaphone(w, 8), dmetaphone(w), dmetaphone_alt(w) FROM unnest(string_to_array(
  'Willow Knight Schooner Xavier Caesar chianti Michael chemistry orchestra Czerny focaccia accident Bacchus edge Ghislane laugh Hugh '
  || 'Agnes sign tagliaro danger biaggi Jose bajador cabrillo dumber Phillip Rogier island sugar Holmsheim Asian Snider Schenker science '
  || 'nation Thomas Matthew Wright Wasserman Arnow Filipowicz breaux Zhao pizza which fetch 42', ' ')) w;
DROP EXTENSION fuzzystrmatch;

--@ differs: it comes from PostgreSQL 17
SET transaction_timeout = 0;
--@ differs: it comes from PostgreSQL 17
SET transaction_timeout = '1s';
--@ differs: they come from PostgreSQL 18
SELECT bool_and(u > before), min(substr(u::text, 15, 1)), uuidv7('-1 day') < uuidv7(), substr(uuidv4()::text, 15, 1)
  FROM (SELECT u, lag(u) OVER (ORDER BY i) AS before FROM (SELECT i, uuidv7() AS u FROM generate_series(1, 500) i) a) b;
--@ differs: it comes from PostgreSQL 18
SELECT uuidv7('-100 years');
CREATE FUNCTION uuidv7(at timestamptz DEFAULT now()) RETURNS uuid LANGUAGE plpgsql AS $$ BEGIN RETURN '00000000-0000-7000-8000-000000000000'; END $$;
SELECT uuidv7();
--@ differs: the hint names an alternative
CREATE INDEX ON ledger USING diskann (id);

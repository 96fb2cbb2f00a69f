-- Case under ICU depends on the context and the language.
CREATE TABLE phrase (id serial PRIMARY KEY, t text);
INSERT INTO phrase (t) VALUES ('Iİ iı'), ('ISPARTA istanbul'), ('Straße ßa ŉ ﬁn ǆa'), ('ΟΔΟΣ ΟΔΟΣ. Σ ΑΣ ΑΣΑ'), ('άέ Μάιος ήταν ΐ ᾳ Ἀθῆναι προϊόν'),
  ('o''neil foo_bar _x a.b 1a a-b 1.a 1,5a a1''b z'), ('ijs IJS'), ('Ì Í Ĩ ÌA J́'), ('և'), ('日本abc (é)'), ('ɤƛ'), (''), (NULL);
SELECT id, lower(t COLLATE "und-x-icu"), upper(t COLLATE "en-x-icu"), initcap(t COLLATE "de-x-icu") FROM phrase ORDER BY id;
SELECT id, lower(t COLLATE "tr-x-icu"), upper(t COLLATE "tr-x-icu"), initcap(t COLLATE "tr-x-icu") FROM phrase ORDER BY id;
SELECT id, lower(t COLLATE "lt-x-icu"), upper(lower(t COLLATE "lt-x-icu")), initcap(t COLLATE "lt-x-icu") FROM phrase ORDER BY id;
SELECT id, upper(t COLLATE "el-x-icu"), initcap(t COLLATE "nl-x-icu") FROM phrase ORDER BY id;
CREATE COLLATION azeri (provider = icu, locale = 'az');
SELECT lower('I' COLLATE azeri), upper('i' COLLATE azeri), 'I' ILIKE 'i' COLLATE azeri, lower('I'), upper('ß');
SELECT id, t ILIKE 'ısp%' COLLATE "tr-x-icu", t NOT ILIKE '%οδος %' COLLATE "en-x-icu", t COLLATE "tr-x-icu" ILIKE ANY ('{isp%,ıi%}') FROM phrase;
CREATE TABLE town (id int PRIMARY KEY, name varchar(20) COLLATE "tr-x-icu", code char(3) COLLATE "tr-x-icu", loud text GENERATED ALWAYS AS (upper(name)) STORED);
CREATE UNIQUE INDEX ON town (lower(name));
INSERT INTO town VALUES (1, 'Isparta', 'I'), (2, 'isparta', 'i'), (3, 'İzmir', 'İ');
INSERT INTO town VALUES (4, 'ısparta');
INSERT INTO town VALUES (4, 'izmir') ON CONFLICT (lower(name)) DO UPDATE SET code = 'IZ';
SELECT id, loud, lower(code), code ILIKE 'ı__' FROM town ORDER BY lower(name);
SELECT id FROM town WHERE lower(name) = 'ısparta';
SELECT lower(name), count(*) FROM town GROUP BY lower(name);
CREATE FUNCTION quiet(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN lower($1); END';
SELECT quiet(name), quiet('I'), quiet('ΑΣ' COLLATE "und-x-icu") FROM town;
-- The default of a database.
DROP DATABASE IF EXISTS diff_turkish;
CREATE DATABASE diff_turkish TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'tr';
--@ session t in diff_turkish
CREATE EXTENSION pg_trgm;
CREATE EXTENSION citext;
CREATE TABLE town (id int PRIMARY KEY, name text, mail citext UNIQUE);
CREATE INDEX ON town USING gin (name gin_trgm_ops);
INSERT INTO town VALUES (1, 'Isparta', 'Ab'), (2, 'isparta', 'b'), (3, 'ANKARA', 'C');
CREATE FUNCTION loud(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN upper($1); END';
SELECT lower(name), loud(name), upper('i'), lower(name COLLATE "C") FROM town;
SELECT id FROM town WHERE name ILIKE 'ısparta%';
--@ params %kara
SELECT id FROM town WHERE name ILIKE $1;
SELECT id FROM town WHERE mail > 'AB' AND mail LIKE '_' ORDER BY mail;
INSERT INTO town VALUES (4, 'Iğdır', 'Iz');
SELECT id FROM town WHERE lower(mail) < 'i' ORDER BY lower(mail) DESC;
--@ session a
DROP DATABASE diff_turkish WITH (FORCE);

--@ extension citext
-- Under COLLATE "C", patterns and searches of citext ignore only the case of ASCII. Its equality is that of the database.
CREATE TABLE word (id int PRIMARY KEY, w citext COLLATE "C", plain citext);
INSERT INTO word VALUES (1, 'École', 'École'), (2, 'éCOLE', 'éCOLE'), (3, 'Ecole', 'Ecole');
SELECT id, w = 'école', w LIKE 'école', w NOT LIKE 'ecole', w ILIKE 'école', w LIKE 'éc%'::text, plain LIKE 'école', plain LIKE 'école' COLLATE "C" FROM word;
SELECT id, w ~ 'éc', w !~ 'ec', w ~* 'éc', w ~ '^\w', w SIMILAR TO 'éco%', w LIKE ANY (ARRAY['éc%', 'x']), w ~ ALL (ARRAY['é', 'cole']::citext[]) FROM word;
SELECT id, strpos(w, 'éc'::citext), replace(w, 'éc'::citext, 'ü'::citext), split_part(w, 'éc'::citext, 1), translate(w, 'éc'::citext, 'üx') FROM word;
SELECT id, regexp_match(w, 'éc'::citext), regexp_replace(w, 'éc'::citext, 'ü'), regexp_replace(w, 'éc'::citext, 'ü', 'c'), regexp_split_to_array(w, 'éc'::citext) FROM word;
SELECT id, regexp_matches(w, 'é?c'::citext) FROM word;
SELECT id, regexp_matches(w, 'é?c'::citext, 'c') FROM word;
SELECT id, regexp_split_to_table(w, 'éc'::citext) FROM word;
SELECT id, texticlike(w, 'école'::citext), texticlike(w::text, 'école'), texticregexeq(w::text, 'éc'), textregexeq(w::text, '^\w') FROM word;
SELECT regexp_like('A', 'a', 'ic'), regexp_like('A', 'a', 'ci');

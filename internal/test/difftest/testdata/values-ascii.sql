--@ extension pg_trgm
-- A column's COLLATE "C".
CREATE TABLE term (id int PRIMARY KEY, w text COLLATE "C", n name, plain text);
CREATE UNIQUE INDEX ON term (lower(w));
CREATE INDEX ON term USING gin (w gin_trgm_ops);
INSERT INTO term VALUES (1, 'ÉCOLE élan', 'ÉA', 'É'), (2, 'école élan', 'éa', 'é'), (3, 'Plain', 'N', 'P');
SELECT lower(w), upper(w), initcap(w), lower(n), lower(plain), lower(w || plain), lower(w COLLATE "default"), lower('É'::name) FROM term;
SELECT id FROM term WHERE lower(w) = 'École élan';
SELECT id FROM term WHERE w ILIKE '%école%';
SELECT id FROM term WHERE w ~* 'COLE\W\Wlan';
SELECT w ~ '^\w', w SIMILAR TO '\w%', n ILIKE 'éA', regexp_replace(w, '\w', '-', 'g'), substring(w SIMILAR '%#"\w+#"' ESCAPE '#') FROM term;
SELECT id, regexp_matches(w, '(\w+)', 'g') FROM term;
SELECT id, t FROM term, regexp_split_to_table(w, '\W+') t;
SELECT * FROM regexp_split_to_table('aéb' COLLATE "C", '\W');
SELECT upper(max(w)), upper((SELECT w FROM term WHERE id = 2)) FROM term;
SELECT upper(x), upper(y) FROM (SELECT w, lag(w) OVER (ORDER BY id) FROM term) s (x, y);
CREATE VIEW terms AS SELECT w || '' AS v FROM term;
SELECT upper(v), count(*) FROM terms GROUP BY v;
CREATE FUNCTION loud(t text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT upper(t)';
CREATE FUNCTION louder(t text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN upper(t); END';
SELECT loud(w), louder(w), loud(plain), louder(plain) FROM term;
CREATE INDEX ON term (louder(w));
SELECT id FROM term WHERE louder(w) = 'éCOLE éLAN';
ALTER TABLE term ADD g text GENERATED ALWAYS AS (upper(w)) STORED, ADD CHECK (lower(w) <> 'ä');
INSERT INTO term VALUES (4, 'Ä') RETURNING g;
UPDATE term SET plain = upper(w) WHERE id = 2 RETURNING plain, g;

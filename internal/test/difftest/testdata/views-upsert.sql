-- INSERT … ON CONFLICT through a view, whose columns have other names and another order.
CREATE TABLE people (id int PRIMARY KEY, email text UNIQUE, nick text DEFAULT 'me', n int DEFAULT 1);
CREATE VIEW members AS SELECT email AS mail, id AS no, n, upper(nick) AS shown FROM people;
INSERT INTO members (no, mail) VALUES (1, 'a') ON CONFLICT (no) DO NOTHING;
INSERT INTO members (no, mail) VALUES (1, 'b') ON CONFLICT (no) DO NOTHING;
INSERT INTO members (no, mail) VALUES (1, 'b') ON CONFLICT (no) DO UPDATE SET mail = excluded.mail RETURNING *;
INSERT INTO members AS m (no, mail, n) VALUES (1, 'c', 5), (2, 'd', 6) ON CONFLICT (no) DO UPDATE SET mail = excluded.mail || m.mail || excluded.shown, n = m.n + excluded.n RETURNING no, mail, n;
INSERT INTO members (no, mail) VALUES (9, 'd') ON CONFLICT (mail) DO UPDATE SET n = members.n * 10 WHERE members.no = 2 RETURNING no, mail, n;
INSERT INTO members (no, mail) VALUES (9, 'd') ON CONFLICT (email) DO NOTHING;
INSERT INTO members (no, mail) VALUES (2, 'x') ON CONFLICT ON CONSTRAINT people_pkey DO UPDATE SET mail = DEFAULT RETURNING *;
INSERT INTO members (no, mail) VALUES (2, 'x') ON CONFLICT (no) DO UPDATE SET shown = 'x';
INSERT INTO members (no, mail) VALUES (2, 'x') ON CONFLICT (no) DO UPDATE SET mail = people.email;
CREATE VIEW few AS SELECT no, mail FROM members WHERE no < 10;
CREATE VIEW all_of_them AS SELECT no, mail FROM members;
INSERT INTO all_of_them VALUES (2, 'y') ON CONFLICT (no) DO UPDATE SET mail = excluded.mail RETURNING *;
INSERT INTO few VALUES (20, 'z') ON CONFLICT (no) DO NOTHING;
--@ differs: no ON CONFLICT DO UPDATE through a view with a condition
INSERT INTO few VALUES (2, 'y') ON CONFLICT (no) DO UPDATE SET mail = excluded.mail RETURNING *;
CREATE VIEW strict AS SELECT id, email FROM people WHERE id < 10 WITH CHECK OPTION;
INSERT INTO strict VALUES (3, 'q') ON CONFLICT (id) DO NOTHING;
-- CHECK OPTION judges the row that is stored, not the one that is proposed.
INSERT INTO strict VALUES (32, 'q') ON CONFLICT DO NOTHING;
INSERT INTO strict VALUES (33, 'r') ON CONFLICT DO NOTHING;
CREATE TABLE plain (id int PRIMARY KEY, code varchar(2));
CREATE VIEW low AS SELECT * FROM plain WHERE id < 10 WITH CHECK OPTION;
INSERT INTO low VALUES (35) ON CONFLICT DO NOTHING;
UPDATE low SET code = 'long';
SELECT * FROM plain;
-- What the catalog says of writing through views.
CREATE VIEW computed AS SELECT shown, no + 1 AS next FROM members;
CREATE VIEW counted AS SELECT count(*) FROM plain;
CREATE VIEW renamed AS SELECT p.a, p.code || '' AS b FROM plain p (a);
CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
CREATE TRIGGER nothing INSTEAD OF INSERT OR DELETE ON counted FOR EACH ROW EXECUTE FUNCTION nothing();
SELECT table_name, is_updatable, is_insertable_into, is_trigger_updatable, is_trigger_deletable, is_trigger_insertable_into,
  pg_relation_is_updatable(table_name::text::regclass, true) FROM information_schema.views WHERE table_schema = current_schema();
SELECT table_name, column_name, is_updatable FROM information_schema.columns WHERE table_schema = current_schema();
SELECT * FROM people ORDER BY id;

-- The view's privileges are the user's matter, those of the table its owner's.
DROP ROLE IF EXISTS diff_upserter;
CREATE ROLE diff_upserter;
GRANT USAGE ON SCHEMA diff_views_upsert TO diff_upserter;
GRANT SELECT, INSERT ON members TO diff_upserter;
SET SESSION AUTHORIZATION diff_upserter;
INSERT INTO members (no, mail) VALUES (1, 'n') ON CONFLICT (no) DO NOTHING;
INSERT INTO members (no, mail) VALUES (1, 'n') ON CONFLICT (no) DO UPDATE SET mail = 'n';
RESET SESSION AUTHORIZATION;
GRANT UPDATE (mail) ON members TO diff_upserter;
SET SESSION AUTHORIZATION diff_upserter;
INSERT INTO members (no, mail) VALUES (1, 'n') ON CONFLICT (no) DO UPDATE SET mail = 'n';
INSERT INTO members (no, mail) VALUES (1, 'n') ON CONFLICT (no) DO UPDATE SET n = 3;
RESET SESSION AUTHORIZATION;
DROP OWNED BY diff_upserter;
DROP ROLE diff_upserter;

-- xmax beside another column in one expression.
INSERT INTO plain VALUES (3) ON CONFLICT DO NOTHING;
INSERT INTO plain VALUES (3), (4) ON CONFLICT (id) DO UPDATE SET code = 'y' RETURNING CASE WHEN xmax = 0 THEN id END;

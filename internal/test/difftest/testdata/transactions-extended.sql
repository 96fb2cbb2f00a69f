-- In a block, a statement of the extended protocol that fires a trigger, calls a function or
-- notifies keeps what the statements before it have written.
CREATE TABLE plain (id int PRIMARY KEY);
CREATE TABLE watched (id int PRIMARY KEY);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO plain VALUES (NEW.id + 100); RETURN NEW; END $$;
CREATE TRIGGER note AFTER INSERT ON watched FOR EACH ROW EXECUTE FUNCTION note();
CREATE FUNCTION counted(int) RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT count(*) FROM plain WHERE id < $1); END $$;
BEGIN;
--@ params 1
INSERT INTO plain VALUES ($1);
--@ params 1
INSERT INTO watched VALUES ($1);
COMMIT;
BEGIN;
--@ params 2
INSERT INTO plain VALUES ($1);
--@ params 100
SELECT counted($1);
COMMIT;
--@ binary
BEGIN;
--@ params 3
INSERT INTO plain VALUES ($1);
--@ params channel
SELECT pg_notify($1, 'x');
COMMIT;
SELECT id FROM plain ORDER BY id;

-- Recursive queries, VALUES, joins and the columns of functions keep their domains.
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE DOMAIN label AS text NOT NULL;
CREATE DOMAIN mail AS varchar(20);
CREATE TABLE stock (id int PRIMARY KEY, amount positive, name label, contact mail);
INSERT INTO stock VALUES (1, 1, 'a', 'A@x'), (2, 20, 'b', 'b@X');
WITH RECURSIVE r (n, seen) AS (SELECT amount, '' FROM stock WHERE id = 1 UNION ALL SELECT (n + 1)::positive, pg_typeof(n)::text FROM r WHERE n < 2)
  SELECT *, pg_typeof(n) FROM r;
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT (n + 1)::positive FROM r WHERE n < 2) SELECT pg_typeof(n) FROM r;
SELECT pg_typeof(a), pg_typeof(b) FROM (VALUES (1::positive, 1::positive), (2::positive, 2)) v (a, b);
SELECT pg_typeof(amount) FROM stock FULL JOIN stock other USING (amount);
SELECT pg_typeof(amount) FROM stock RIGHT JOIN stock other USING (amount);
CREATE FUNCTION listed() RETURNS TABLE (amount positive, name label) LANGUAGE sql AS $$
  SELECT a.amount, b.name FROM stock a LEFT JOIN stock b ON b.id = a.id + 1 $$;
CREATE FUNCTION paired(x anyelement) RETURNS TABLE (a anyelement, b anyarray, n int) LANGUAGE sql STABLE AS $$ SELECT x, ARRAY[x], 2 $$;
CREATE FUNCTION stocked() RETURNS SETOF stock LANGUAGE sql STABLE AS $$ SELECT * FROM stock $$;
SELECT *, pg_typeof(amount), pg_typeof(name) FROM listed();
SELECT pg_typeof(a), pg_typeof(b), pg_typeof(n) FROM stock, paired(amount);
SELECT pg_typeof((paired(amount)).a) FROM stock;
SELECT pg_typeof(amount) FROM (SELECT (listed()).*) s;
SELECT pg_typeof(amount) FROM stocked();
--@ differs: a NULL cannot be stored in a NOT NULL domain
CREATE TABLE with_null AS SELECT * FROM listed();
CREATE TABLE copied AS SELECT * FROM listed() WHERE name IS NOT NULL;
INSERT INTO copied VALUES (-1, 'x');
INSERT INTO copied VALUES (1, NULL);
-- The columns of a function's result are checked.
CREATE FUNCTION shifted(n int) RETURNS TABLE (amount positive, id int) LANGUAGE sql STABLE AS $$ SELECT amount + n, id FROM stock $$;
CREATE FUNCTION negated(x anyelement, OUT a anyelement, OUT b int) LANGUAGE sql AS $$ SELECT -x, 2 $$;
CREATE FUNCTION emptied() RETURNS SETOF stock LANGUAGE sql STABLE AS $$ SELECT id, 0, name, contact FROM stock $$;
SELECT * FROM shifted(1);
SELECT * FROM shifted(-1);
SELECT * FROM negated(1);
SELECT * FROM negated(1::positive);
SELECT * FROM emptied();
-- A function in SQL is as immutable as its body, if it gets columns of the domains of its parameters.
CREATE FUNCTION doubled(x positive) RETURNS int LANGUAGE sql AS $$ SELECT x * 2 $$;
CREATE FUNCTION folded(x mail) RETURNS text LANGUAGE sql AS $$ SELECT lower(x) $$;
CREATE UNIQUE INDEX ON stock (doubled(amount));
CREATE UNIQUE INDEX ON stock (folded(contact));
INSERT INTO stock VALUES (3, 20, 'c', 'c@x');
INSERT INTO stock VALUES (3, 30, 'c', 'a@X');
SELECT id, pg_typeof(folded(contact)) FROM stock WHERE doubled(amount) = 40 AND folded(contact) = 'b@x';
SELECT doubled(-id) FROM stock;
SELECT doubled(id) FROM (SELECT -id AS id FROM stock) s;
ALTER TABLE stock ADD twice int GENERATED ALWAYS AS (doubled(amount)) STORED;
ALTER DOMAIN mail ADD CHECK (VALUE LIKE '%@%');
INSERT INTO stock VALUES (3, 30, 'c', 'a@X');
INSERT INTO stock VALUES (3, 30, 'c', 'c@X') RETURNING *;
SELECT id FROM stock WHERE folded(contact) = 'c@x';
SELECT folded('x');

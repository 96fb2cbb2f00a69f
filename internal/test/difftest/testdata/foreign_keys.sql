-- Foreign keys: definition, checks, actions, deferral, what depends on them.

-- Definition and its faults.
CREATE TABLE p (id int PRIMARY KEY, note text);
CREATE TABLE pk2 (a int, b int, note text, PRIMARY KEY (a, b));
CREATE TABLE c1 (id int PRIMARY KEY, p int REFERENCES p);
CREATE TABLE c2 (id int PRIMARY KEY, a int, b int, CONSTRAINT ab FOREIGN KEY (a, b) REFERENCES pk2);
CREATE TABLE bad (p int REFERENCES nowhere);
CREATE TABLE bad (p text REFERENCES p);
CREATE TABLE bad (p numeric REFERENCES p);
CREATE TABLE bad (p bool REFERENCES p (id));
CREATE TABLE bad (p int REFERENCES p (note));
CREATE TABLE bad (p int REFERENCES p (nothing));
CREATE TABLE bad (p int, FOREIGN KEY (q) REFERENCES p);
CREATE TABLE bad (a int, b int, FOREIGN KEY (a, b) REFERENCES p);
CREATE TABLE bad (a int, b int, FOREIGN KEY (a) REFERENCES pk2);
CREATE TABLE bad (a int, b int, FOREIGN KEY (a, b) REFERENCES pk2 (a, a));
CREATE TABLE bad (a int, b int, FOREIGN KEY (a, b) REFERENCES pk2 (a, note));
CREATE TABLE nopk (x int);
CREATE TABLE bad (x int REFERENCES nopk);
CREATE VIEW v AS SELECT 1 AS id;
CREATE TABLE bad (x int REFERENCES v);
CREATE TABLE bad (x int, y int REFERENCES p ON DELETE SET NULL (x));
CREATE TABLE bad (x int REFERENCES p INITIALLY DEFERRED NOT DEFERRABLE);
CREATE TABLE bad (x int, y int GENERATED ALWAYS AS (x) STORED REFERENCES p ON DELETE SET NULL);
CREATE TABLE bad (x int, y int GENERATED ALWAYS AS (x) STORED REFERENCES p ON UPDATE CASCADE);
CREATE TABLE many (id bigint PRIMARY KEY, p smallint REFERENCES p (id), q bigint CONSTRAINT named REFERENCES p (id) ON DELETE CASCADE ON UPDATE SET NULL);
SELECT conname, contype, condeferrable, condeferred, convalidated, confupdtype, confdeltype, confmatchtype, conkey, confkey, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'f' AND conrelid IN ('c1'::regclass, 'c2'::regclass, 'many'::regclass) ORDER BY conname;
SELECT conname, confrelid::regclass, conindid::regclass FROM pg_constraint WHERE contype = 'f' AND conrelid IN ('c1'::regclass, 'c2'::regclass, 'many'::regclass) ORDER BY conname;
SELECT constraint_name, unique_constraint_name, match_option, update_rule, delete_rule FROM information_schema.referential_constraints WHERE constraint_schema = current_schema ORDER BY 1;
SELECT constraint_name, table_name, column_name, ordinal_position, position_in_unique_constraint FROM information_schema.key_column_usage WHERE constraint_schema = current_schema AND table_name IN ('c1', 'c2', 'many') ORDER BY 1, 4;
SELECT constraint_name, constraint_type, is_deferrable, initially_deferred FROM information_schema.table_constraints WHERE constraint_schema = current_schema AND constraint_type = 'FOREIGN KEY' ORDER BY 1;
SELECT relname, relhastriggers FROM pg_class WHERE relname IN ('p', 'c1', 'nopk') AND relnamespace = current_schema::regnamespace ORDER BY 1;
DROP TABLE many, nopk;
DROP VIEW v;

-- Rows must point to rows that are there.
INSERT INTO p VALUES (1, 'one'), (2, 'two'), (3, 'three');
INSERT INTO c1 VALUES (1, 1), (2, NULL);
INSERT INTO c1 VALUES (3, 4);
INSERT INTO c1 VALUES (4, 1), (5, 9), (6, 8);
UPDATE c1 SET p = 7 WHERE id = 1;
UPDATE c1 SET p = 2 WHERE id = 1;
UPDATE c1 SET id = 10 WHERE id = 1;
SELECT * FROM c1 ORDER BY id;
DELETE FROM p WHERE id = 2;
DELETE FROM p WHERE id = 3;
UPDATE p SET id = 20 WHERE id = 2;
UPDATE p SET id = 30 WHERE id = 1;
UPDATE p SET note = 'changed' WHERE id = 2;
DELETE FROM p;
SELECT * FROM p ORDER BY id;
INSERT INTO pk2 VALUES (1, 1), (1, 2), (2, 1);
INSERT INTO c2 VALUES (1, 1, 1), (2, 1, NULL), (3, NULL, 9), (4, NULL, NULL);
INSERT INTO c2 VALUES (5, 2, 2);
INSERT INTO c2 VALUES (6, 2, 1), (7, 1, 2), (8, 9, 9);
UPDATE c2 SET b = 2 WHERE id = 1;
UPDATE c2 SET b = 3 WHERE id = 1;
DELETE FROM pk2 WHERE a = 1;
DELETE FROM pk2 WHERE a = 2;
DELETE FROM pk2 WHERE b = 1;
SELECT * FROM c2 ORDER BY id;
SELECT * FROM pk2 ORDER BY a, b;
INSERT INTO c1 SELECT i, i % 3 FROM generate_series(100, 110) i;
INSERT INTO c1 SELECT i, i % 2 * 29 + 1 FROM generate_series(100, 110) i;
SELECT count(*), sum(p) FROM c1;
INSERT INTO c1 VALUES (500, 30) RETURNING *;
INSERT INTO c1 VALUES (501, 31) RETURNING *;
INSERT INTO c1 VALUES (500, 77) ON CONFLICT (id) DO NOTHING;
INSERT INTO c1 VALUES (500, 77) ON CONFLICT (id) DO UPDATE SET p = excluded.p;
INSERT INTO c1 VALUES (500, 77) ON CONFLICT (id) DO UPDATE SET p = 2;
INSERT INTO c1 VALUES (502, 77) ON CONFLICT (id) DO UPDATE SET p = 2;
INSERT INTO p VALUES (2, 'x') ON CONFLICT (id) DO UPDATE SET id = 21;
INSERT INTO p VALUES (30, 'x') ON CONFLICT (id) DO UPDATE SET note = excluded.note;
SELECT * FROM c1 WHERE id >= 500;
WITH new AS (INSERT INTO p VALUES (40, 'forty') RETURNING id) INSERT INTO c1 SELECT 600, id FROM new;
WITH gone AS (DELETE FROM c1 WHERE p = 40 RETURNING p) DELETE FROM p USING gone WHERE p.id = gone.p;
SELECT count(*) FROM p WHERE id = 40;
BEGIN;
DELETE FROM c1 WHERE id = 500;
SAVEPOINT s;
INSERT INTO c1 VALUES (700, 99);
ROLLBACK TO s;
INSERT INTO c1 VALUES (701, 2);
COMMIT;
SELECT id FROM c1 WHERE id IN (500, 700, 701);
COPY c1 FROM STDIN;
800	2
801	\N
\.
COPY c1 FROM STDIN;
810	2
811	55
\.
SELECT count(*) FROM c1 WHERE id >= 800;
PREPARE ins (int, int) AS INSERT INTO c1 VALUES ($1, $2);
EXECUTE ins (820, 2);
EXECUTE ins (821, 56);
--@ params 822 | 57
INSERT INTO c1 VALUES ($1, $2);
--@ params 822 | 2
INSERT INTO c1 VALUES ($1, $2) RETURNING id;
EXPLAIN (COSTS OFF, ANALYZE, TIMING OFF, SUMMARY OFF) INSERT INTO c1 VALUES (823, 58);
DROP TABLE c1, c2, pk2, p;

-- Actions.
CREATE TABLE p (id int PRIMARY KEY, k int);
CREATE TABLE cascaded (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE);
CREATE TABLE leaf (id int PRIMARY KEY, c int REFERENCES cascaded ON DELETE CASCADE);
CREATE TABLE nulled (id int PRIMARY KEY, p int REFERENCES p ON DELETE SET NULL ON UPDATE SET NULL);
CREATE TABLE defaulted (id int PRIMARY KEY, p int DEFAULT 0 REFERENCES p ON DELETE SET DEFAULT ON UPDATE SET DEFAULT);
INSERT INTO p SELECT i, i * 10 FROM generate_series(0, 9) i;
INSERT INTO cascaded SELECT i, i % 5 FROM generate_series(1, 20) i;
INSERT INTO leaf SELECT i, i % 20 + 1 FROM generate_series(1, 40) i;
INSERT INTO nulled SELECT i, i % 5 FROM generate_series(1, 10) i;
INSERT INTO defaulted SELECT i, i % 5 FROM generate_series(1, 10) i;
DELETE FROM p WHERE id = 1;
SELECT count(*), min(p), max(p) FROM cascaded;
SELECT count(*) FROM leaf;
SELECT * FROM nulled ORDER BY id;
SELECT * FROM defaulted ORDER BY id;
UPDATE p SET id = 12 WHERE id = 2;
SELECT p, count(*) FROM cascaded GROUP BY p ORDER BY p;
SELECT p, count(*) FROM nulled GROUP BY p ORDER BY p;
SELECT p, count(*) FROM defaulted GROUP BY p ORDER BY p;
UPDATE p SET id = id + 100 WHERE id >= 3;
SELECT p, count(*) FROM cascaded GROUP BY p ORDER BY p;
DELETE FROM p WHERE id = 0;
SELECT p, count(*) FROM defaulted GROUP BY p ORDER BY p;
DELETE FROM defaulted;
DELETE FROM p;
SELECT (SELECT count(*) FROM cascaded), (SELECT count(*) FROM leaf), (SELECT count(*) FROM nulled WHERE p IS NULL);
DROP TABLE leaf, cascaded, nulled, defaulted, p;
CREATE TABLE p (a int, b int, PRIMARY KEY (a, b));
CREATE TABLE somecols (id int PRIMARY KEY, a int, b int DEFAULT 5, FOREIGN KEY (a, b) REFERENCES p ON DELETE SET NULL (b));
CREATE TABLE dflt (id int PRIMARY KEY, a int DEFAULT 1, b int DEFAULT 5, FOREIGN KEY (a, b) REFERENCES p ON DELETE SET DEFAULT (b));
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid IN ('somecols'::regclass, 'dflt'::regclass) AND contype = 'f' ORDER BY conname;
INSERT INTO p VALUES (1, 1), (1, 5), (2, 2);
INSERT INTO somecols VALUES (1, 1, 1), (2, 2, 2);
INSERT INTO dflt VALUES (1, 1, 1), (2, 2, 2);
DELETE FROM p WHERE a = 1 AND b = 1;
SELECT * FROM somecols ORDER BY id;
SELECT * FROM dflt ORDER BY id;
DELETE FROM p WHERE a = 2;
DROP TABLE somecols, dflt, p;
CREATE TABLE p (id int PRIMARY KEY);
CREATE TABLE needed (id int PRIMARY KEY, p int NOT NULL REFERENCES p ON DELETE SET NULL);
INSERT INTO p VALUES (1);
INSERT INTO needed VALUES (1, 1);
DELETE FROM p;
CREATE TABLE restricted (id int PRIMARY KEY, p int REFERENCES p ON DELETE RESTRICT ON UPDATE RESTRICT);
DELETE FROM needed;
INSERT INTO restricted VALUES (1, 1);
DELETE FROM p;
UPDATE p SET id = 2;
UPDATE p SET id = 1;
DROP TABLE restricted, needed, p;

-- Diamonds and what comes first.
CREATE TABLE a (id int PRIMARY KEY);
CREATE TABLE b (id int PRIMARY KEY, a int REFERENCES a ON DELETE CASCADE);
CREATE TABLE c (id int PRIMARY KEY, a int REFERENCES a ON DELETE CASCADE, b int REFERENCES b);
INSERT INTO a VALUES (1), (2);
INSERT INTO b VALUES (1, 1), (2, 2);
INSERT INTO c VALUES (1, 1, 1), (2, 2, 2);
DELETE FROM a WHERE id = 1;
SELECT (SELECT count(*) FROM a), (SELECT count(*) FROM b), (SELECT count(*) FROM c);
UPDATE c SET a = NULL;
DELETE FROM a;
DROP TABLE c, b, a;

-- Self-references and cycles.
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON DELETE CASCADE);
INSERT INTO tree VALUES (2, 1), (1, NULL), (3, 2), (4, 4);
INSERT INTO tree SELECT i, i + 1 FROM generate_series(10, 400) i UNION ALL SELECT 401, NULL;
INSERT INTO tree VALUES (5, 6);
SELECT count(*) FROM tree;
DELETE FROM tree WHERE id = 4;
DELETE FROM tree WHERE id = 400;
SELECT * FROM tree ORDER BY id;
DELETE FROM tree WHERE id = 1;
SELECT * FROM tree ORDER BY id;
DROP TABLE tree;
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON UPDATE CASCADE);
INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2), (4, 2);
DELETE FROM tree WHERE id = 2;
DELETE FROM tree WHERE id IN (2, 3, 4);
DELETE FROM tree;
INSERT INTO tree VALUES (1, 1), (2, 1);
UPDATE tree SET id = 5 WHERE id = 1;
SELECT * FROM tree ORDER BY id;
DELETE FROM tree;
COPY tree FROM STDIN;
3	2
2	1
1	\N
\.
SELECT * FROM tree ORDER BY id;
DROP TABLE tree;
CREATE TABLE hen (id int PRIMARY KEY, egg int);
CREATE TABLE egg (id int PRIMARY KEY, hen int REFERENCES hen DEFERRABLE INITIALLY DEFERRED);
ALTER TABLE hen ADD FOREIGN KEY (egg) REFERENCES egg ON DELETE CASCADE;
ALTER TABLE egg ADD CONSTRAINT back FOREIGN KEY (hen) REFERENCES hen ON DELETE CASCADE;
BEGIN;
INSERT INTO hen VALUES (1, NULL);
INSERT INTO egg VALUES (1, 1);
UPDATE hen SET egg = 1;
COMMIT;
DELETE FROM hen;
SELECT (SELECT count(*) FROM hen), (SELECT count(*) FROM egg);
DROP TABLE hen;
DROP TABLE hen CASCADE;
INSERT INTO egg VALUES (9, 9);
DROP TABLE egg;

-- MATCH FULL.
CREATE TABLE p (a int, b int, PRIMARY KEY (a, b));
CREATE TABLE c (id int PRIMARY KEY, a int, b int, FOREIGN KEY (a, b) REFERENCES p MATCH FULL ON DELETE SET NULL);
INSERT INTO p VALUES (1, 1);
INSERT INTO c VALUES (1, 1, 1), (2, NULL, NULL);
INSERT INTO c VALUES (3, 1, NULL);
INSERT INTO c VALUES (3, 1, 2);
UPDATE c SET a = NULL WHERE id = 1;
DELETE FROM p;
SELECT * FROM c ORDER BY id;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'c'::regclass AND contype = 'f';
CREATE TABLE d (id int PRIMARY KEY, a int, b int);
INSERT INTO d VALUES (1, 1, NULL);
ALTER TABLE d ADD FOREIGN KEY (a, b) REFERENCES p MATCH FULL;
ALTER TABLE d ADD FOREIGN KEY (a, b) REFERENCES p MATCH PARTIAL;
DROP TABLE c, d, p;

-- Deferral.
CREATE TABLE p (id int PRIMARY KEY);
CREATE TABLE c (id int PRIMARY KEY, p int CONSTRAINT late REFERENCES p DEFERRABLE INITIALLY DEFERRED, q int CONSTRAINT soon REFERENCES p DEFERRABLE, r int CONSTRAINT always REFERENCES p);
INSERT INTO c VALUES (1, 1, NULL, NULL);
BEGIN;
INSERT INTO c VALUES (1, 1, NULL, NULL);
INSERT INTO p VALUES (1);
COMMIT;
BEGIN;
INSERT INTO c VALUES (2, 2, NULL, NULL);
COMMIT;
SELECT * FROM c;
BEGIN;
INSERT INTO c VALUES (2, NULL, 2, NULL);
COMMIT;
BEGIN;
SET CONSTRAINTS soon DEFERRED;
INSERT INTO c VALUES (2, NULL, 2, NULL);
INSERT INTO p VALUES (2);
SET CONSTRAINTS soon IMMEDIATE;
INSERT INTO c VALUES (3, NULL, 3, NULL);
ROLLBACK;
BEGIN;
SET CONSTRAINTS ALL DEFERRED;
INSERT INTO c VALUES (2, 2, 2, NULL);
SET CONSTRAINTS ALL IMMEDIATE;
ROLLBACK;
BEGIN;
SET CONSTRAINTS ALL IMMEDIATE;
INSERT INTO c VALUES (2, 2, NULL, NULL);
ROLLBACK;
BEGIN;
SET CONSTRAINTS ALL DEFERRED;
INSERT INTO c VALUES (2, NULL, NULL, 2);
ROLLBACK;
BEGIN;
SET CONSTRAINTS always DEFERRED;
ROLLBACK;
BEGIN;
SET CONSTRAINTS nothing DEFERRED;
ROLLBACK;
SET CONSTRAINTS ALL DEFERRED;
BEGIN;
INSERT INTO c VALUES (5, 5, NULL, NULL);
DELETE FROM c WHERE id = 5;
COMMIT;
BEGIN;
DELETE FROM p WHERE id = 1;
INSERT INTO p VALUES (1);
COMMIT;
BEGIN;
DELETE FROM p WHERE id = 1;
COMMIT;
BEGIN;
DELETE FROM p WHERE id = 1;
DELETE FROM c;
COMMIT;
SELECT (SELECT count(*) FROM p), (SELECT count(*) FROM c);
BEGIN;
INSERT INTO c VALUES (5, 5, NULL, NULL);
SAVEPOINT s;
INSERT INTO p VALUES (5);
SET CONSTRAINTS ALL IMMEDIATE;
ROLLBACK TO s;
COMMIT;
BEGIN;
SAVEPOINT s;
INSERT INTO c VALUES (5, 5, NULL, NULL);
ROLLBACK TO s;
COMMIT;
BEGIN;
INSERT INTO c VALUES (6, 6, NULL, NULL);
UPDATE c SET p = NULL WHERE id = 6;
COMMIT;
SELECT * FROM c ORDER BY id;
ALTER TABLE c ALTER CONSTRAINT late NOT DEFERRABLE;
INSERT INTO c VALUES (7, 7, NULL, NULL);
ALTER TABLE c ALTER CONSTRAINT always DEFERRABLE INITIALLY DEFERRED;
ALTER TABLE c ALTER CONSTRAINT c_pkey DEFERRABLE;
ALTER TABLE c ALTER CONSTRAINT nothing DEFERRABLE;
SELECT conname, condeferrable, condeferred FROM pg_constraint WHERE conrelid = 'c'::regclass AND contype = 'f' ORDER BY 1;
BEGIN;
INSERT INTO c VALUES (8, NULL, NULL, 8);
INSERT INTO p VALUES (8);
COMMIT;
DROP TABLE c, p;
CREATE TABLE p (id int PRIMARY KEY);
CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED);
INSERT INTO p VALUES (1), (2);
INSERT INTO c VALUES (1, 1), (2, 2);
BEGIN;
DELETE FROM p WHERE id = 1;
SELECT * FROM c;
COMMIT;
CREATE TABLE d (id int PRIMARY KEY, p int REFERENCES p ON DELETE RESTRICT DEFERRABLE INITIALLY DEFERRED);
INSERT INTO d VALUES (1, 2);
BEGIN;
DELETE FROM p WHERE id = 2;
ROLLBACK;
DROP TABLE c, d, p;

-- ALTER TABLE, NOT VALID, dropping.
CREATE TABLE p (id int PRIMARY KEY, code text);
CREATE TABLE c (id int PRIMARY KEY, p int);
INSERT INTO p VALUES (1), (2);
INSERT INTO c VALUES (1, 1), (2, 7), (3, NULL);
ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES p;
ALTER TABLE c ADD CONSTRAINT cp FOREIGN KEY (p) REFERENCES p NOT VALID;
ALTER TABLE c ADD CONSTRAINT cp FOREIGN KEY (p) REFERENCES p;
SELECT conname, convalidated, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'c'::regclass AND contype = 'f';
INSERT INTO c VALUES (4, 8);
UPDATE c SET id = 20 WHERE id = 2;
UPDATE c SET p = 7 WHERE id = 20;
UPDATE c SET p = 8 WHERE id = 20;
ALTER TABLE c VALIDATE CONSTRAINT cp;
UPDATE c SET p = 2 WHERE id = 20;
ALTER TABLE c VALIDATE CONSTRAINT cp;
ALTER TABLE c VALIDATE CONSTRAINT cp;
ALTER TABLE c VALIDATE CONSTRAINT c_pkey;
ALTER TABLE c VALIDATE CONSTRAINT nothing;
SELECT conname, convalidated FROM pg_constraint WHERE conrelid = 'c'::regclass AND contype = 'f';
ALTER TABLE c RENAME CONSTRAINT cp TO renamed;
INSERT INTO c VALUES (4, 8);
ALTER TABLE p RENAME TO parent;
ALTER TABLE parent RENAME COLUMN id TO key;
ALTER TABLE c RENAME COLUMN p TO parent;
INSERT INTO c VALUES (4, 8);
DELETE FROM parent;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'c'::regclass AND contype = 'f';
DROP TABLE parent;
ALTER TABLE parent DROP CONSTRAINT parent_pkey;
TRUNCATE parent;
TRUNCATE parent, c;
INSERT INTO parent VALUES (1), (2);
INSERT INTO c VALUES (1, 1);
TRUNCATE parent CASCADE;
SELECT count(*) FROM c;
ALTER TABLE c DROP CONSTRAINT renamed;
ALTER TABLE c DROP CONSTRAINT renamed;
ALTER TABLE c DROP CONSTRAINT IF EXISTS renamed;
INSERT INTO c VALUES (4, 8);
TRUNCATE parent;
DELETE FROM c;
ALTER TABLE c ADD CONSTRAINT again FOREIGN KEY (parent) REFERENCES parent (key), ADD COLUMN other int REFERENCES parent;
INSERT INTO c (id, other) VALUES (1, 1);
ALTER TABLE c DROP COLUMN other;
ALTER TABLE c DROP COLUMN parent;
SELECT count(*) FROM pg_constraint WHERE conrelid = 'c'::regclass AND contype = 'f';
ALTER TABLE c ADD COLUMN p int REFERENCES parent DEFAULT 3;
INSERT INTO parent VALUES (3);
INSERT INTO c (id) VALUES (1);
ALTER TABLE c ADD COLUMN p int DEFAULT 4 REFERENCES parent;
ALTER TABLE c ADD COLUMN p int DEFAULT 3 REFERENCES parent;
SELECT * FROM c;
DROP TABLE parent CASCADE;
SELECT count(*) FROM pg_constraint WHERE conrelid = 'c'::regclass AND contype = 'f';
DROP TABLE c;
CREATE TABLE p (id int PRIMARY KEY);
CREATE TABLE c (id int PRIMARY KEY REFERENCES p);
CREATE TABLE d (id int PRIMARY KEY REFERENCES c);
DROP TABLE p, c;
DROP TABLE p, c, d;
CREATE SCHEMA fk_other;
CREATE TABLE fk_other.p (id int PRIMARY KEY);
CREATE TABLE c (id int REFERENCES fk_other.p);
DROP SCHEMA fk_other;
INSERT INTO c VALUES (1);
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'c'::regclass AND contype = 'f';
DROP SCHEMA fk_other CASCADE;
INSERT INTO c VALUES (1);
DROP TABLE c;

-- Types that are compared across.
CREATE TABLE pb (id bigint PRIMARY KEY);
CREATE TABLE ps (id smallint PRIMARY KEY);
CREATE TABLE pt (id text PRIMARY KEY);
CREATE TABLE pv (id varchar(10) PRIMARY KEY);
CREATE TABLE pn (id numeric PRIMARY KEY);
CREATE TABLE pd (id timestamp PRIMARY KEY);
CREATE TABLE pc (id char(5) PRIMARY KEY);
CREATE TABLE pu (id uuid PRIMARY KEY);
CREATE TABLE c (b int REFERENCES pb, s bigint REFERENCES ps, t varchar REFERENCES pt, v text REFERENCES pv, n int REFERENCES pn, n2 numeric(5,2) REFERENCES pn, d date REFERENCES pd, c char(8) REFERENCES pc, u uuid REFERENCES pu);
INSERT INTO pb VALUES (1), (5000000000);
INSERT INTO ps VALUES (1);
INSERT INTO pt VALUES ('x');
INSERT INTO pv VALUES ('x');
INSERT INTO pn VALUES (1.00), (2.5);
INSERT INTO pd VALUES ('2020-01-01'), ('2020-01-02 12:00');
INSERT INTO pc VALUES ('ab');
INSERT INTO pu VALUES ('00000000-0000-0000-0000-000000000001');
INSERT INTO c VALUES (1, 1, 'x', 'x', 1, 1, '2020-01-01', 'ab', '00000000-0000-0000-0000-000000000001');
INSERT INTO c (s) VALUES (70000);
INSERT INTO c (n) VALUES (2);
INSERT INTO c (n2) VALUES (2.5), (2.50);
INSERT INTO c (d) VALUES ('2020-01-02');
INSERT INTO c (c) VALUES ('ab   ');
INSERT INTO c (c) VALUES ('abc');
INSERT INTO c (v) VALUES ('a very long text that no varchar of ten has');
DELETE FROM pb WHERE id = 1;
DELETE FROM ps;
DELETE FROM pt;
DELETE FROM pv;
DELETE FROM pn WHERE id = 1;
DELETE FROM pd WHERE id = '2020-01-01';
DELETE FROM pd WHERE id = '2020-01-02 12:00';
DELETE FROM pc;
DELETE FROM pu;
DROP TABLE c, pb, ps, pt, pv, pn, pd, pc, pu;

-- Two sessions: what is pointed to cannot go, what goes cannot be pointed to.
CREATE TABLE p (id int PRIMARY KEY, note text);
CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p);
INSERT INTO p VALUES (1), (2), (3), (4), (5);
--@ session a
BEGIN;
INSERT INTO c VALUES (1, 1);
--@ session b
UPDATE p SET note = 'not blocked' WHERE id = 1;
--@ start
DELETE FROM p WHERE id = 1;
--@ session a
COMMIT;
--@ finish b
--@ session a
BEGIN;
DELETE FROM p WHERE id = 2;
--@ session b
--@ start
INSERT INTO c VALUES (2, 2);
--@ session a
COMMIT;
--@ finish b
--@ session a
BEGIN;
DELETE FROM p WHERE id = 3;
--@ session b
--@ start
INSERT INTO c VALUES (3, 3);
--@ session a
ROLLBACK;
--@ finish b
--@ session a
BEGIN;
INSERT INTO c VALUES (4, 4);
--@ session b
--@ start
DELETE FROM p WHERE id = 4;
--@ session a
ROLLBACK;
--@ finish b
--@ session a
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM c;
--@ session b
INSERT INTO c VALUES (5, 5);
--@ session a
DELETE FROM p WHERE id = 5;
ROLLBACK;
SELECT * FROM c ORDER BY id;
SELECT id FROM p ORDER BY id;
BEGIN;
UPDATE p SET note = 'held' WHERE id = 3;
--@ session b
INSERT INTO c VALUES (6, 3);
--@ session a
COMMIT;
DROP TABLE c;
CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE);
INSERT INTO c VALUES (1, 1);
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM c;
--@ session b
INSERT INTO c VALUES (2, 1);
--@ session a
DELETE FROM p WHERE id = 1;
ROLLBACK;
DROP TABLE c, p;

-- Whoever may write the child needs nothing of the parent, and the other way round.
DROP ROLE IF EXISTS fk_writer;
CREATE ROLE fk_writer;
CREATE TABLE p (id int PRIMARY KEY);
CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE);
INSERT INTO p VALUES (1), (2);
GRANT USAGE ON SCHEMA diff_foreign_keys TO fk_writer;
GRANT INSERT ON c TO fk_writer;
GRANT SELECT, DELETE ON p TO fk_writer;
SET ROLE fk_writer;
INSERT INTO c VALUES (1, 1), (2, 2);
INSERT INTO c VALUES (3, 3);
SELECT * FROM c;
DELETE FROM p WHERE id = 1;
DELETE FROM c;
RESET ROLE;
SELECT * FROM c;
REVOKE ALL ON p FROM fk_writer;
GRANT CREATE ON SCHEMA diff_foreign_keys TO fk_writer;
SET ROLE fk_writer;
CREATE TABLE d (p int REFERENCES p);
RESET ROLE;
GRANT REFERENCES ON p TO fk_writer;
SET ROLE fk_writer;
CREATE TABLE d (p int REFERENCES p);
RESET ROLE;
DROP TABLE d, c, p;
REVOKE ALL ON SCHEMA diff_foreign_keys FROM fk_writer;
DROP ROLE fk_writer;
-- Children follow their own parent when each takes the key that another one had.
CREATE TABLE p (id int PRIMARY KEY);
CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON UPDATE CASCADE);
INSERT INTO p SELECT generate_series(2, 12);
INSERT INTO c SELECT i, i FROM generate_series(2, 12) i;
INSERT INTO c VALUES (30, 3), (40, NULL);
UPDATE p SET id = id - 1;
SELECT * FROM c ORDER BY id;
UPDATE p SET id = id * 20 WHERE id > 7;
SELECT * FROM c ORDER BY id;
DROP TABLE c, p;
CREATE TABLE p (a int, b text, PRIMARY KEY (a, b));
CREATE TABLE c (id int PRIMARY KEY, a bigint, b varchar(9), FOREIGN KEY (a, b) REFERENCES p ON UPDATE CASCADE);
INSERT INTO p SELECT i, 'x' FROM generate_series(2, 9) i;
INSERT INTO p VALUES (2, 'y');
INSERT INTO c SELECT i, i, 'x' FROM generate_series(2, 9) i;
INSERT INTO c VALUES (10, 2, 'y');
UPDATE p SET a = a - 1;
SELECT * FROM c ORDER BY id;
DROP TABLE c, p;
CREATE TABLE p (id int PRIMARY KEY, up int REFERENCES p ON UPDATE CASCADE);
INSERT INTO p SELECT i, nullif(i - 1, 1) FROM generate_series(2, 9) i;
UPDATE p SET id = id - 1;
SELECT * FROM p ORDER BY id;
DROP TABLE p;

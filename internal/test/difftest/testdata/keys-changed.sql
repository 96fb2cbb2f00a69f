-- Primary keys that go and come, as migrations have them.
CREATE TABLE account (id serial PRIMARY KEY, mail text UNIQUE, n int CHECK (n > 0));
CREATE INDEX ON account (n);
CREATE TABLE post (id int PRIMARY KEY, account int REFERENCES account, mail text REFERENCES account (mail) ON DELETE CASCADE);
INSERT INTO account (mail, n) SELECT 'm' || i, i FROM generate_series(1, 100) i;
INSERT INTO post SELECT i, i, 'm' || i FROM generate_series(1, 40) i;
CREATE VIEW counted AS SELECT a.id, a.mail, count(*) FROM account a GROUP BY a.id;
CREATE VIEW plain AS SELECT id, mail FROM account;
ALTER TABLE account DROP CONSTRAINT account_pkey;
ALTER TABLE post DROP CONSTRAINT post_account_fkey;
ALTER TABLE account DROP CONSTRAINT account_pkey;
BEGIN;
ALTER TABLE account DROP CONSTRAINT account_pkey CASCADE;
INSERT INTO account VALUES (1, 'again', 1);
SELECT mail FROM account WHERE id = 1;
ROLLBACK;
SELECT count(*) FROM counted;
INSERT INTO account VALUES (1, 'again', 1);
ALTER TABLE account DROP CONSTRAINT account_pkey CASCADE;
SELECT * FROM counted;
SELECT count(*) FROM plain;
SELECT count(*) FROM post;
SELECT conname FROM pg_constraint WHERE conrelid = 'account'::regclass;
SELECT indexname FROM pg_indexes WHERE tablename = 'account' AND schemaname = current_schema;
INSERT INTO account VALUES (1, 'again', 1);
INSERT INTO account VALUES (NULL, 'nobody', 1);
INSERT INTO account VALUES (200, 'm7', 1);
SELECT * FROM account WHERE n = 1;
SELECT * FROM account WHERE mail = 'm7';
ALTER TABLE account ADD PRIMARY KEY (id);
DELETE FROM account WHERE mail IN ('again', 'm2');
SELECT count(*) FROM post;
ALTER TABLE account ADD PRIMARY KEY (id);
SELECT * FROM account WHERE id = 7;

-- One for another in one statement, which is all or nothing.
ALTER TABLE account DROP CONSTRAINT account_pkey, ADD PRIMARY KEY (n, id);
INSERT INTO account VALUES (1, 'again', 2);
ALTER TABLE account DROP CONSTRAINT account_pkey, ADD PRIMARY KEY (id);
INSERT INTO account VALUES (1, 'third', 2);
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'account'::regclass;
SELECT count(*), sum(id) FROM account;

-- A column of the key takes the key along.
DROP VIEW plain;
ALTER TABLE account DROP COLUMN id;
SELECT * FROM account WHERE n = 2;
ALTER TABLE account ADD COLUMN id uuid DEFAULT gen_random_uuid() PRIMARY KEY;
SELECT count(DISTINCT id) FROM account;
ALTER TABLE account DROP COLUMN id, ADD COLUMN id bigserial, ADD PRIMARY KEY (id);
SELECT count(DISTINCT id) FROM account;
SELECT a.n FROM post JOIN account a USING (mail) WHERE post.id = 9;
CREATE TABLE parent (id int PRIMARY KEY, up int REFERENCES parent);
CREATE TABLE child (parent int REFERENCES parent);
INSERT INTO parent VALUES (1, NULL), (2, 1);
ALTER TABLE parent DROP COLUMN id;
ALTER TABLE parent DROP COLUMN id CASCADE;
INSERT INTO child VALUES (9);
SELECT * FROM parent;

-- Rows that move are not held against what is NOT VALID for them, but against what comes with the key.
CREATE TABLE loose (id int, x int);
INSERT INTO loose SELECT i, -i FROM generate_series(1, 9) i;
ALTER TABLE loose ADD CHECK (x > 0) NOT VALID;
ALTER TABLE loose ADD CHECK (id > 1), ADD PRIMARY KEY (id);
ALTER TABLE loose ADD UNIQUE (x), ALTER x TYPE bigint, ADD PRIMARY KEY (id);
INSERT INTO loose VALUES (10, -10);
SET enable_seqscan = off;
SELECT * FROM loose WHERE x > -4;
RESET enable_seqscan;

CREATE TEMP TABLE scratch (id int PRIMARY KEY, x int UNIQUE);
INSERT INTO scratch VALUES (1, 1), (2, 2);
ALTER TABLE scratch DROP CONSTRAINT scratch_pkey, ADD PRIMARY KEY (x);
INSERT INTO scratch VALUES (1, 3);
ALTER TABLE scratch DROP COLUMN x;
SELECT * FROM scratch;
DROP TABLE scratch;

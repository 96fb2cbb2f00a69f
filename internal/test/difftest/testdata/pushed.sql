-- What a shard computes for a router means what it does in the client's session.

-- A value that is too long is refused, not cut.
CREATE TABLE src (id int PRIMARY KEY, s text, b bit varying(8), l text[]);
INSERT INTO src VALUES (1, 'abcdef', '10101', '{abcdef}');
CREATE TABLE dst (id int PRIMARY KEY, v varchar(3), c char(3), b bit(4), l varchar(3)[]);
INSERT INTO dst (id, v) SELECT id, s FROM src;
INSERT INTO dst (id, c) SELECT id, s FROM src;
INSERT INTO dst (id, b) SELECT id, b FROM src;
INSERT INTO dst (id, l) SELECT id, l FROM src;
INSERT INTO dst (id, v, c, b, l) SELECT id, s::varchar(3), s::char(3), b::bit(4), l::varchar(3)[] FROM src;
UPDATE dst SET v = v || 'd';
UPDATE dst SET v = left(v || 'd', 2) || ' ' || '  ', c = left(c, 2);
INSERT INTO dst SELECT id, 'x' FROM src ON CONFLICT (id) DO UPDATE SET v = dst.v || 'long';
INSERT INTO dst (id, v) VALUES (1, 'x') ON CONFLICT (id) DO UPDATE SET v = dst.v || 'long';
SELECT * FROM dst;

-- Who asks, by which names, with which settings.
CREATE ROLE diff_clerk;
CREATE ROLE diff_staff;
CREATE ROLE diff_other;
GRANT diff_staff TO diff_clerk;
CREATE TABLE docs (id int PRIMARY KEY, owner text, tab text, setting text);
INSERT INTO docs VALUES (1, 'diff_clerk', 'docs', 'search_path'), (2, 'diff_staff', 'src', 'statement_timeout'), (3, 'diff_other', 'dst', 'role');
CREATE VIEW mine AS SELECT id, owner FROM docs WHERE pg_has_role(owner, 'MEMBER');
GRANT USAGE ON SCHEMA diff_pushed TO PUBLIC;
GRANT ALL ON docs, mine TO diff_clerk;
SET ROLE diff_clerk;
SELECT id, owner FROM docs WHERE pg_has_role(owner, 'MEMBER') ORDER BY id;
SELECT * FROM mine ORDER BY id;
SELECT id, tab, has_table_privilege(tab, 'SELECT') FROM docs ORDER BY id;
SELECT id, to_regclass(tab), tab::regclass, current_setting(setting) FROM docs ORDER BY id;
SELECT id FROM docs WHERE tab::regclass = 'docs'::regclass;
--@ params docs
SELECT id FROM docs WHERE tab = $1::text::regclass::text;
UPDATE docs SET tab = 'none' WHERE NOT pg_has_role(owner, 'MEMBER') RETURNING id;
DELETE FROM docs WHERE pg_has_role(owner, 'MEMBER') RETURNING id;
SELECT id, owner, tab FROM docs;
RESET ROLE;
DROP VIEW mine;
DROP TABLE docs;
REVOKE ALL ON SCHEMA diff_pushed FROM PUBLIC;
DROP ROLE diff_clerk, diff_staff, diff_other;

-- An array that stands for the arguments.
CREATE TABLE tagged (id int PRIMARY KEY, tags text[]);
INSERT INTO tagged VALUES (1, '{a,b}');
SELECT concat_ws(',', VARIADIC tags), concat(VARIADIC tags), format('%s-%s', VARIADIC tags), num_nulls(VARIADIC tags) FROM tagged;
SELECT jsonb_build_array(VARIADIC tags), jsonb_build_object(VARIADIC tags), json_build_array(tags), concat_ws(',', tags) FROM tagged;
SELECT concat(VARIADIC tags), concat(tags), count(*) FROM tagged GROUP BY concat(VARIADIC tags), concat(tags);

-- A setting that says how values are printed.
SELECT '\x41'::bytea::text, '{"\\x41"}'::bytea[]::text;
SET bytea_output = 'escape';
SELECT '\x41'::bytea::text, '{"\\x41"}'::bytea[]::text;
RESET bytea_output;

-- A literal beside a column is not as short as the column.
CREATE TABLE v (id int PRIMARY KEY, s varchar(5), n numeric(5,2));
INSERT INTO v VALUES (1, NULL, NULL), (2, 'five', 1);
SELECT coalesce(s, 'unknown'), coalesce(n, '0.125'), greatest(s, 'unknown'), CASE WHEN s IS NULL THEN 'not given' ELSE s END FROM v ORDER BY id;
--@ params unknown
SELECT coalesce(s, $1) FROM v ORDER BY id;
SELECT ARRAY[s, 'something long'] FROM v ORDER BY id;
SELECT s FROM v UNION ALL SELECT 'something long';
SELECT s FROM v UNION ALL (SELECT 'something long' LIMIT 1);
SELECT * FROM (VALUES ('a'::varchar(2)), ('something long')) x;
SELECT id FROM v WHERE s IN ('unknown', 'five');
CREATE TABLE w AS SELECT coalesce(s, 'unknown') AS s, coalesce(s, s) AS t, CASE WHEN id > 1 THEN s END AS u FROM v;
SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'w'::regclass AND attnum > 0 ORDER BY attnum;
CREATE TABLE code (id int PRIMARY KEY, c char(3));
INSERT INTO code VALUES (1, 'a'), (2, 'abc'), (3, NULL);
SELECT coalesce(c, 'x'), CASE WHEN id < 3 THEN c END FROM code WHERE id < 3 ORDER BY id;
SELECT coalesce(c, 'unknown') FROM code WHERE id > 1 ORDER BY id;
SELECT c FROM code WHERE id = 2 UNION ALL SELECT 'unknown';
SELECT c FROM code WHERE id = 1 UNION ALL SELECT NULL;

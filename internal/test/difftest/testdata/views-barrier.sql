-- security_barrier views. Each hidden row makes a cast of its body fail, so a condition that
-- reaches one ends the statement.
CREATE TABLE members (tenant text PRIMARY KEY, visible boolean);
CREATE TABLE docs (id int PRIMARY KEY, tenant text, body text);
CREATE TABLE lines (id int PRIMARY KEY, visible boolean);
CREATE INDEX ON docs (body);
INSERT INTO members VALUES ('mine', true), ('other', false);
INSERT INTO docs SELECT i, CASE WHEN i % 3 = 0 THEN 'mine' ELSE 'other' END, CASE WHEN i % 3 = 0 THEN i::text ELSE 'hidden ' || i END FROM generate_series(1, 12) i;
INSERT INTO lines SELECT i, i % 3 = 0 FROM generate_series(1, 12) i;
CREATE FUNCTION peek(t text) RETURNS boolean LANGUAGE plpgsql IMMUTABLE COST 0.001 AS $$BEGIN RETURN t::int > 3; END$$;
CREATE FUNCTION mine(t text) RETURNS boolean LANGUAGE plpgsql STABLE AS $$BEGIN RETURN t = 'mine'; END$$;
CREATE VIEW filtered WITH (security_barrier) AS SELECT * FROM docs WHERE tenant = 'mine';
CREATE VIEW joined WITH (security_barrier = t) AS SELECT d.* FROM docs d JOIN members m USING (tenant) WHERE m.visible;
CREATE VIEW colocated WITH (security_barrier) AS SELECT d.* FROM docs d JOIN lines l USING (id) WHERE l.visible;
CREATE VIEW nested WITH (security_barrier) AS SELECT * FROM docs WHERE tenant IN (SELECT tenant FROM members WHERE visible);
CREATE VIEW called WITH (security_barrier) AS SELECT * FROM docs WHERE mine(tenant);
CREATE VIEW grouped WITH (security_barrier) AS SELECT body FROM docs GROUP BY body HAVING min(tenant) = 'mine';
CREATE VIEW stacked AS SELECT * FROM nested WHERE body::int > 3;
CREATE VIEW twice WITH (security_barrier) AS SELECT * FROM called WHERE body::int > 3;

SELECT id FROM filtered WHERE body::int > 3;
SELECT id FROM joined WHERE body::int > 3;
SELECT id FROM colocated WHERE body::int > 3;
SELECT id FROM nested WHERE body::int > 3;
SELECT id FROM called WHERE body::int > 3;
SELECT body FROM grouped WHERE body::int > 3;
SELECT id FROM stacked;
SELECT id FROM twice WHERE 100 / (body::int - 3) > 12;
SELECT id FROM joined WHERE peek(body);
SELECT id FROM colocated WHERE peek(body) AND id < 10;
SELECT id FROM called WHERE peek(body);
SELECT id FROM joined WHERE id = 4 AND body::int > 0;
SELECT id FROM called WHERE id = 4 AND body::int > 0;
SELECT id FROM called WHERE id = 6 AND body::int > 0;
SELECT n FROM (SELECT body::int AS n FROM colocated) s WHERE n = 6;
SELECT count(*), sum(body::int) FROM colocated WHERE body::int > 3;
SELECT id FROM colocated WHERE body::int > 3 ORDER BY body::int DESC LIMIT 2;
SELECT id FROM called ORDER BY body::int DESC LIMIT 2;
WITH v AS (SELECT * FROM nested) SELECT id FROM v WHERE body::int > 3;
SELECT id FROM (SELECT * FROM joined UNION ALL SELECT * FROM called) u WHERE body::int = 6;
SELECT l.id FROM lines l JOIN called v ON v.body::int = l.id WHERE l.id = 6;
SELECT l.id FROM lines l JOIN called v ON v.id = l.id AND v.body::int = l.id;
SELECT l.id FROM lines l JOIN colocated v ON v.id = l.id AND v.body::int >= l.id;
SELECT l.id, v.id FROM lines l LEFT JOIN nested v ON v.id = l.id AND peek(v.body) WHERE l.id < 7;
SELECT id FROM lines l WHERE EXISTS (SELECT FROM called v WHERE v.id = l.id AND v.body::int = l.id);
SELECT id FROM called v WHERE body::int IN (SELECT id FROM lines);
SELECT id, (SELECT count(*) FROM called v WHERE v.id = l.id AND v.body::int > l.id - 1) FROM lines l;
SELECT l.id, x.id FROM lines l, LATERAL (SELECT id FROM colocated v WHERE v.id = l.id AND v.body::int > 3 LIMIT 1) x;
SELECT id FROM filtered WHERE body LIKE 'hidden\';
SELECT id FROM filtered WHERE body::int > 9 FOR UPDATE;

-- A comparison is not leakproof if the view computes its column.
CREATE VIEW computed WITH (security_barrier) AS SELECT d.id, d.body::int AS n FROM docs d JOIN members m USING (tenant) WHERE m.visible;
--@ differs: PostgreSQL moves the comparison below the view's join, and its error shows a hidden value
SELECT id FROM computed WHERE n = 6;

-- Writes.
UPDATE called SET body = body || '0' WHERE body::int = 6 RETURNING id, body;
UPDATE nested SET body = body || '0' WHERE body::int = 9 RETURNING id, body;
UPDATE stacked SET body = body WHERE peek(body) RETURNING id;
UPDATE called v SET body = v.body FROM lines l WHERE l.id = v.id AND v.body::int = l.id RETURNING v.id;
UPDATE filtered SET body = '33' WHERE id = 3 AND body::int = 3;
DELETE FROM nested v USING lines l WHERE v.body::int = l.id RETURNING v.id;
DELETE FROM called WHERE peek(body) AND body::int > 80 RETURNING id;
SELECT * FROM filtered;

-- The option can be set later.
CREATE VIEW later AS SELECT d.* FROM docs d JOIN members m USING (tenant) WHERE m.visible;
ALTER VIEW later SET (security_barrier = true);
SELECT id FROM later WHERE body::int > 3;

-- The statistics of bm25 cover the rows of the view.
CREATE TABLE shown AS SELECT * FROM filtered;
--@ differs: PostgreSQL has no bm25
SELECT count(*), bool_and(a.score = b.score AND a.score = c.score) AS same, max(a.score) > 0 AS found
FROM (SELECT id, bm25(body::int::text::tsvector, '33') AS score FROM filtered) a
JOIN (SELECT id, bm25(body::int::text::tsvector, '33') AS score FROM joined) b USING (id)
JOIN (SELECT id, bm25(body::int::text::tsvector, '33') AS score FROM shown) c USING (id);

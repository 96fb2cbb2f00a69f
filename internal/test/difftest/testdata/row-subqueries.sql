-- Conditions whose subqueries look only into their own row. Shards evaluate them.
CREATE TABLE doc (id int PRIMARY KEY, owner text, meta jsonb, tags text[], at timestamptz);
INSERT INTO doc VALUES
  (1, 'a', '{"groups": ["a", "b"], "acl": [{"who": "a", "can": ["r", "w"]}], "n": {"x": 1}}', '{x,y}', '2020-01-01 23:00Z'),
  (2, 'b', '{"groups": [], "acl": [{"who": "a", "can": ["r"]}, {"who": "b", "can": []}], "n": {"x": 2, "y": 3}}', '{}', '2020-01-02 01:00Z'),
  (3, 'c', '{"groups": ["c", null], "acl": [], "n": {}}', '{y,NULL}', NULL),
  (4, NULL, NULL, NULL, NULL),
  (5, 'b', '{"groups": ["2020-01-02", "b"]}', '{z,y,y}', '2020-01-01 23:00Z');
SELECT id FROM doc WHERE EXISTS (SELECT FROM jsonb_array_elements_text(meta -> 'groups') g WHERE g = 'b');
SELECT id FROM doc WHERE NOT EXISTS (SELECT FROM jsonb_array_elements_text(meta -> 'groups') g WHERE g = owner);
SELECT id FROM doc WHERE owner IN (SELECT jsonb_array_elements_text(meta -> 'groups'));
SELECT id FROM doc WHERE owner NOT IN (SELECT g FROM jsonb_array_elements_text(meta -> 'groups') g);
SELECT id FROM doc WHERE 'x' < ALL (SELECT t FROM unnest(tags) t) OR id = 1;
SELECT id FROM doc WHERE (SELECT count(*) FROM unnest(tags) t WHERE t = 'y') > 1;
SELECT id FROM doc WHERE (SELECT t FROM unnest(tags) WITH ORDINALITY u (t, n) WHERE n = 2) = 'y';
SELECT id FROM doc WHERE ARRAY(SELECT upper(t) FROM unnest(tags) t LIMIT 1) = '{Z}';
SELECT id FROM doc WHERE EXISTS (SELECT FROM jsonb_each(meta -> 'n') WHERE key = 'x' AND value::int = id);
SELECT id FROM doc WHERE EXISTS (SELECT FROM jsonb_array_elements(meta -> 'acl') a
  WHERE a ->> 'who' = owner AND EXISTS (SELECT FROM jsonb_array_elements_text(a -> 'can') c WHERE c = 'w' OR id = 2));
SELECT id FROM doc WHERE EXISTS (SELECT FROM jsonb_to_recordset(meta -> 'acl') a (who text) WHERE who = 'b');
--@ params y | 2
SELECT id FROM doc WHERE EXISTS (SELECT FROM unnest(tags) t WHERE t = $1 AND id > $2);
SELECT id FROM doc WHERE EXISTS (SELECT FROM unnest(tags) t WHERE t = (SELECT max(tags[1]) FROM doc) AND current_user <> t);
SET TimeZone = 'Europe/Berlin';
SELECT id FROM doc WHERE EXISTS (SELECT FROM jsonb_array_elements_text(meta -> 'groups') g WHERE g = at::date::text);
RESET TimeZone;
SELECT id FROM doc GROUP BY id HAVING EXISTS (SELECT FROM generate_series(1, 3) i WHERE i = count(owner) + id);
SELECT o.id, (SELECT count(*) FROM doc WHERE EXISTS (SELECT FROM unnest(doc.tags) t WHERE t = o.tags[1])) FROM doc o;
SELECT a.id, b.id FROM doc a LEFT JOIN (SELECT * FROM doc WHERE EXISTS (SELECT FROM unnest(tags) t WHERE t = 'y')) b USING (id);
SELECT id FROM doc WHERE (SELECT t FROM unnest(tags) t) = 'x';
SELECT id FROM doc WHERE EXISTS (SELECT FROM unnest(tags) t WHERE t = 'x') FOR UPDATE;
UPDATE doc SET owner = 'd' WHERE EXISTS (SELECT FROM unnest(tags) t WHERE t = 'z') RETURNING id;
DELETE FROM doc WHERE EXISTS (SELECT FROM unnest(tags) t WHERE t IS NULL) RETURNING id;
SELECT id FROM doc WHERE (SELECT sum(x) FROM (SELECT doc.id AS x FROM unnest(tags)) s) > 2;
SELECT id FROM doc WHERE (SELECT sum(v) FROM unnest(tags) t, LATERAL (SELECT id AS v) s) > 2;

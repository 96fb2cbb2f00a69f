-- ltree: the three types, their operators and functions, and indexes.
CREATE EXTENSION ltree;
SELECT 'Top.Science_2.Äste'::ltree, ''::ltree, 'a.*.!b|c@*%{1,}.*{0,2}.*{3}.*{,}.d{,}'::lquery, 'a*@ & !(b | c%) | d & (e | f) | !g'::ltxtquery;
SELECT 'a..b'::ltree;
SELECT 'a b'::ltree;
SELECT 'a.'::ltree;
SELECT repeat('x', 256)::ltree;
SELECT ''::lquery;
SELECT 'a.*{3,2}'::lquery;
SELECT 'a.*{70000}'::lquery;
SELECT 'a.!*'::lquery;
SELECT 'a & & b'::ltxtquery;
SELECT '(a'::ltxtquery;
--@ binary
SELECT 'a.b'::ltree, 'a.*'::lquery, 'a & b'::ltxtquery;
SELECT subltree('a.b.c.d', 1, 3), subpath('a.b.c.d', 1), subpath('a.b.c.d', -2), subpath('a.b.c.d', 0, -1), subpath('a.b.c.d', 2, 9), subpath('a.b', 1, 0);
SELECT subpath('a.b', 2);
SELECT subltree('a.b', 1, 0);
SELECT nlevel(''), nlevel('a.b'), index('0.1.2.3.5.4.5.6.8.5.6.8', '5.6'), index('0.1.2.3.5.4.5.6.8.5.6.8', '5.6', -4), index('a.bb', 'b'), index('a', '');
SELECT lca('1.2.3', '1.2.3.4.5'), lca('1', '2'), lca('', '1'), lca('{1.2.3,1.2.4,1.5}'::ltree[]), lca('{1.2}'::ltree[]), lca('{}'::ltree[]);
SELECT 'a'::ltree || 'b.c'::ltree, 'a'::ltree || 'b'::text, 'x'::text || ''::ltree, text2ltree('a.b'), ltree2text('a.b'), 'a.b'::ltree::text, to_json('a.b'::ltree);
SELECT '{a.b,c}'::ltree[] @> 'a.b.c'::ltree, '{a.b,c}'::ltree[] <@ 'b'::ltree, '{a.b,c}'::ltree[] ?@> 'c.d', '{a.b,c}'::ltree[] ?<@ 'a', '{a.b,c}'::ltree[] ?~ '*.b', '{a.b,c}'::ltree[] ?@ 'x';
SELECT '{a,NULL}'::ltree[] @> 'b'::ltree;
CREATE TABLE topic (id int PRIMARY KEY, path ltree NOT NULL UNIQUE, tags ltree[]);
CREATE INDEX topic_path ON topic USING gist (path);
CREATE INDEX ON topic USING gist (tags);
INSERT INTO topic SELECT n, p::ltree, ARRAY[p::ltree] FROM unnest(ARRAY['', 'Top', 'Top.Science', 'Top.Science.Astronomy', 'Top.Science.Astronomy.Black_holes',
  'Top.Science2', 'Top.Science_x.a', 'Top.Hobbies', 'Top.Hobbies.Amateurs_Astronomy', 'Tops', repeat('long.', 40) || 'a', repeat('long.', 40) || 'a.b', repeat('long.', 30) || 'c'])
  WITH ORDINALITY u(p, n);
INSERT INTO topic VALUES (99, 'Top');
SET enable_seqscan = off;
SELECT id FROM topic ORDER BY path;
SELECT id FROM topic WHERE path <@ 'Top.Science';
SELECT id FROM topic WHERE 'Top' @> path;
SELECT id FROM topic WHERE path @> 'Top.Science.Astronomy.x';
SELECT id FROM topic WHERE path <@ '';
SELECT id FROM topic WHERE path <@ (repeat('long.', 40) || 'a')::ltree;
SELECT id FROM topic WHERE path @> (repeat('long.', 40) || 'a')::ltree;
SELECT id FROM topic WHERE path <@ '{Top.Hobbies,Tops}'::ltree[];
SELECT id FROM topic WHERE path ~ 'Top.*{1}';
SELECT id FROM topic WHERE path ~ 'top@.Sci*.*';
SELECT id FROM topic WHERE path ~ '*.!Hobbies.astronomy@%.*';
SELECT id FROM topic WHERE path ? '{Top.Hobbies.*,*.a}'::lquery[];
SELECT id FROM topic WHERE path @ 'Astro*% & !Hobbies';
SELECT id FROM topic WHERE path > 'Top.Science' AND path <= 'Tops';
SELECT id FROM topic WHERE tags <@ 'Top.Hobbies'::ltree;
SELECT a.id, count(*) FROM topic a JOIN topic d ON d.path <@ a.path GROUP BY a.id;
--@ params Top.Hobbies
SELECT id FROM topic WHERE path <@ $1;
UPDATE topic SET path = 'Moved' || subpath(path, 1) WHERE path <@ 'Top.Hobbies';
SELECT path FROM topic WHERE path <@ 'Moved';
SELECT DISTINCT 'a'::lquery;
SELECT opcname FROM pg_opclass JOIN pg_index ON pg_opclass.oid = indclass[0] WHERE indrelid = 'topic'::regclass;
SELECT typname, typinput::text, typsend::text FROM pg_type WHERE typname IN ('ltree', 'lquery', 'ltxtquery', '_ltree');
DROP EXTENSION ltree;
DROP TABLE topic;
DROP EXTENSION ltree;

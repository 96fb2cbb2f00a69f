-- The geometric types, cube and earthdistance.
SELECT '(1,2)'::point, ' 1.5 , -2e3 '::point, '1,2,3,0'::box, '((0,0),(1,1))'::lseg, '(0,0),(1,1),(2,0)'::path, '[(0,0),(1,1)]'::path, '(0,0,1,1,2,0)'::polygon;
SELECT '<(1,2),3>'::circle, '((1,2),3)'::circle, '1,2,3'::circle, '{1,-1,0}'::line, '[(0,1),(2,2)]'::line, '(1,2)'::polygon, '(NaN,Infinity)'::point;
SELECT '{"(1,2)",NULL}'::point[], '{(1,1),(0,0);(3,3),(2,2)}'::box[];
SELECT '(1,2'::point;
SELECT '(1,2,3)'::point;
SELECT '(1e999,2)'::point;
SELECT '[(0,0),(1,1)]'::box;
SELECT '(0,0),(1)'::polygon;
SELECT '<(1,2),-3>'::circle;
SELECT '{0,0,1}'::line;
--@ binary
SELECT '(1,2)'::point, '1,2,3,0'::box, '(0,0,1,1,2,0)'::polygon, '[(0,0),(1,1)]'::path, '((0,0),(1,1))'::path, '<(1,2),3>'::circle, '{1,-1,0}'::line;
SELECT p[0], p[1], p[2], p + point(1, 1), p - point(1, 1), p * point(0, 2), p / point(0, 2), p <-> point(0, 0), p ~= point(3, 4.0000001), p <> p, p ?| point(3, 0), p ?- point(3, 0) FROM point(3, 4) p;
SELECT point(1, 1) / point(0, 0);
SELECT b[0], area(b), width(b), height(b), center(b), @@ b, b + point(1, 1), b * point(0, 1), b # box '1,1,9,9', b # box '7,7,9,9', bound_box(b, box '7,7,9,9'), diagonal(b), b::polygon, b::circle FROM box(point(0, 0), point(3, 4)) b;
SELECT round(area(c)::numeric, 6), radius(c), diameter(c), point(c), c * point(0, 2), c <-> point(0, 9), c <-> circle '<(9,0),1>', npoints(c::polygon) FROM circle(point(0, 0), 2) c;
SELECT length(p), npoints(p), isopen(p), area(p), area(pclose(p)), pclose(p)::polygon, p + point(1, 1), p <-> point(1, 1), length(lseg '0,0,3,4') FROM CAST('[(0,0),(3,0),(3,4)]' AS path) p;
CREATE TABLE shape (id int PRIMARY KEY, p point, b box, c circle, g polygon);
CREATE INDEX ON shape USING gist (p);
CREATE INDEX ON shape USING gist (g);
CREATE INDEX ON shape (p);
INSERT INTO shape SELECT n, point(x, y), box(point(x, y), point(x + w, y + h)), circle(point(x, y), w), polygon(format('(%s,%s),(%s,%s),(%s,%s)', x, y, x + w, y, x, y + h))
  FROM (VALUES (1, 0, 0, 8, 8), (2, 1, 1, 2, 2), (3, 8, 0, 1, 4), (4, 20, 20, 4, 1), (5, 5, 5, 2, 2)) v(n, x, y, w, h);
SELECT s.id, t.id, s.p << t.p, s.p |>> t.p, s.p <@ t.b, s.p <@ t.c, s.p <@ t.g, round((s.p <-> t.g)::numeric, 6), round((s.p <-> t.b)::numeric, 6) FROM shape s, shape t;
SELECT s.id, t.id, s.b && t.b, s.b @> t.b, s.b << t.b, s.b &< t.b, s.b &> t.b, s.b <<| t.b, s.b |&> t.b, s.b <^ t.b, s.b < t.b, s.b ~= t.b, round((s.b <-> t.b)::numeric, 6) FROM shape s, shape t;
SELECT s.id, t.id, s.c && t.c, s.c <@ t.c, s.c >> t.c, s.c >= t.c, s.g && t.g, s.g @> t.g, s.g ~= t.g, s.g << t.g, s.g &<| t.g, round((s.g <-> t.g)::numeric, 6) FROM shape s, shape t;
SELECT s.id, t.id FROM shape s JOIN shape t ON s.b = t.b;
SELECT id FROM shape WHERE b IN ('0,0,4,1', '0,0,9,9');
SELECT id FROM shape ORDER BY p <-> point(6, 4) LIMIT 2;
SELECT id, p[0], to_json(p), box(g), point(b) FROM shape WHERE p[1] > 0;
SELECT p FROM shape ORDER BY p;
SELECT id FROM shape WHERE p = point(0, 0);
--@ differs: lines have no operators
SELECT line '{1,-1,0}' # line '{1,1,0}';
CREATE EXTENSION earthdistance;
CREATE EXTENSION earthdistance CASCADE;
SELECT '1'::cube, '(1,2)'::cube, '1, 2, 3'::cube, '(1,2),(3,4)'::cube, '[(1),(1)]'::cube, '()'::cube;
SELECT '(1,2),(3)'::cube;
SELECT '[(1,2)]'::cube;
SELECT '(1,x)'::cube;
SELECT '(3,2),(1,4)'::cube;
--@ binary
SELECT '(1,2)'::cube, '(1,2),(3,4)'::cube;
SELECT cube(1), cube(1, 2), cube(ARRAY[1, 2]), cube(ARRAY[1, 2], ARRAY[3, 4]), cube(cube(1), 2), cube(cube(1), 2, 3), cube_subset('(1,2,3),(4,5,6)', ARRAY[3, 1]);
SELECT cube(ARRAY[1, 2], ARRAY[3]);
SELECT cube_dim(c), cube_size(c), cube_is_point(c), cube_ll_coord(c, 2), cube_ur_coord(c, 3), c -> 3, c ~> 2, c ~> -3, cube_enlarge(c, 1, 3), cube_enlarge(c, -1.5, 3) FROM CAST('(1,2),(3,6)' AS cube) c;
SELECT a @> b, a <@ b, a && b, a = b, a < b, a <-> b, a <#> b, a <=> b, cube_union(a, b)
  FROM (VALUES ('(0,0),(4,4)'::cube), ('(1,1),(2,2)'), ('(7,8)')) x(a), (VALUES ('(0,0),(4,4)'::cube), ('(1,1),(2,2)'), ('(7,8)')) y(b);
SELECT cube '(0,0),(4,4)' @> cube '(1)', cube '(0),(4)' @> cube '(1,1)', cube '(1)' <-> cube '(1,2)', cube_inter('(0,0),(4,4)', '(1,1),(9,9)');
CREATE TABLE place (name text PRIMARY KEY, at point, spot earth GENERATED ALWAYS AS (ll_to_earth(at[0], at[1])) STORED);
CREATE INDEX ON place USING gist (ll_to_earth(at[0], at[1])) WHERE at IS NOT NULL;
INSERT INTO place VALUES ('Berlin', '52.52,13.405'), ('Potsdam', '52.39,13.06'), ('Sydney', '-33.87,151.21'), ('nowhere', NULL);
SET enable_seqscan = off;
SELECT name FROM place WHERE earth_box(ll_to_earth(52.5, 13.4), 50000) @> ll_to_earth(at[0], at[1]) AND at IS NOT NULL;
SELECT name, round(earth_distance(spot, ll_to_earth(52.5, 13.4))), round(latitude(spot)::numeric, 6), round(longitude(spot)::numeric, 6), round(point(at[1], at[0]) <@> point(13.4, 52.5)) FROM place;
SELECT earth(), round(sec_to_gc(1e6)), round(gc_to_sec(1e6)), round(sec_to_gc(1e9)), gc_to_sec(1e9), gc_to_sec(-1);
SELECT '(1,2,3)'::earth;
DROP DOMAIN earth;
DROP EXTENSION earthdistance;
DROP TABLE place;
DROP EXTENSION cube;
DROP EXTENSION cube CASCADE;
SELECT count(*) FROM pg_type WHERE typname = 'earth' AND typnamespace = current_schema::regnamespace;

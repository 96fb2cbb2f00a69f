--@ extension cube
-- Corners and the order of cubes.
CREATE TABLE solid (id int PRIMARY KEY, c cube);
CREATE INDEX ON solid (c);
INSERT INTO solid VALUES (1, '(3,2),(1,4)'), (2, '(1)'), (3, '(1,-1)'), (4, '(1,0)'), (5, '(1,0,2)'), (6, '(0.5,7),(-0,1)'), (7, '(2),(-1)'), (8, '(2,1,1)'), (9, NULL);
SELECT c, c -> 1, c ~> 1, cube_ll_coord(c, 1), cube(c, 9, 8), cube_subset(c, ARRAY[1]), cube_union(c, '(0)'), cube_inter(c, '(5),(6)'), cube_enlarge(c, 1, 0) FROM solid;
SELECT id FROM solid WHERE id <> 1 ORDER BY c;
SELECT a.id, array_agg(b.id ORDER BY b.id) FROM solid a JOIN solid b ON a.c < b.c GROUP BY a.id ORDER BY 1;
SELECT id FROM solid WHERE c >= '(1)' AND c < '(2)';
SELECT id, c FROM solid WHERE c = '(1,2),(3,4)';
SELECT greatest(c, '(1,0)'), cube_cmp(c, '(1),(5)'), cube_lt(c, '(1)') FROM solid WHERE id > 1;
SELECT id, c < ANY (SELECT c FROM solid WHERE id IN (2, 3)), c > ALL (ARRAY['(1)'::cube]), (c, id) < ('(1)'::cube, 3), c BETWEEN '(1,-1)' AND '(1)' FROM solid;
--@ binary
SELECT c FROM solid WHERE id = 1;
-- Where only the upper bounds of their common dimensions tell two cubes apart, no key may give the order of <.
CREATE TABLE mixed (id int PRIMARY KEY, c cube, d cube);
CREATE INDEX ON mixed (greatest(c, d));
INSERT INTO mixed VALUES (1, '(1),(5)', '(0)'), (2, '(1,1),(2,1)', '(0)'), (3, '(1,1),(7,1)', '(0)'), (4, '(1,0,-1),(9,0,0)', '(0)'), (5, '(1,0),(3,4)', '(0)');
CREATE UNIQUE INDEX ON mixed (id, least(c, d));
INSERT INTO mixed VALUES (1, '(2)', '(0)') ON CONFLICT (id, least(c, d)) DO NOTHING;
SELECT id FROM mixed WHERE id IN (1, 3, 5) ORDER BY c;
SELECT id FROM mixed WHERE id IN (2, 3, 5) ORDER BY c DESC LIMIT 2;
SELECT count(DISTINCT c), count(*) FILTER (WHERE c < '(1),(5)') FROM mixed;
SELECT id FROM mixed ORDER BY cube_enlarge(c, 0, 3) ~> 2, id;
--@ differs: no key orders these cubes
SELECT id FROM mixed WHERE id IN (1, 2) ORDER BY c;
--@ differs: no key orders these cubes
SELECT id FROM mixed WHERE id IN (1, 4) ORDER BY c LIMIT 1;
--@ differs: no key orders these cubes
SELECT array_agg(id ORDER BY c) FROM mixed WHERE id IN (1, 2);
--@ differs: no key orders these cubes
SELECT id, rank() OVER (ORDER BY c) FROM mixed WHERE id IN (1, 2);
--@ differs: no key orders these cubes
SELECT greatest(c, '(1),(5)') FROM mixed WHERE id = 2;
--@ differs: no key orders these cubes
SELECT id FROM mixed WHERE id = 2 AND ARRAY[c] < ARRAY['(1),(5)'::cube];
--@ differs: no key orders these cubes
SELECT c < ALL (SELECT c FROM mixed WHERE id = 1) FROM mixed WHERE id = 2;
--@ differs: no key orders these cubes
SELECT id FROM mixed WHERE id IN (1, 2) ORDER BY ROW(c, id);
--@ differs: no key orders these cubes
SELECT c FROM (VALUES ('(1),(5)'::cube), ('(1,1),(2,1)')) v (c) ORDER BY c;
-- Any number of points, or of cubes with the same dimensions, can be ordered.
SELECT cube((ARRAY[i % 7, -i])[:1 + i % 2]) FROM generate_series(1, 20000) i ORDER BY 1 LIMIT 2;
SELECT cube(i % 7, i + 7) FROM generate_series(1, 20000) i ORDER BY 1 LIMIT 2;
-- So can two columns whose dimensions differ only from each other's.
SELECT a, b FROM (SELECT cube(ARRAY[i % 9, 0], ARRAY[9, 1]), cube(ARRAY[i, 1, 2]) FROM generate_series(1, 5000) i) v (a, b) ORDER BY a, b LIMIT 2;
-- NaN is neither less nor greater than any bound.
CREATE TABLE unknown_cube (id int PRIMARY KEY, c cube);
INSERT INTO unknown_cube VALUES (1, '(NaN)'), (2, '(1)'), (3, '(NaN),(3)'), (4, '(3),(NaN)'), (5, '(NaN,2)'), (6, '(0),(2)');
SELECT a.id, b.id, cube_cmp(a.c, b.c), a.c < b.c, a.c >= b.c, a.c && b.c FROM unknown_cube a, unknown_cube b;
--@ differs: no key orders a bound that equals all others
SELECT id FROM unknown_cube WHERE id < 3 ORDER BY c, id;

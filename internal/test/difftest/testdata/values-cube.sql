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

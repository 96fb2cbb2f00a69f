-- currval and lastval see the value that their own row has drawn, not that of a later row.
CREATE TABLE drawn (id serial PRIMARY KEY, a bigint, b bigint);
CREATE SEQUENCE other;
INSERT INTO drawn (a) VALUES (1), (2), (3) RETURNING id, lastval();
INSERT INTO drawn (a) SELECT g FROM generate_series(1, 3) g RETURNING id, currval('drawn_id_seq');
INSERT INTO drawn (a) SELECT g FROM generate_series(1, 2) g RETURNING id, currval(pg_get_serial_sequence('drawn', 'id'));
INSERT INTO drawn (a) SELECT currval('drawn_id_seq') FROM generate_series(1, 3) RETURNING id, a;
INSERT INTO drawn (a, b) VALUES (nextval('other'), currval('other')), (nextval('other'), currval('other')) RETURNING a, b;
INSERT INTO drawn (a) SELECT currval('other') FROM generate_series(1, 3) RETURNING id, a;
INSERT INTO drawn (a) VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET a = 0 RETURNING id, lastval();
WITH changed AS (UPDATE drawn SET b = nextval('other') RETURNING b, currval('other') AS seen) SELECT count(*), bool_and(b = seen) FROM changed;
SELECT n, currval('other') FROM (SELECT nextval('other') AS n FROM generate_series(1, 3)) s;
CREATE TABLE numbered (id int GENERATED ALWAYS AS IDENTITY, a int);
INSERT INTO numbered (a) VALUES (1), (2), (3) RETURNING id, lastval();
CREATE TABLE many (id bigserial PRIMARY KEY);
WITH added AS (INSERT INTO many SELECT FROM generate_series(1, 200) RETURNING id, lastval() AS seen) SELECT count(*), bool_and(id = seen) FROM added;

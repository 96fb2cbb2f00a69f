-- The first rows in an order, where indexes can find them: by keys, over joins, behind a known row.
CREATE TABLE customer (id int PRIMARY KEY, email text UNIQUE NOT NULL, code varchar(20), rank int, seen timestamp);
INSERT INTO customer SELECT i, 'user' || i || '@example.com', CASE WHEN i % 3 = 0 THEN 'a_' || i % 50 WHEN i % 3 = 1 THEN 'a%' || i % 50 END, CASE WHEN i % 10 = 0 THEN i % 77 END, timestamp '2025-01-01' + i % 40 * interval '1 hour' FROM generate_series(1, 2000) i;
CREATE TABLE place (region text, number int, name text, PRIMARY KEY (region, number));
INSERT INTO place SELECT 'r' || i % 5, i / 5, 'place ' || i FROM generate_series(0, 99) i;
CREATE TABLE purchase (id int PRIMARY KEY, customer int NOT NULL REFERENCES customer, friend int REFERENCES customer, region text NOT NULL, number int NOT NULL, note int, total numeric(10,2), FOREIGN KEY (region, number) REFERENCES place);
INSERT INTO purchase SELECT i, 1 + i * 7919 % 2000, CASE WHEN i % 4 > 0 THEN 1 + i * 31 % 2000 END, 'r' || i % 5, i % 20, i % 300, i % 500 + 0.5 FROM generate_series(1, 5000) i;
CREATE INDEX purchase_note ON purchase (note);
CREATE INDEX customer_rank ON customer (rank);
CREATE INDEX customer_code ON customer (code);
CREATE INDEX customer_seen ON customer (seen DESC, id);
ANALYZE customer;
ANALYZE place;
ANALYZE purchase;

-- By the primary key.
SELECT id, note FROM purchase ORDER BY id LIMIT 3;
SELECT id, note FROM purchase ORDER BY id DESC LIMIT 3;
SELECT id, note FROM purchase ORDER BY id LIMIT 3 OFFSET 1234;
SELECT id FROM purchase WHERE id > 700 ORDER BY id LIMIT 4;
SELECT id FROM purchase WHERE id < 700 AND note = 5 ORDER BY id DESC LIMIT 4;
SELECT id FROM purchase WHERE note = 1000 ORDER BY id LIMIT 4;
SELECT id FROM purchase ORDER BY id LIMIT 0;
SELECT region, number FROM place ORDER BY region DESC, number DESC LIMIT 3;
SELECT region, number FROM place WHERE region > 'r1' ORDER BY region, number LIMIT 3;
SELECT id FROM purchase ORDER BY id FETCH FIRST 2 ROWS WITH TIES;
SELECT id FROM purchase ORDER BY id LIMIT NULL OFFSET 4997;
SELECT id FROM purchase ORDER BY id LIMIT -1;

-- With joins: one row for each purchase.
SELECT p.id, c.email FROM purchase p JOIN customer c ON c.id = p.customer ORDER BY p.id DESC LIMIT 3;
SELECT p.id, c.email FROM customer c JOIN purchase p ON c.id = p.customer ORDER BY p.note, p.id LIMIT 3;
SELECT p.id, f.email FROM purchase p LEFT JOIN customer f ON f.id = p.friend ORDER BY p.id LIMIT 5;
SELECT p.id, f.email FROM purchase p JOIN customer f ON f.id = p.friend ORDER BY p.id LIMIT 5;
SELECT p.id, l.name FROM purchase p JOIN place l USING (region, number) ORDER BY p.id LIMIT 3 OFFSET 100;
SELECT p.id, l.name FROM purchase p JOIN place l ON l.region = p.region AND l.number = p.note ORDER BY p.id LIMIT 3;
SELECT p.id, c.email, f.email, l.name FROM purchase p JOIN customer c ON c.id = p.customer LEFT JOIN customer f ON f.id = p.friend JOIN place l ON (l.region, l.number) = (p.region, p.number) ORDER BY p.id DESC LIMIT 4;
SELECT p.id, c.rank FROM purchase p JOIN customer c ON c.id = p.customer WHERE c.rank = 7 ORDER BY p.id LIMIT 3;
SELECT p.id, c.rank FROM purchase p JOIN customer c ON c.id = p.customer AND c.rank > p.note ORDER BY p.id LIMIT 3;
SELECT p.id, c.rank FROM purchase p LEFT JOIN customer c ON c.id = p.customer AND c.rank > p.note ORDER BY p.id LIMIT 3;
SELECT p.id, c.rank FROM purchase p LEFT JOIN customer c ON c.id = p.customer WHERE c.rank IS NOT NULL ORDER BY p.id LIMIT 3;
SELECT c.id, p.id FROM customer c LEFT JOIN purchase p ON p.customer = c.id AND p.note < 10 ORDER BY c.id, p.id LIMIT 5;
SELECT c.id, p.id FROM customer c RIGHT JOIN purchase p ON p.customer = c.id ORDER BY p.id LIMIT 3;
SELECT f.email, c.email FROM purchase p LEFT JOIN customer f ON f.id = p.friend JOIN customer c ON c.id = f.id ORDER BY p.id LIMIT 3;
SELECT count(*) FROM (SELECT p.id FROM purchase p JOIN customer c ON c.id = p.customer LIMIT 7) x;
SELECT p.id, c.id FROM purchase p JOIN customer c ON c.id = p.customer ORDER BY c.id, p.id LIMIT 3;

-- A foreign key that need not hold yet, and one that never did.
CREATE TABLE late (id int PRIMARY KEY, customer int NOT NULL REFERENCES customer DEFERRABLE INITIALLY DEFERRED);
BEGIN;
INSERT INTO late VALUES (1, 5000), (2, 5001), (3, 7), (4, 8);
SELECT l.id, c.email FROM late l JOIN customer c ON c.id = l.customer ORDER BY l.id LIMIT 2;
ROLLBACK;
CREATE TABLE never (id int PRIMARY KEY, customer int NOT NULL);
INSERT INTO never VALUES (1, 5000), (2, 7);
ALTER TABLE never ADD FOREIGN KEY (customer) REFERENCES customer NOT VALID;
SELECT n.id, c.email FROM never n JOIN customer c ON c.id = n.customer ORDER BY n.id LIMIT 1;

-- Least and greatest.
SELECT min(id), max(id) FROM purchase;
SELECT min(rank), max(rank) FROM customer;
SELECT max(rank) FROM customer WHERE id % 10 <> 0;
SELECT min(note), max(note), min(note) FROM purchase WHERE note BETWEEN 17 AND 290;
SELECT max(seen), min(seen) FROM customer;
SELECT max(id) FROM purchase WHERE note = 12;
SELECT max(code), min(code) FROM customer;
SELECT max(note + 1) FROM purchase;
SELECT min(rank) FILTER (WHERE id > 5), max(DISTINCT rank) FROM customer;
SELECT max(rank), count(*) FROM customer;
SELECT (SELECT max(p.id) FROM purchase p WHERE p.customer = c.id) FROM customer c ORDER BY c.id LIMIT 3;

-- The first columns of an order have an index.
SELECT seen, email FROM customer ORDER BY seen, email LIMIT 3;
SELECT note, id FROM purchase ORDER BY note DESC, id LIMIT 4;
SELECT rank, id FROM customer ORDER BY rank, id DESC LIMIT 3;
SELECT rank, id FROM customer ORDER BY rank DESC, id LIMIT 3;
SELECT rank, id FROM customer ORDER BY rank DESC NULLS LAST, id LIMIT 3;
SELECT note, total, id FROM purchase WHERE note = 9 ORDER BY note, total, id LIMIT 3 OFFSET 2;

-- The page behind a row.
SELECT note, id FROM purchase WHERE (note, id) > (299, 4000) ORDER BY note, id LIMIT 3;
SELECT note, id FROM purchase WHERE (note, id) <= (1, 700) ORDER BY note DESC, id DESC LIMIT 3;
SELECT note, id FROM purchase WHERE note > 12 OR (note = 12 AND id > 900) ORDER BY note, id LIMIT 3;
SELECT note, id FROM purchase WHERE (note = 12 AND id > 900) OR note > 12 ORDER BY note, id LIMIT 3;
SELECT note, id FROM purchase WHERE note < 1 OR (note = 1 AND id < 900) ORDER BY note, id LIMIT 3;
SELECT count(*) FROM purchase WHERE note > 12 OR (note = 11 AND id > 900);
SELECT count(*) FROM purchase WHERE note > 290 OR (note <> 290 AND id > 4900);
SELECT seen, id FROM customer WHERE (seen, id) < ('2025-01-01 05:00', 100) ORDER BY seen DESC, id DESC LIMIT 3;
SELECT region, number FROM place WHERE (region, number, name) > ('r1', 18, 'place 91') ORDER BY region, number LIMIT 3;
PREPARE page (int, int) AS SELECT note, id FROM purchase WHERE (note, id) > ($1, $2) ORDER BY note, id LIMIT 2;
EXECUTE page (5, 4000);
EXECUTE page (NULL, 4000);

-- Patterns that begin with text.
SELECT email FROM customer WHERE email LIKE 'user199%' ORDER BY 1 LIMIT 3;
SELECT count(*) FROM customer WHERE email LIKE 'user1__@%';
SELECT count(*) FROM customer WHERE email LIKE '%99@example.com';
SELECT count(*) FROM customer WHERE email LIKE 'user7@example.com';
SELECT count(*) FROM customer WHERE email LIKE '';
SELECT count(*), min(code), max(code) FROM customer WHERE code LIKE 'a\%1%';
SELECT count(*), min(code), max(code) FROM customer WHERE code LIKE 'a\_1%';
SELECT count(*), min(code), max(code) FROM customer WHERE code LIKE 'a_1%';
SELECT count(*) FROM customer WHERE code LIKE 'A%';
SELECT count(*) FROM customer WHERE code NOT LIKE 'a%' OR code IS NULL;
SELECT count(*) FROM customer WHERE email LIKE NULL;
SELECT count(*) FROM customer WHERE email LIKE 'user1%' AND email > 'user15';
INSERT INTO customer (id, email) VALUES (9001, 'zé' || U&'\FFFF'), (9002, 'zé'), (9003, 'zê'), (9004, 'z' || U&'\D7FF' || 'x'), (9005, 'z' || U&'\E000');
SELECT id FROM customer WHERE email LIKE 'zé%' ORDER BY id;
SELECT id FROM customer WHERE email LIKE U&'z\D7FF%' ORDER BY id;
SELECT id FROM customer WHERE email LIKE U&'z\00E9\FFFF%' ORDER BY id;
PREPARE begins (text) AS SELECT count(*) FROM customer WHERE email LIKE $1;
EXECUTE begins ('user199%');
EXECUTE begins ('%example.com');
EXECUTE begins ('');
EXECUTE begins (NULL);
EXECUTE begins ('user7@example.com');
PREPARE begun (text) AS SELECT id FROM customer WHERE email LIKE $1 || '%' ORDER BY email LIMIT 2;
EXECUTE begun ('user19');
EXECUTE begun ('');

-- Several indexes for the arms of an OR, whose ranges reach further than the arms.
CREATE INDEX customer_email ON customer (email);
PREPARE either (text, int) AS SELECT id FROM customer WHERE email LIKE $1 OR rank = $2 ORDER BY id;
EXECUTE either ('user199%', 7);
EXECUTE either ('%199@%', 7);
EXECUTE either (NULL, 7);
SELECT id FROM customer WHERE email LIKE 'user199%' OR rank = 7 ORDER BY id;
SELECT id, note FROM purchase WHERE (note, id) > (298, 4000) OR id = 298 ORDER BY id;
SELECT id, note FROM purchase WHERE (id, note) > (4990, 5000) OR note = 190 ORDER BY id;
UPDATE purchase SET total = total + 1 WHERE (id, note) > (4990, 5000) OR note = 190;
SELECT sum(total) FROM purchase;
CREATE TABLE host (id int PRIMARY KEY, ip inet, kind int);
CREATE INDEX host_ip ON host (ip);
INSERT INTO host VALUES (1, '10.1.2.3', 1), (2, '11.1.2.3', 2);
SELECT id FROM host WHERE (ip << '10.0.0.0/8' AND kind = 1) OR (ip << '10.0.0.0/8' AND kind = 2);

-- A condition keeps an arm from rows that it cannot compute.
UPDATE host SET kind = 0 WHERE id = 1;
INSERT INTO host SELECT i, '12.0.0.1', i FROM generate_series(3, 3000) i;
CREATE INDEX host_kind ON host (kind);
ANALYZE host;
SELECT id FROM host WHERE kind <> 0 AND ((id = 1 AND 10 / kind > 1) OR kind = 7);

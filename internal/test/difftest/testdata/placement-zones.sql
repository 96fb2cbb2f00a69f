-- Tables that are placed by zone, or copied to all shards, answer as any other. PostgreSQL places nothing.
CREATE FUNCTION is_helios() RETURNS boolean LANGUAGE sql STABLE AS $$ SELECT current_setting('helios.features', true) IS NOT NULL $$;
CREATE FUNCTION place(t regclass, options text) RETURNS void LANGUAGE plpgsql AS $$
  BEGIN IF is_helios() THEN EXECUTE format('ALTER TABLE %s SET (%s)', t, options); END IF; END $$;
CREATE TABLE plans (id int PRIMARY KEY, name text);
CREATE TABLE customers (country text, id int, email text UNIQUE, PRIMARY KEY (country, id));
CREATE TABLE contracts (id int PRIMARY KEY, country text NOT NULL, customer int, plan int REFERENCES plans, FOREIGN KEY (country, customer) REFERENCES customers);
SELECT place('plans', $$helios.strategy = 'reference'$$);
SELECT place('customers', $$helios.strategy = 'geo', helios.zone_column = 'country', helios.zones = 'eu = de, fr; us = us, ca'$$);
SELECT place('contracts', $$helios.strategy = 'geo', helios.zone_column = 'country', helios.zones = 'eu = de, fr; us = us, ca'$$);
INSERT INTO plans VALUES (1, 'small'), (2, 'large');
INSERT INTO customers SELECT ('{de,fr,us,ca}'::text[])[1 + g % 4], g, g || '@example.com' FROM generate_series(1, 24) g;
INSERT INTO contracts SELECT 100 + id, country, id, 1 + id % 2 FROM customers;
SELECT email FROM customers WHERE country = 'de' AND id = 4;
SELECT id FROM customers WHERE country IN ('fr', 'ca');
SELECT id FROM customers WHERE country = 'jp';
SELECT country, id FROM customers WHERE email = '7@example.com';
SELECT customer FROM contracts WHERE id = 105;
SELECT customer FROM contracts WHERE id = 105 AND country = 'fr';
SELECT c.country, p.name, count(*) FROM customers c JOIN contracts k ON (k.country, k.customer) = (c.country, c.id) JOIN plans p ON p.id = k.plan GROUP BY 1, 2;
-- Keys hold across zones.
INSERT INTO customers VALUES ('us', 30, '4@example.com');
INSERT INTO contracts VALUES (104, 'us', 2, 1);
INSERT INTO contracts VALUES (200, 'us', 4, 1);
INSERT INTO contracts VALUES (200, 'us', 2, 3);
INSERT INTO contracts VALUES (200, 'us', 2, 1), (201, 'de', 4, 2);
INSERT INTO customers VALUES ('us', 30, '4@example.com') ON CONFLICT (email) DO UPDATE SET email = 'four@example.com' RETURNING *;
-- A row moves to another zone.
UPDATE contracts SET country = 'ca', customer = 3 WHERE id = 104 RETURNING *;
UPDATE customers SET country = 'us' WHERE id = 4;
DELETE FROM contracts WHERE id = 201;
UPDATE customers SET country = 'us' WHERE id = 4;
SELECT country, id FROM customers WHERE email = 'four@example.com';
ANALYZE customers;
SELECT country, count(*) FROM customers GROUP BY country;
-- A lock on a row that all shards have holds off its deletion.
INSERT INTO plans VALUES (3, 'unused');
BEGIN;
SELECT p.name FROM plans p JOIN generate_series(3, 3) g ON g = p.id FOR KEY SHARE OF p;
SELECT p.name FROM plans p, customers c WHERE p.id = 3 AND c.id = 3 FOR KEY SHARE;
--@ session b
SELECT name FROM plans WHERE id = 3 FOR UPDATE NOWAIT;
--@ session a
COMMIT;

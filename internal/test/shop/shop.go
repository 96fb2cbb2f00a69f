// Package shop is the schema of a small web shop, and a generator of the queries that an object-relational
// mapper sends to it. Tests use it to compare answers and work.
package shop

import (
	"strconv"
	"strings"
)

// Placement maps tables to their options. Tables that it omits are hashed by their primary key.
type Placement struct {
	Name    string
	Options map[string]string
}

// Placements covers joins in the router, colocated joins and each strategy that needs no zones or vectors.
var Placements = []Placement{
	{"default", nil},
	{"colocated", map[string]string{
		"orders": "helios.shard_key = 'user_id'", "products": "helios.strategy = 'reference'", "folders": "helios.strategy = 'single'",
	}},
	{"mixed", map[string]string{
		"users": "helios.strategy = 'range', helios.split_at = '100,300'", "items": "helios.shard_key = 'order_id'",
		"products": "helios.strategy = 'single'",
	}},
}

// Schema returns the statements that create and fill the tables. There are ten orders for each user, and
// two items for each order.
func Schema(p Placement, users int) []string {
	text := strings.NewReplacer("USERS", strconv.Itoa(users), "ORDERS", strconv.Itoa(10*users), "PRODUCTS", strconv.Itoa(users/5)).Replace(schema)
	statements := strings.Split(text, ";\n")
	for i, s := range statements {
		if rest, ok := strings.CutPrefix(s, "CREATE TABLE "); ok {
			if options := p.Options[strings.Fields(rest)[0]]; options != "" {
				statements[i] += " WITH (" + options + ")"
			}
		}
	}
	return statements
}

const schema = `CREATE TABLE users (id bigint PRIMARY KEY, email text NOT NULL UNIQUE, name text, country text, created timestamptz);
CREATE TABLE products (id int PRIMARY KEY, title text, category int, price numeric(10,2));
CREATE TABLE orders (id bigint PRIMARY KEY, user_id bigint, status text, total numeric(12,2), created timestamptz);
CREATE TABLE items (id bigint PRIMARY KEY, order_id bigint NOT NULL, product_id bigint NOT NULL, qty int);
CREATE TABLE folders (id bigint PRIMARY KEY, parent bigint, user_id int);
INSERT INTO users SELECT i, 'u' || i || '@example.com', CASE WHEN i % 11 > 0 THEN md5(i::text) END, 'c' || i % 20,
	'2024-01-01Z'::timestamptz + i * interval '7 min' FROM generate_series(1, USERS) i;
INSERT INTO products SELECT i, md5('p' || i), nullif(i % 10, 0), i % 90 + 0.99 FROM generate_series(1, PRODUCTS) i;
INSERT INTO orders SELECT i, CASE WHEN i % 101 > 0 THEN 1 + i::bigint * 7919 % (USERS - 9) END,
	CASE WHEN i % 50 = 0 THEN 'new' WHEN i % 7 = 0 THEN 'paid' ELSE 'done' END, i * 31 % 10000 / 10.0,
	'2025-01-01Z'::timestamptz + i / 3 * interval '1 min' FROM generate_series(1, ORDERS) i;
INSERT INTO items SELECT i, 1 + (i - 1) / 2, 1 + i::bigint * 104729 % PRODUCTS, nullif(i % 5, 0) FROM generate_series(1, 2 * ORDERS) i WHERE i % 97 > 1;
INSERT INTO folders SELECT i, nullif(i / 4, 0), 1 + i * 13 % USERS FROM generate_series(1, USERS) i;
CREATE INDEX ON users (created);
CREATE INDEX ON orders (user_id, created);
CREATE INDEX ON orders (created);
CREATE INDEX ON orders (status, id);
CREATE INDEX ON items (order_id);
CREATE INDEX ON items (product_id);
CREATE INDEX ON folders (parent);
CREATE INDEX ON folders (user_id);
ANALYZE users, products, orders, items, folders`

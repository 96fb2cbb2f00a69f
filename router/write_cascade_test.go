package router_test

import (
	"fmt"
	"sync"
	"testing"
)

const orderBook = `CREATE TABLE customers (id bigint PRIMARY KEY, code text UNIQUE);
	CREATE TABLE orders (id int PRIMARY KEY, customer int REFERENCES customers ON DELETE CASCADE, number text, UNIQUE (id, customer));
	CREATE UNIQUE INDEX ON orders (lower(number)) WHERE id > 1;
	CREATE TABLE lines (id int PRIMARY KEY, o int, customer int, FOREIGN KEY (o, customer) REFERENCES orders (id, customer) ON DELETE CASCADE);
	CREATE TABLE visits (id int PRIMARY KEY, code text REFERENCES customers (code) ON DELETE SET NULL, o int REFERENCES orders ON DELETE SET NULL);
	CREATE TABLE invoices (id int PRIMARY KEY, o int REFERENCES orders, customer bigint REFERENCES customers);
	INSERT INTO customers SELECT g, 'c' || g FROM generate_series(1, 20) g;
	INSERT INTO orders SELECT g, 1 + g % 20, 'N' || g FROM generate_series(1, 80) g;
	INSERT INTO lines SELECT g, id, customer FROM generate_series(1, 160) g JOIN orders ON id = 1 + g % 80;
	INSERT INTO visits SELECT g, 'c' || 1 + g % 20, g FROM generate_series(1, 40) g`

const orderCounts = "SELECT (SELECT count(*) FROM orders), (SELECT count(*) FROM lines), count(code), count(o) FROM visits"

// TestCascadeCosts: each level takes one round trip, however many tables and kinds of action it has.
func TestCascadeCosts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(orderBook)
	for _, x := range []struct {
		sql   string
		trips int64
	}{
		{"DELETE FROM customers WHERE id IN (3, 4)", 5},
		{"DELETE FROM orders WHERE id = 1", 4},
		{"INSERT INTO invoices SELECT id, id, customer FROM orders WHERE id BETWEEN 10 AND 14", 4},
		{"BEGIN; UPDATE invoices SET o = 15, customer = 15 WHERE id = 10; COMMIT", 4},
	} {
		for range 2 { // whatever is left to be resolved is met here
			c.must(orderCounts + ", (SELECT count(*) FROM customers) c, (SELECT count(*) FROM invoices) i")
		}
		cost(t, r, x.sql, x.trips, func() { c.must(x.sql) })
	}
	c.gives(orderCounts, "71|142|36|35\n")
	w.sound(r)
}

// TestCascadeIsUndone fails at the last level. The error is that of the session's statements, and the
// transaction keeps its earlier work.
func TestCascadeIsUndone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c, other := w.connect(r), w.connect(r)
	c.must(orderBook)
	c.must("BEGIN; INSERT INTO invoices SELECT g, g FROM generate_series(1, 6) g; SAVEPOINT s")
	for id := 2; id <= 7; id++ {
		c.gives(fmt.Sprint("DELETE FROM customers WHERE id = ", id), `ERROR 23503: update or delete on table "orders" violates foreign key constraint "invoices_o_fkey"`)
		c.must("ROLLBACK TO s")
		c.gives(fmt.Sprintf("UPDATE invoices SET o = 20, customer = 10%d", id), `ERROR 23503: insert or update on table "invoices" violates foreign key constraint "invoices_customer_fkey"`)
		c.must("ROLLBACK TO s")
	}
	c.gives("COMMIT; SELECT count(*) FROM invoices", "6\n")
	c.gives(orderCounts, "80|160|40|40\n")

	// A grandchild that is being added is waited for, and deleted too.
	other.must("BEGIN; INSERT INTO lines VALUES (1000, 9, 10)")
	var wg sync.WaitGroup
	wg.Go(func() { c.expectCode("DELETE FROM customers WHERE id = 10", "") })
	awaitWaiters(w.connect(r), 1)
	other.must("COMMIT")
	wg.Wait()
	c.gives(orderCounts, "76|152|38|38\n")
	w.sound(r)
}

// TestCascadeEndsAtDisabledKeys: DISABLE TRIGGER ALL suspends the actions that a table's rows cause.
func TestCascadeEndsAtDisabledKeys(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(orderBook)
	c.must("ALTER TABLE orders DISABLE TRIGGER ALL")
	c.must("DELETE FROM customers WHERE id = 10")
	c.gives(orderCounts, "76|160|38|40\n")
}

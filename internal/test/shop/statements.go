package shop

// Statement is a query whose rows the data determine.
type Statement struct{ Name, Text string }

// Pages are statements whose work should not depend on the size of the tables.
var Pages = []Statement{
	{"by key", "SELECT * FROM orders WHERE id = 321"},
	{"by unique key", "SELECT * FROM users WHERE email = 'u77@example.com'"},
	{"by foreign key", "SELECT * FROM orders WHERE user_id = 77 ORDER BY created, id"},
	{"newest by id", "SELECT * FROM orders ORDER BY id DESC LIMIT 20"},
	{"keyset page", "SELECT * FROM orders WHERE id > 300 ORDER BY id LIMIT 50"},
	{"id range", "SELECT sum(total) FROM orders WHERE id BETWEEN 200 AND 300"},
	{"extremes", "SELECT min(created), max(created), max(id) FROM orders"},
	{"row keyset", "SELECT * FROM orders WHERE (created, id) < ('2025-01-01 04:00Z', 5) ORDER BY created DESC, id DESC LIMIT 20"},
	{"offset page", "SELECT * FROM orders ORDER BY created, id OFFSET 500 LIMIT 20"},
	{"newest with user", "SELECT o.id, u.name FROM orders o JOIN users u ON u.id = o.user_id ORDER BY o.created DESC, o.id LIMIT 20"},
	{"newest with user, left", "SELECT o.id, u.name FROM orders o LEFT JOIN users u ON u.id = o.user_id ORDER BY o.id DESC LIMIT 20"},
	{"newest of a country", "SELECT o.id FROM orders o JOIN users u ON u.id = o.user_id WHERE u.country = 'c3' ORDER BY o.created DESC, o.id LIMIT 20"},
	{"four tables by email", `SELECT o.id, p.title FROM users u JOIN orders o ON o.user_id = u.id JOIN items i ON i.order_id = o.id
		JOIN products p ON p.id = i.product_id WHERE u.email = 'u77@example.com' ORDER BY 1, 2`},
	{"page with counts", "SELECT u.id, count(o.id) FROM users u LEFT JOIN orders o ON o.user_id = u.id GROUP BY u.id ORDER BY u.id LIMIT 20"},
	{"page with subquery", "SELECT u.id, (SELECT count(*) FROM orders o WHERE o.user_id = u.id) FROM users u ORDER BY u.id LIMIT 20"},
	{"nested json", `SELECT o.id, j.titles FROM orders o LEFT JOIN LATERAL (SELECT jsonb_agg(p.title ORDER BY i.id) titles FROM items i
		JOIN products p ON p.id = i.product_id WHERE i.order_id = o.id) j ON true WHERE o.user_id = 77 ORDER BY o.id`},
	{"exists page", "SELECT id FROM users u WHERE EXISTS (SELECT FROM orders o WHERE o.user_id = u.id AND o.status = 'paid') ORDER BY id LIMIT 20"},
	{"distinct join page", "SELECT DISTINCT o.id FROM orders o JOIN items i ON i.order_id = o.id WHERE i.qty = 2 ORDER BY o.id LIMIT 20"},
	{"union all page", "SELECT * FROM (SELECT id, created FROM orders UNION ALL SELECT id, created FROM users) s ORDER BY created DESC, id LIMIT 10"},
	{"window page", "SELECT id, lead(id) OVER (ORDER BY created, id) FROM orders ORDER BY created, id LIMIT 20"},
	{"exists at all", "SELECT EXISTS (SELECT FROM orders o JOIN items i ON i.order_id = o.id)"},
	{"in subquery", "SELECT count(*) FROM orders WHERE id IN (SELECT order_id FROM items WHERE product_id = 7)"},
}

// Totals are the statements of an application that read much of a table.
var Totals = []Statement{
	{"subtree", "WITH RECURSIVE t AS (SELECT id FROM folders WHERE id = 40 UNION ALL SELECT f.id FROM folders f JOIN t ON f.parent = t.id) SELECT count(*) FROM t"},
	{"count", "SELECT count(*) FROM orders"},
	{"by day", "SELECT date_trunc('day', created), sum(total) FROM orders GROUP BY 1 ORDER BY 1"},
	{"count distinct", "SELECT count(DISTINCT user_id) FROM orders"},
	{"by country", "SELECT u.country, sum(o.total) FROM orders o JOIN users u ON u.id = o.user_id GROUP BY 1 ORDER BY 1"},
	{"by category", `SELECT p.category, sum(i.qty * p.price) FROM items i JOIN products p ON p.id = i.product_id
		JOIN orders o ON o.id = i.order_id WHERE o.status = 'paid' GROUP BY 1 ORDER BY 1`},
	{"anti join", "SELECT count(*) FROM orders o WHERE NOT EXISTS (SELECT FROM items i WHERE i.order_id = o.id)"},
	{"latest of each", "SELECT sum(total) FROM (SELECT DISTINCT ON (user_id) total FROM orders ORDER BY user_id, created DESC, id) s"},
}

// Reports are decision support queries: large joins, many groups, and correlated subqueries.
var Reports = []Statement{
	{"summary", "SELECT status, count(*), sum(total), sum(total * 1.19), avg(total), max(created) FROM orders WHERE total > 10 GROUP BY 1"},
	{"cheapest of a category", `SELECT p.id FROM products p WHERE p.price = (SELECT min(price) FROM products q WHERE q.category = p.category)`},
	{"largest baskets", `SELECT u.email, o.id, sum(i.qty) FROM users u JOIN orders o ON o.user_id = u.id JOIN items i ON i.order_id = o.id
		WHERE o.id IN (SELECT order_id FROM items GROUP BY 1 HAVING sum(qty * product_id) % 1000 = 7) GROUP BY 1, 2 ORDER BY 3 DESC, 2 LIMIT 100`},
	{"best customers", `SELECT u.id, u.name, sum(i.qty * p.price) FROM users u JOIN orders o ON o.user_id = u.id JOIN items i ON i.order_id = o.id
		JOIN products p ON p.id = i.product_id WHERE o.status = 'new' GROUP BY u.id ORDER BY 3 DESC, 1 LIMIT 20`},
	{"orders with a large item", "SELECT status, count(*) FROM orders o WHERE total < 100 AND EXISTS (SELECT FROM items WHERE order_id = o.id AND qty = 4) GROUP BY 1"},
	{"orders per user", "SELECT n, count(*) FROM (SELECT count(o.id) n FROM users u LEFT JOIN orders o ON o.user_id = u.id AND o.status <> 'paid' GROUP BY u.id) s GROUP BY 1"},
	{"users without orders", `SELECT country, count(*) FROM users u WHERE substr(name, 1, 1) IN ('1', '2', '3')
		AND NOT EXISTS (SELECT FROM orders WHERE user_id = u.id) GROUP BY 1`},
	{"small items", `SELECT sum(i.qty) FROM items i JOIN products p ON p.id = i.product_id
		WHERE p.price < 1 AND i.qty < (SELECT avg(qty) FROM items WHERE product_id = p.id)`},
	{"promotions", `SELECT sum(i.qty * p.price) FROM items i, products p
		WHERE p.id = i.product_id AND p.category = 1 AND i.qty < 3 OR p.id = i.product_id AND p.category = 2 AND i.qty > 2`},
	{"buyers of a category", `SELECT p.category, count(DISTINCT o.user_id) FROM orders o JOIN items i ON i.order_id = o.id
		JOIN products p ON p.id = i.product_id WHERE p.price < 5 AND o.user_id NOT IN (SELECT id FROM users WHERE name IS NULL) GROUP BY 1`},
	{"only item of its size", `SELECT i.qty, count(*) FROM items i JOIN orders o ON o.id = i.order_id WHERE o.status = 'new'
		AND NOT EXISTS (SELECT FROM items j WHERE j.order_id = i.order_id AND j.id <> i.id AND j.qty >= i.qty) GROUP BY 1`},
}

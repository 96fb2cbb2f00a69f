package main

import (
	"context"
	"fmt"
	"strings"
)

// The order entry workload has TPC-C's schema, without placement options, and its mix of five transactions. It
// is not TPC-C: it has a tenth of the items and customers, uniform keys, ten lines an order and no think time.
const (
	warehouses = 4
	stockItems = 10_000
	customers  = 300 // of a district, each with one order; the last third of those is not delivered
)

var orderEntry = dataset{"order entry", func(ctx context.Context, _ options, s *server) error {
	sizes := strings.NewReplacer(":W", fmt.Sprint(warehouses), ":I", fmt.Sprint(stockItems), ":C", fmt.Sprint(customers))
	return execute(ctx, s.url, strings.Split(sizes.Replace(orderEntrySchema), ";\n")...)
}}

const orderEntrySchema = `CREATE TABLE warehouse (w_id int PRIMARY KEY, w_tax numeric(4,4), w_ytd numeric(12,2));
CREATE TABLE district (d_w_id int, d_id int, d_tax numeric(4,4), d_ytd numeric(12,2), d_next_o_id int, PRIMARY KEY (d_w_id, d_id));
CREATE TABLE customer (c_w_id int, c_d_id int, c_id int, c_last text, c_discount numeric(4,4), c_balance numeric(12,2), c_data text, PRIMARY KEY (c_w_id, c_d_id, c_id));
CREATE TABLE payment (h_w_id int, h_d_id int, h_c_id int, h_date timestamp, h_amount numeric(6,2));
CREATE TABLE item (i_id int PRIMARY KEY, i_name text, i_price numeric(5,2));
CREATE TABLE stock (s_w_id int, s_i_id int, s_quantity int, s_ytd int, s_data text, PRIMARY KEY (s_w_id, s_i_id));
CREATE TABLE orders (o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamp, o_carrier_id int, PRIMARY KEY (o_w_id, o_d_id, o_id));
CREATE TABLE new_order (no_w_id int, no_d_id int, no_o_id int, PRIMARY KEY (no_w_id, no_d_id, no_o_id));
CREATE TABLE order_line (ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int, ol_amount numeric(6,2), ol_delivery_d timestamp, PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number));
INSERT INTO warehouse SELECT w, 0.1, 0 FROM generate_series(1, :W) w;
INSERT INTO district SELECT w_id, d, 0.1, 0, :C + 1 FROM warehouse, generate_series(1, 10) d;
INSERT INTO customer SELECT d_w_id, d_id, c, 'name' || c % 100, 0.1, 0, repeat(md5(c::text), 10) FROM district, generate_series(1, :C) c;
INSERT INTO item SELECT i, md5(i::text), 1 + i % 99 FROM generate_series(1, :I) i;
INSERT INTO stock SELECT w_id, i_id, 10 + i_id % 90, 0, repeat(i_name, 8) FROM warehouse, item;
INSERT INTO orders SELECT c_w_id, c_d_id, c_id, c_id, now() FROM customer;
INSERT INTO new_order SELECT o_w_id, o_d_id, o_id FROM orders WHERE o_id > :C * 2 / 3;
INSERT INTO order_line SELECT o_w_id, o_d_id, o_id, n, 1 + (o_id * 31 + n * 997) % :I, 5 FROM orders, generate_series(1, 10) n;
CREATE INDEX ON orders (o_w_id, o_d_id, o_c_id, o_id);
ANALYZE;
CHECKPOINT`

// orderEntryScript is new order, payment, order status, delivery and stock level, in TPC-C's shares. The items
// of an order ascend, so that two orders do not deadlock.
var orderEntryScript = fmt.Sprintf(`\set w random(1, %d)
\set d random(1, 10)
\set c random(1, %d)
\set pick random(1, 100)
\set i 0
\set n 0
BEGIN;
\if :pick <= 45
SELECT c_discount, c_last, w_tax FROM customer, warehouse WHERE w_id = :w AND c_w_id = w_id AND c_d_id = :d AND c_id = :c;
UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = :w AND d_id = :d RETURNING d_next_o_id - 1 AS o, d_tax \gset
INSERT INTO orders VALUES (:w, :d, :o, :c, CURRENT_TIMESTAMP);
INSERT INTO new_order VALUES (:w, :d, :o);
%s\elif :pick <= 88
UPDATE warehouse SET w_ytd = w_ytd + 10 WHERE w_id = :w;
UPDATE district SET d_ytd = d_ytd + 10 WHERE d_w_id = :w AND d_id = :d;
SELECT c_last, c_balance FROM customer WHERE c_w_id = :w AND c_d_id = :d AND c_id = :c FOR UPDATE;
UPDATE customer SET c_balance = c_balance - 10 WHERE c_w_id = :w AND c_d_id = :d AND c_id = :c;
INSERT INTO payment VALUES (:w, :d, :c, CURRENT_TIMESTAMP, 10);
\elif :pick <= 92
SELECT c_last, c_balance FROM customer WHERE c_w_id = :w AND c_d_id = :d AND c_id = :c;
SELECT o_id AS o FROM orders WHERE o_w_id = :w AND o_d_id = :d AND o_c_id = :c ORDER BY o_id DESC LIMIT 1 \gset
SELECT * FROM order_line WHERE ol_w_id = :w AND ol_d_id = :d AND ol_o_id = :o;
\elif :pick <= 96
%s\else
SELECT d_next_o_id AS o FROM district WHERE d_w_id = :w AND d_id = :d \gset
SELECT count(DISTINCT s_i_id) FROM order_line, stock WHERE ol_w_id = :w AND ol_d_id = :d AND ol_o_id < :o AND ol_o_id >= :o - 20 AND s_w_id = :w AND s_i_id = ol_i_id AND s_quantity < 15;
\endif
END;
`, warehouses, customers, strings.Repeat(orderLine, 10), strings.Repeat(delivery, 10))

var orderLine = fmt.Sprintf(`\set n :n + 1
\set i :i + random(1, %d)
SELECT i_price AS price, i_name FROM item WHERE i_id = :i \gset
SELECT s_quantity, s_data FROM stock WHERE s_w_id = :w AND s_i_id = :i FOR UPDATE;
UPDATE stock SET s_quantity = 10 + (s_quantity + 75) %% 90, s_ytd = s_ytd + 5 WHERE s_w_id = :w AND s_i_id = :i;
INSERT INTO order_line VALUES (:w, :d, :o, :n, :i, :price);
`, stockItems/10)

const delivery = `\set n :n + 1
SELECT coalesce(min(no_o_id), 1) AS o FROM new_order WHERE no_w_id = :w AND no_d_id = :n \gset
DELETE FROM new_order WHERE no_w_id = :w AND no_d_id = :n AND no_o_id = :o;
UPDATE orders SET o_carrier_id = :d WHERE o_w_id = :w AND o_d_id = :n AND o_id = :o RETURNING o_c_id AS c \gset
UPDATE order_line SET ol_delivery_d = CURRENT_TIMESTAMP WHERE ol_w_id = :w AND ol_d_id = :n AND ol_o_id = :o;
SELECT sum(ol_amount) AS amount FROM order_line WHERE ol_w_id = :w AND ol_d_id = :n AND ol_o_id = :o \gset
UPDATE customer SET c_balance = c_balance + :amount WHERE c_w_id = :w AND c_d_id = :n AND c_id = :c;
`

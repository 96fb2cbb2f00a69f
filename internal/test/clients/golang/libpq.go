package main

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/lib/pq"
)

// libpqClient is a day with database/sql over lib/pq.
type libpqClient struct {
	ctx context.Context
	db  *sql.DB
}

func libpqDay(ctx context.Context, url string) ([]part, part) {
	c := &libpqClient{ctx: ctx, db: get(sql.Open("postgres", url+"&sslmode=disable"))}
	c.db.SetMaxOpenConns(4)
	return []part{
		{"schema", c.schema}, {"crud", c.crud}, {"transactions", c.transactions}, {"errors", c.errors}, {"copies", c.copies}, {"cancel", c.cancelled},
	}, part{"vector", c.vector}
}

func (c *libpqClient) exec(sql string, args ...any) int64 {
	return get(get(c.db.ExecContext(c.ctx, sql, args...)).RowsAffected())
}

func (c *libpqClient) refused(sql string, args ...any) {
	_, err := c.db.ExecContext(c.ctx, sql, args...)
	tell(err)
}

func (c *libpqClient) rows(query string, args ...any) {
	show(get(c.db.QueryContext(c.ctx, query, args...)))
}

func show(rows *sql.Rows) {
	columns := get(rows.Columns())
	for rows.Next() {
		line := make([]any, len(columns))
		into := make([]any, len(columns))
		for i := range line {
			into[i] = &line[i]
		}
		must(rows.Scan(into...))
		say(append([]any{"  row"}, line...)...)
	}
	must(rows.Err())
}

func (c *libpqClient) schema() {
	must(c.db.PingContext(c.ctx))
	c.exec(`CREATE TABLE customer (
		id serial PRIMARY KEY, name varchar(40) NOT NULL, email text ` + unique() + `, born date, credit numeric(12,2) NOT NULL DEFAULT 0 CHECK (credit >= 0),
		tags text[], extra jsonb, photo bytea, seen timestamptz, at timestamp, hour time, score float8, ok boolean, parts bigint[])`)
	c.exec(`CREATE TABLE purchase (customer int ` + references("REFERENCES customer") + `, line int, what text, PRIMARY KEY (customer, line))`)
}

func (c *libpqClient) crud() {
	var id int
	must(c.db.QueryRowContext(c.ctx, `INSERT INTO customer (name, email, born, credit, tags, extra, photo, seen, at, hour, score, ok, parts)
		VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13) RETURNING id`,
		"Ann", "ann@example.com", time.Date(1990, 2, 3, 0, 0, 0, 0, time.UTC), "12.50", pq.Array([]string{"a", `b"c`}), `{"k": [1, null]}`, []byte{0, 255},
		time.Date(2026, 1, 2, 3, 4, 5, 600000, time.UTC), time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC), "23:59:59", 1e-7, true, pq.Array([]int64{1, -2})).Scan(&id))
	say("inserted", id)
	rows := get(c.db.QueryContext(c.ctx, "SELECT * FROM customer"))
	for _, t := range get(rows.ColumnTypes()) {
		length, _ := t.Length()
		precision, scale, _ := t.DecimalSize()
		say("column", t.Name(), t.DatabaseTypeName(), length, precision, scale, t.ScanType())
	}
	show(rows)
	var tags []string
	must(c.db.QueryRowContext(c.ctx, "SELECT tags FROM customer WHERE id = $1", id).Scan(pq.Array(&tags)))
	say("tags", fmt.Sprintf("%q", tags))
	c.exec("INSERT INTO customer (name) VALUES ($1), ($2)", "bob", "cy")
	prepared := get(c.db.PrepareContext(c.ctx, "INSERT INTO purchase VALUES ($1, $2, $3)"))
	for i := range 5 {
		get(prepared.ExecContext(c.ctx, 1+i%2, i, sql.NullString{String: "thing", Valid: i%2 == 0}))
	}
	must(prepared.Close())
	say("updated", c.exec("UPDATE purchase SET what = $1 WHERE line = ANY($2)", "new", pq.Array([]int{1, 2})))
	say("deleted", c.exec("DELETE FROM purchase WHERE what IS NULL"))
	c.rows("SELECT c.name, count(p.what) FROM customer c LEFT JOIN purchase p ON p.customer = c.id GROUP BY 1 ORDER BY 1")
	several := get(c.db.QueryContext(c.ctx, "SELECT 1; SELECT 'x', 2"))
	show(several)
	say("more", several.NextResultSet())
	show(several)
	must(several.Close())
}

func (c *libpqClient) transactions() {
	tx := get(c.db.BeginTx(c.ctx, nil))
	get(tx.ExecContext(c.ctx, "UPDATE customer SET credit = 99"))
	get(tx.ExecContext(c.ctx, "SAVEPOINT one"))
	_, err := tx.ExecContext(c.ctx, "SELECT 1/0")
	tell(err)
	_, err = tx.ExecContext(c.ctx, "SELECT 1")
	tell(err)
	get(tx.ExecContext(c.ctx, "ROLLBACK TO SAVEPOINT one"))
	show(get(tx.QueryContext(c.ctx, "SELECT sum(credit) FROM customer")))
	must(tx.Rollback())
	c.rows("SELECT sum(credit) FROM customer")
	tx = get(c.db.BeginTx(c.ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true}))
	show(get(tx.QueryContext(c.ctx, "SHOW transaction_isolation")))
	_, err = tx.ExecContext(c.ctx, "DELETE FROM purchase")
	tell(err)
	must(tx.Rollback())
}

func (c *libpqClient) errors() {
	c.refused("INSERT INTO customer (id, name) VALUES (1, 'again')")
	if uniqueKeys {
		c.refused("INSERT INTO customer (name, email) VALUES ('x', $1)", "ann@example.com")
	}
	if foreignKeys {
		c.refused("INSERT INTO purchase VALUES (99, 1)")
		c.refused("DELETE FROM customer WHERE id = $1", 1)
	}
	c.refused("INSERT INTO customer (name) VALUES ($1)", nil)
	c.refused("UPDATE customer SET credit = $1 WHERE id = 1", -1)
	c.refused("UPDATE customer SET name = $1 WHERE id = 1", fmt.Sprintf("%41d", 1))
	c.refused("SELECT * FROM nowhere")
	c.refused("SELECT nothing FROM customer WHERE id = $1", 1)
	c.refused("SELECT $1::int", "x")
	c.refused("SELECT 1 +")
}

func (c *libpqClient) copies() {
	tx := get(c.db.BeginTx(c.ctx, nil))
	s := get(tx.PrepareContext(c.ctx, pq.CopyIn("purchase", "customer", "line", "what")))
	for i := range 30 {
		get(s.ExecContext(c.ctx, 3, 100+i, fmt.Sprintf("tab\t%d", i)))
	}
	get(s.ExecContext(c.ctx))
	must(s.Close())
	must(tx.Commit())
	c.rows("SELECT count(*), max(what) FROM purchase WHERE customer = 3")
	tx = get(c.db.BeginTx(c.ctx, nil))
	s = get(tx.PrepareContext(c.ctx, pq.CopyIn("purchase", "customer", "line")))
	get(s.ExecContext(c.ctx, 3, "x"))
	_, err := s.ExecContext(c.ctx)
	tell(err)
	must(tx.Rollback())
}

func (c *libpqClient) cancelled() {
	ctx, cancel := context.WithCancel(c.ctx)
	ended := make(chan error, 1)
	go func() {
		_, err := c.db.ExecContext(ctx, "SELECT pg_sleep(60)")
		ended <- err
	}()
	cancel()
	say("cancelled", <-ended != nil)
	must(c.db.PingContext(c.ctx))
}

func (c *libpqClient) vector() {
	c.exec("CREATE TABLE item (id bigint PRIMARY KEY, place vector(3))")
	for i := 1; i <= 40; i++ {
		c.exec("INSERT INTO item VALUES ($1, $2)", i, fmt.Sprintf("[%d,%d,1]", i, i%5))
	}
	c.rows("SELECT id, place, place <-> $1 AS distance FROM item ORDER BY place <-> $1, id LIMIT $2", "[7,2,1]", 3)
	c.refused("INSERT INTO item VALUES ($1, $2)", 99, "[1,2]")
}

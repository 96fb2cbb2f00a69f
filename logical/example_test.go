package logical_test

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/test/alone"
	"github.com/heliosdb/helios/logical"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// run executes statements and prints their rows.
func run(url, statements string) {
	ctx := context.Background()
	conn, err := pgconn.Connect(ctx, url)
	check(err)
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, statements).ReadAll()
	check(err)
	for _, result := range results {
		for _, row := range result.Rows {
			fmt.Printf("%s\n", row)
		}
	}
}

// databases returns the URLs of two empty databases.
func databases() (source, destination string, stop func()) {
	source, stop = alone.Start()
	run(source, "CREATE DATABASE heliosdb_copy")
	return source, source + "_copy", stop
}

func ExamplePipeline() {
	ctx := context.Background()
	source, destination, stop := databases()
	defer stop()
	run(source, "CREATE TABLE users (id int PRIMARY KEY, name text); INSERT INTO users VALUES (1, 'copied')")

	pipeline := logical.Pipeline{Source: source, Destination: destination}
	running, err := pipeline.Start(ctx)
	check(err)
	run(source, "INSERT INTO users VALUES (2, 'streamed')")
	check(running.CatchUp(ctx))
	check(running.Stop())
	check(pipeline.Drop(ctx))

	run(destination, "SELECT * FROM users ORDER BY id")
	// Output:
	// [1 copied]
	// [2 streamed]
}

func ExampleTableFilter() {
	source, destination, stop := databases()
	defer stop()
	run(source, "CREATE TABLE users (id int); CREATE TABLE orders (id int); CREATE TABLE audit (id int)")

	filter := logical.TableFilter{}.Include("users", "orders")
	_, err := logical.Pipeline{Source: source, Destination: destination, Tables: filter}.Copy(context.Background())
	check(err)

	run(destination, "SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1")
	// Output:
	// [orders]
	// [users]
}

func ExampleColumnMapping() {
	source, destination, stop := databases()
	defer stop()
	run(source, `CREATE TABLE users (id int PRIMARY KEY, old_name text, sensitive_column text);
		INSERT INTO users VALUES (1, 'shown', 'hidden')`)

	mapping := logical.ColumnMapping{}.Rename("old_name", "new_name").Exclude("sensitive_column")
	_, err := logical.Pipeline{Source: source, Destination: destination, Columns: mapping}.Copy(context.Background())
	check(err)

	run(destination, "SELECT to_json(users) FROM users")
	// Output: [{"id":1,"new_name":"shown"}]
}

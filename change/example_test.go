package change_test

import (
	"context"
	"fmt"
	"log"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/change"
	"github.com/heliosdb/helios/internal/test/alone"
	"github.com/heliosdb/helios/types"
)

func ExampleStream() {
	ctx := context.Background()
	url, stop := alone.Start()
	defer stop()
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close(ctx)
	for _, text := range []string{
		"SELECT helios.create_pin('audit')",
		"CREATE TABLE notes (id int PRIMARY KEY, body text)",
		"INSERT INTO notes VALUES (1, 'draft')",
		"UPDATE notes SET body = 'final'",
	} {
		if _, err := conn.Exec(ctx, text); err != nil {
			log.Fatal(err)
		}
	}

	stream, err := change.Open(ctx, conn, "audit")
	if err != nil {
		log.Fatal(err)
	}
	for e, err := range stream.Read(ctx) {
		switch {
		case err != nil:
			log.Fatal(err)
		case e.Op == change.DDL:
			fmt.Println(e.Statement)
		case e.New != nil:
			fmt.Println(e.Op, e.Relation.Name, types.ToText(e.Relation.Columns[1].Type, e.New[1]))
		}
	}
	fmt.Println(stream.Confirm(ctx))
	// Output:
	// CREATE TABLE notes (id integer PRIMARY KEY, body text)
	// insert notes draft
	// update notes final
	// <nil>
}

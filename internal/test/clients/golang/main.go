// Command golang is one day with each of five Go clients: pgx, lib/pq, GORM, pgvector-go and langchaingo.
// It prints what it sees; internal/test/clients compares that with what PostgreSQL shows.
//
//	golang pgx|libpq|gorm|pgvector|langchain URL core|vector
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/lib/pq"
)

// foreignKeys and uniqueKeys switch parts of the schema.
var (
	foreignKeys = os.Getenv("FOREIGN_KEYS") != ""
	uniqueKeys  = os.Getenv("UNIQUE_KEYS") != ""
)

// part is a section of the day.
type part struct {
	name string
	run  func()
}

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: golang pgx|libpq|gorm|pgvector|langchain URL core|vector")
		os.Exit(2)
	}
	time.Local = time.UTC
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	days := map[string]func(context.Context, string) (core []part, vector part){"pgx": pgxDay, "libpq": libpqDay, "gorm": gormDay, "pgvector": pgvectorDay, "langchain": langchainDay}
	core, vector := days[os.Args[1]](ctx, os.Args[2])
	if os.Args[3] == "vector" {
		vector.run()
		return
	}
	for _, p := range core {
		fmt.Println("#", p.name)
		p.run()
	}
}

func say(values ...any) {
	words := make([]string, len(values))
	for i, v := range values {
		switch v := v.(type) {
		case string:
			words[i] = v
		case []byte:
			words[i] = fmt.Sprintf("%q", v)
		case time.Time:
			words[i] = v.Format(time.RFC3339Nano)
		default:
			words[i] = fmt.Sprintf("%v", v)
		}
	}
	fmt.Println(strings.Join(words, " "))
}

// must ends the day with an error that nobody expects.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

func get[T any](v T, err error) T {
	must(err)
	return v
}

// tell prints an error that is expected.
func tell(err error) {
	var x *pgconn.PgError
	var q *pq.Error
	switch {
	case err == nil:
		say("no error")
	case errors.As(err, &x):
		say("error", x.Code, x.SeverityUnlocalized, x.TableName, x.ColumnName, x.ConstraintName, "|", x.Message, "|", x.Detail, "|", x.Position)
	case errors.As(err, &q):
		say("error", string(q.Code), q.Code.Name(), q.Table, q.Column, q.Constraint, "|", q.Message, "|", q.Detail, "|", q.Position)
	default:
		say("error", err.Error())
	}
}

// references gives a column constraint if foreign keys are on.
func references(text string) string {
	if foreignKeys {
		return text
	}
	return ""
}

func unique() string {
	if uniqueKeys {
		return "UNIQUE"
	}
	return ""
}

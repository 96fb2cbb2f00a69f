package ddllock

import (
	"context"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// racing is a transaction beside which another commits a definition while it waits for its locks.
type racing struct {
	t        *testing.T
	stmt     sql.Statement
	other    string
	newest   *catalog.Catalog
	locks    int
	reserved types.OID
}

func parse(t *testing.T, text string) sql.Statement {
	parsed, err := sql.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return parsed[0].Statement
}

var env = ddl.Env{User: "helios", SearchPath: []string{"public"}}

func (r *racing) Apply(cat *catalog.Catalog) (ddl.Change, error) { return ddl.Apply(cat, r.stmt, env) }

func (r *racing) Newest(context.Context) (*catalog.Catalog, error) { return r.newest, nil }

func (r *racing) Lock(context.Context, catalog.Footprint) (types.OID, error) {
	if r.locks++; r.locks == 2 && r.other != "" {
		change, err := ddl.Apply(r.newest, parse(r.t, r.other), env)
		if err != nil {
			r.t.Fatal(err)
		}
		r.newest = change.Edit.Finish(r.newest.Version() + 1)
	}
	return r.reserved, nil
}

func TestApply(t *testing.T) {
	for _, c := range []struct {
		text, other, code string
		locks             int
	}{
		{"CREATE TABLE a (id int PRIMARY KEY)", "", "", 2},
		{"CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE b ()", "", 2},
		{"CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE a_pkey ()", "", 3}, // its index needs another name
		{"CREATE TABLE a ()", "CREATE TABLE a ()", "42P07", 2},
		{"DROP TABLE a", "", "42P01", 0},
	} {
		cat, _, err := catalog.Bootstrap("db", "helios", "")
		if err != nil {
			t.Fatal(err)
		}
		r := &racing{t: t, stmt: parse(t, c.text), other: c.other, newest: cat.In(catalog.DatabaseOID), reserved: cat.NextOID()}
		if c.other != "" {
			r.reserved += 100
		}
		before, change, err := Apply(t.Context(), r, r.newest, r.stmt)
		switch {
		case r.locks != c.locks || (err != nil) != (c.code != "") || err != nil && types.CodeOf(err) != c.code:
			t.Errorf("%s after %s: %v after %d rounds of locks", c.text, c.other, err, r.locks)
		case err == nil && (before.Version() != r.newest.Version() || change.Edit.Drawn()[0] != r.reserved):
			t.Errorf("%s after %s: version %d, numbers %v", c.text, c.other, before.Version(), change.Edit.Drawn())
		}
	}
}

// TestLostReservation has another transaction take the reserved numbers, as it can after a restart of the shard that held them.
func TestLostReservation(t *testing.T) {
	cat, _, err := catalog.Bootstrap("db", "helios", "")
	if err != nil {
		t.Fatal(err)
	}
	for other, want := range map[string]string{"CREATE TABLE b ()": "40001", "CREATE TABLE a ()": "42P07"} {
		r := &racing{t: t, stmt: parse(t, "CREATE TABLE a ()"), other: other, newest: cat.In(catalog.DatabaseOID), reserved: cat.NextOID()}
		if _, _, err := Apply(t.Context(), r, r.newest, r.stmt); types.CodeOf(err) != want {
			t.Errorf("after %s: got %v, want %s", other, err, want)
		}
	}
}

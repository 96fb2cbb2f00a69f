package router_test

import (
	"testing"

	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/router"
)

// TestKeyChangesStayUpdates changes the primary key and a unique value of several rows in one statement.
func TestKeyChangesStayUpdates(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c, source := w.connect(r), router.NewHistory(r)
	c.must(`CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3);
		CREATE PUBLICATION p FOR TABLE t`)
	after, err := source.Now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c.must("UPDATE t SET id = id + 100, u = u + 10")
	until, err := source.Now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	err = feed.NewStream(source, after, feed.Options{Ordered: true}).Read(t.Context(), until, func(commit *feed.Commit) error {
		return commit.Changes(t.Context(), func(ch feed.Change) error {
			got += string(ch.Op)
			return nil
		})
	})
	if want := "UUU"; got != want || err != nil {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

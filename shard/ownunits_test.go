package shard

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A shard that is alone has the units of a table before its rows go there.
func TestPlacedAnewAlone(t *testing.T) {
	s := openSQL(t, vfs.NewMem()).session()
	s.run("CREATE TABLE t (id int PRIMARY KEY, x int)")
	s.run("INSERT INTO t VALUES (1, 1), (2, 150)")
	s.run("ALTER TABLE t SET (strategy = 'range', shard_key = 'x', split_at = '100')")
	s.expect("SELECT id FROM t WHERE x >= 100", "2")
}

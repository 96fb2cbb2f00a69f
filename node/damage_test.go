package node

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/test/simworld"
)

// TestStandaloneWithDamagedLog loses a page of the log that the store has applied, and then a bit of a large record
// that it has not. The server must start with all rows, each time.
func TestStandaloneWithDamagedLog(t *testing.T) {
	t.Parallel()
	p, dir := newPair(t), t.TempDir()
	o := standaloneOptions{
		world: p.options.world, id: "alone", cluster: "test", sql: "127.0.0.1:0", data: dir, database: "heliosdb", verifier: p.options.verifier,
	}
	run := func(want string, statements ...string) {
		t.Helper()
		var s *standalone
		if err := restartOnDamage(func() (err error) { s, err = startStandalone(t.Context(), o); return err }); err != nil {
			t.Fatal(err)
		}
		defer s.stop()
		conn, got := p.connect(s.addr), ""
		for _, text := range statements {
			mustExec(t, conn, text)
		}
		const query = "SELECT (SELECT count(*) FROM t WHERE v = repeat(left(v, 1), 150000)) || ' ' || state FROM helios.cluster_nodes"
		if err := conn.QueryRow(t.Context(), query).Scan(&got); err != nil || got != want {
			t.Fatalf("got %q, %v; want %q", got, err, want)
		}
	}
	insert := func(letter rune) string { return fmt.Sprintf("INSERT INTO t VALUES (repeat('%c', 150000))", letter) }
	spoil := func(near string, shift int, mask ...byte) {
		name := simworld.Glob(vfs.Default, dir+"/wal/*.wal")[0]
		text, _ := integrity.ReadFile(vfs.Default, name) // Invert reads it too
		if err := simworld.Invert(vfs.Default, name, func(int) int { return bytes.Index(text, []byte(near)) + shift }, mask...); err != nil {
			t.Fatal(err)
		}
	}
	run("0 serving", "CREATE TABLE t (v text)")
	run("1 serving", insert('a'), "CHECKPOINT")
	spoil("aaaaaaaa", -2048, bytes.Repeat([]byte{0xff}, 4096)...)
	run("2 damaged", insert('b'))
	spoil("bbbbbbbb", 100, 1)
	run("3 damaged", insert('c'), "CHECKPOINT")
	run("3 damaged")
}

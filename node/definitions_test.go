package node

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// TestDefinitionsDuringGrowth changes tables at each step of a reshard from one shard to two, while
// its driver stands still and the copy goes on: the definitions succeed, and in the end indexes find
// what is there.
func TestDefinitionsDuringGrowth(t *testing.T) {
	p := newPair(t)
	p.steps = &steps{stored: make(chan struct{}), seen: map[string]bool{}}
	p.start("s1a", first)
	conn := p.route()
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, x int, y int, z int)")
	mustExec(t, conn, "INSERT INTO t SELECT g, g, NULL, 0 FROM generate_series(1, 500) g")
	mustExec(t, conn, "CREATE INDEX tx ON t (x)")
	conn = p.grow(conn, func(step int, conn *pgx.Conn) {
		for _, text := range []string{
			fmt.Sprintf("UPDATE t SET y = %d, z = 1", step),
			"ALTER TABLE t ALTER x TYPE " + []string{"int USING x::int", "text"}[step%2],
			"ALTER TABLE t ALTER y SET NOT NULL",
			fmt.Sprintf("CREATE INDEX y%d ON t ((%d / z), y)", step, step),
			"ALTER TABLE t ALTER y DROP NOT NULL",
		} {
			_, err := conn.Exec(t.Context(), text)
			if codeOf(err) == "40001" { // another shard has joined
				_, err = conn.Exec(t.Context(), text)
			}
			if err != nil {
				t.Errorf("step %d, %s: %v", step, text, err)
			}
		}
	})
	if n := count(t, conn, "SELECT count(*) FROM t"); n != 500 {
		t.Errorf("%d rows, want 500", n)
	}
}

// TestCompareDecidesByRows holds that a move goes on when its target has deleted a row that was gone
// already, as a TRUNCATE does that meets a row whose deletion is still on its way; not when it has
// another row.
func TestCompareDecidesByRows(t *testing.T) {
	p := newPair(t)
	a, b, v, m := p.moving("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT g FROM generate_series(1, 100) g")
	step(t, v, m, reshard.Copy, reshard.Copied)
	step(t, v, m, reshard.Compare, reshard.Equal)
	row := storage.Version{Key: append(b.shard.Ranges(unitsOfMove(m))[0][0], "no such row"...), Tombstone: true}
	for _, want := range []reshard.Kind{reshard.Equal, reshard.Differ} {
		mustExec(t, p.connect(p.front.addr), "UPDATE t SET id = id") // time goes on
		p.awaitResolved(a)
		row.Time = a.shard.Visible()
		if err := b.shard.Ingest(t.Context(), []storage.Version{row}); err != nil {
			t.Fatal(err)
		}
		step(t, v, m, reshard.Compare, want)
		row.Tombstone, row.Value = false, types.AppendRow(nil, []types.Type{types.T(types.Int4OID)}, types.Row{types.Int(0)})
	}
}

func TestLockInsideSavepoint(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(1)
	mustExec(t, conn, "CREATE TABLE t (n int)")
	mustExec(t, conn, "BEGIN; INSERT INTO t VALUES (1); SAVEPOINT s; LOCK t; RELEASE s; SELECT FROM t; INSERT INTO t VALUES (2); COMMIT")
	wantText(t, conn, "SELECT sum(n) FROM t", "3")
}

package exec_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// weighing is a database that notes how much it is given at once, and how often.
type weighing struct {
	*database
	most  int64
	calls int
}

func (w *weighing) weigh(rows []types.Row) {
	size := int64(0)
	for _, r := range rows {
		size += exec.RowSize(r)
	}
	w.most = max(w.most, size)
	w.calls++
}

func (w *weighing) Insert(ctx context.Context, env *exec.Env, n *ir.Insert, rows []types.Row, c exec.Conflict) ([]types.Row, error) {
	w.weigh(rows)
	return w.database.Insert(ctx, env, n, rows, c)
}

func (w *weighing) Update(ctx context.Context, env *exec.Env, n *ir.Update, changes []exec.Change) ([]bool, error) {
	rows := make([]types.Row, len(changes))
	for i, c := range changes {
		rows[i] = c.New
	}
	w.weigh(rows)
	return w.database.Update(ctx, env, n, changes)
}

// runAll runs a statement and gives its number of rows and the bytes of the largest batch.
func (w *weighing) runAll(t *testing.T, text string, m exec.Memory) (rows int, most int64, err error) {
	t.Helper()
	stmt, err := sql.ParseOne(text)
	if err != nil {
		t.Fatal(err)
	}
	q, err := w.plan(stmt)
	if err != nil {
		t.Fatal(err)
	}
	w.most, w.calls = 0, 0
	res, err := exec.Run(t.Context(), q, &exec.Env{Source: w, Memory: m})
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, res.Rows.Close()) }()
	for {
		batch, err := res.Rows.Next(t.Context())
		if err == io.EOF {
			return rows, most, nil
		}
		if err != nil {
			return rows, most, err
		}
		size := int64(0)
		for _, r := range batch {
			size += exec.RowSize(r)
		}
		rows, most = rows+len(batch), max(most, size)
	}
}

// TestLargeRows holds that rows with large values are made a few at a time.
func TestLargeRows(t *testing.T) {
	const most = 3 << 20 / 2
	w := &weighing{database: newDatabase(t)}
	filled(t, w.database, 40)
	for _, text := range []string{
		"select repeat('x', 300000 + i) from generate_series(1, 40) i",
		"select repeat('x', 300000 + i), generate_series(1, 1) from generate_series(1, 40) i",
		"select r.s from generate_series(1, 40) i, lateral (select repeat('x', 300000 + i) as s offset 0) r",
		"select unnest(array(select repeat('x', 300000 + i) from generate_series(1, 40) i))",
	} {
		rows, got, err := w.runAll(t, text, exec.Memory{})
		if err != nil || rows != 40 || got > most {
			t.Errorf("%s: %d rows, %d bytes at once, %v", text, rows, got, err)
		}
	}
	for _, text := range []string{
		"insert into t select i, 1, repeat('x', 300000 + i) from generate_series(101, 140) i",
		"update t set s = repeat('y', 300000)",
	} {
		if _, _, err := w.runAll(t, text, exec.Memory{}); err != nil || w.most > most {
			t.Errorf("%s: %d bytes at once, %v", text, w.most, err)
		}
	}
}

// TestFewValuesAtOnce holds that an INSERT of few rows is one call of its Source, which may commit
// with it, however large they are; and that these count.
func TestFewValuesAtOnce(t *testing.T) {
	w := &weighing{database: newDatabase(t)}
	filled(t, w.database, 1)
	text := "insert into t values (201, 1, repeat('x', 3000000))" + strings.Repeat(", (201 + length(repeat('x', 2)), 1, repeat('x', 3000000))", 1) +
		", (205, 1, repeat('x', 3000000))"
	if _, _, err := w.runAll(t, text, exec.Memory{}); err != nil || w.calls != 1 {
		t.Errorf("%d calls, %v", w.calls, err)
	}
	text = strings.ReplaceAll(text, "20", "30")
	work := exec.NewWorkspace(exec.WorkspaceOptions{Memory: 5 << 20})
	if _, _, err := w.runAll(t, text, exec.Memory{Work: work}); types.CodeOf(err) != "53200" {
		t.Errorf("beyond the node's memory: %v", err)
	}
	if held, _, _ := work.Usage(); held != 0 {
		t.Errorf("%d bytes are held afterwards", held)
	}
}

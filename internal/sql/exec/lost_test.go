package exec_test

import (
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// breaking is a source whose connection ends amid every table, with the error that a
// closed connection gives.
type breaking struct{ *database }

var errClosed = types.Errorf("08006", "connection lost: %w", io.EOF)

func (b breaking) Scan(ctx context.Context, env *exec.Env, s *ir.Scan) (exec.Rows, error) {
	rows, err := b.database.Scan(ctx, env, s)
	return &broken{Rows: rows}, err
}

func (b breaking) Insert(context.Context, *exec.Env, *ir.Insert, []types.Row, exec.Conflict) ([]types.Row, error) {
	return nil, errClosed
}

func (b breaking) Update(context.Context, *exec.Env, *ir.Update, []exec.Change) ([]bool, error) {
	return nil, errClosed
}

func (b breaking) Delete(context.Context, *exec.Env, *ir.Delete, []exec.Change) ([]bool, error) {
	return nil, errClosed
}

// broken gives one batch.
type broken struct {
	exec.Rows
	given bool
}

func (b *broken) Next(ctx context.Context) ([]types.Row, error) {
	if b.given {
		return nil, errClosed
	}
	b.given = true
	return b.Rows.Next(ctx)
}

// TestLostRows holds that a source which fails is never taken for one that has ended,
// whatever its error wraps: rows would be missing, or a write that was not done be told as done.
func TestLostRows(t *testing.T) {
	d := newDatabase(t)
	d.transcript(t, "create table t (a int, b int); create table u (a int, b int); insert into t select i, i from generate_series(1, 10) i; insert into u select * from t", false)
	for _, text := range []string{
		"select * from t",
		"select * from t order by b",
		"select distinct b from t",
		"select count(*), sum(b) from t",
		"select b, count(*) from t group by b",
		"select * from t join u on t.a = u.a",
		"select * from t left join u on t.a < u.a",
		"select * from t where exists (select from u where u.a = t.a)",
		"select * from t where b not in (select b from u)",
		"select (select max(b) from u)",
		"select a from t union select a from u",
		"select a from t except all select a from u",
		"select row_number() over (order by a) from t",
		"with x as materialized (select * from t) select count(*) from x, x y",
		"with recursive x as (select a from t union all select a + 1 from x where a < 12) select count(*) from x",
		"insert into u values (1, 1)",
		"insert into u values (1, 1) returning a",
		"insert into u select * from t",
		"with x as (insert into u values (1, 1) returning a) select * from x",
		"update t set b = 1",
		"delete from t where a = 1",
	} {
		stmts, err := sql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		q, err := d.plan(stmts[0].Statement)
		if err != nil {
			t.Fatal(text, err)
		}
		if rows, tag, err := rowsOf(q, breaking{d}); types.CodeOf(err) != "08006" {
			t.Errorf("%s: got %s, %v and %v", text, fmt.Sprint(rows), tag, err)
		}
	}
}

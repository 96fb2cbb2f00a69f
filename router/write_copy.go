package router

import (
	"cmp"
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// copySink receives the rows of COPY FROM. It runs each batch as an INSERT, so that defaults, checks and
// placement are those of INSERT, all in one transaction.
type copySink struct {
	t       *Tx
	rel     types.OID
	opened  *catalog.Relation // as the session saw it
	cols    []int16
	q       *plan.Query // the distributed plan of the INSERT
	where   sql.Expr    // which rows are stored, nil for all
	env     *exec.Env
	first   *pretrainer // while it holds rows back
	batch   int         // rows in a batch
	sent    int         // rows sent so far
	pending []types.Row
	bytes   int64 // size of pending
	rows    int64
}

var copyStep = threshold.Of("router.copyStep", 512, 4, 64) // the executor joins batches of so many

// A COPY sends its rows in batches of at least copyBatch, or as soon as they take copyHeld bytes.
var (
	copyBatch = threshold.Of("router.copyBatch", 1024, 4, 64)
	copyHeld  = threshold.Of[int64]("router.copyHeld", 4<<20, 4<<10, 64<<10)
)

// CopyIn returns the sink for the rows of a COPY FROM into a table.
func (t *Tx) CopyIn(ctx context.Context, rel *catalog.Relation, cols []int16, where sql.Expr, env *exec.Env) (session.RowSink, error) {
	t.open.finish(ctx)
	m, err := t.r.clusterMap()
	if err != nil {
		return nil, err
	}
	c := &copySink{t: t, rel: rel.OID, opened: rel, cols: cols, where: where, env: env, batch: max(copyBatch, loadRows(m)/copyStep*copyStep)}
	c.first = newPretrainer(c)
	t.pretrainer = c.first
	return c, c.bind()
}

// bind plans the INSERT of one row of parameters. It checks permissions and triggers again, because the
// session may have checked them against an older catalog.
func (c *copySink) bind() error {
	rel, ok := c.t.Catalog().ByOID(c.rel)
	if !ok {
		return types.Errorf("42P01", "the table of the COPY was dropped")
	}
	if err := session.CheckCopyTriggers(c.opened, rel); err != nil {
		return err
	}
	q, err := plan.CopyInto(rel, c.cols, c.where, binder.Env{
		Catalog: c.t.Catalog(), SearchPath: c.env.Builtin.SearchPath, Functions: c.t.r.Functions(), Builtin: c.env.Builtin,
	})
	if err == nil {
		cat := c.t.Catalog()
		err = binder.Permitted(cat, cat.RoleOID(c.env.Builtin.User), q.Permissions)
	}
	if err != nil {
		return err
	}
	c.q, err = plan.Distribute(q)
	return err
}

// Write buffers rows, and sends each batch that is full.
func (c *copySink) Write(ctx context.Context, rows []types.Row) error {
	if p := c.first; p != nil {
		if held, err := p.hold(rows); held || err != nil {
			return err
		}
		if err := c.release(ctx); err != nil {
			return err
		}
	}
	c.pending = append(c.pending, rows...)
	c.bytes += rowsBytes(rows)
	return c.sendWhile(ctx, func() bool { return len(c.pending) >= c.batch || c.bytes >= copyHeld })
}

// Flush implements session.BufferedSink.
func (c *copySink) Flush(ctx context.Context) error {
	return c.sendWhile(ctx, func() bool { return len(c.pending) > 0 })
}

// sendWhile sends batches of the pending rows as long as one is due. More rows may follow.
func (c *copySink) sendWhile(ctx context.Context, due func() bool) error {
	for due() {
		c.t.o.Alone = false // the next line may be bad
		n := min(c.batch, len(c.pending))
		if err := c.flush(ctx, n); err != nil { // the session would blame the lines that it has just read
			e := *types.AsError(err)
			e.Where = cmp.Or(e.Where, fmt.Sprintf("COPY %s, one of rows %d to %d", c.opened.Name, c.sent+1, c.sent+n))
			return &e
		}
	}
	return nil
}

// release trains the table on the rows that the pretrainer has held back, if there is one, and then writes
// them.
func (c *copySink) release(ctx context.Context) error {
	p := c.first
	if p == nil {
		return nil
	}
	c.first, c.t.pretrainer = nil, nil
	defer p.close()
	p.train(ctx)
	if err := c.bind(); err != nil {
		return err
	}
	for i := range p.rows {
		if err := c.Write(ctx, p.rows[i:i+1]); err != nil {
			return err
		}
	}
	return nil
}

// flush inserts the first n pending rows in one statement, and plans it again if the catalog has changed.
func (c *copySink) flush(ctx context.Context, n int) error {
	c.t.copying = c.bytes
	defer func() { c.t.copying = 0 }()
	for try := 0; ; try++ {
		env := *c.env
		res, err := c.t.run(ctx, plan.WithRows(c.q, c.pending[:n]), &env)
		if session.WantsReplan(err) && try < mapTries {
			if err := c.bind(); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return clientError(err)
		}
		c.bytes -= rowsBytes(c.pending[:n])
		if c.pending, c.sent = c.pending[n:], c.sent+n; len(c.pending) == 0 {
			c.pending = nil // keeps no row alive
		}
		c.rows += res.Count()
		c.t.EndStatement(nil)
		return res.Rows.Close()
	}
}

// Close sends the remaining rows, and returns how many rows the COPY has inserted.
func (c *copySink) Close(ctx context.Context) (int64, error) {
	if err := c.release(ctx); err != nil {
		return 0, err
	}
	if len(c.pending) > 0 {
		if err := c.flush(ctx, len(c.pending)); err != nil {
			return 0, err
		}
	}
	return c.rows, nil
}

package router

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// directBuffers is scratch space for statement.runDirect, embedded in Tx to avoid allocations.
type directBuffers struct {
	requests [1]shardRequest
	params   [8]remote.Param
	bytes    [64]byte
	key      [2]types.Value
}

// directPlan returns the statement's plan for the single-shard fast path, or nil. REPEATABLE READ, foreign
// key checks, EXPLAIN ANALYZE and single-shard transaction scopes need the general path.
func (s *statement) directPlan() *plan.Direct {
	if s.t.o.Isolation == session.RepeatableRead || s.env.Follows != exec.FollowsNone || s.explain != "" || s.t.scope != cluster.None {
		return nil
	}
	if s.sharesSnapshot() {
		return nil
	}
	return s.q.Direct()
}

// runDirect is the fast path for a statement on one shard that returns at most one row or a row count. It
// needs no executor operator and no goroutine, and takes one round trip. Shard checks and retries work as for
// any other statement. done is false if the key maps to no shard, and the general path must run.
func (s *statement) runDirect(ctx context.Context, d *plan.Direct) (res *exec.Result, done bool, err error) {
	id, ok, err := s.directShard(d)
	if err != nil || !ok {
		return nil, false, err
	}
	if s.attempt.pinSnapshot { // a shard has reported the least valid snapshot
		s.at = s.r.Heard()
	}
	text, args := d.Gather.SQL()
	buf := s.beginDirect(text)
	for _, e := range args {
		v, err := exec.EvalConst(ctx, e, s.env)
		if err != nil {
			return nil, false, err
		}
		buf = s.directParam(buf, e.Type(), v)
	}
	s.r.stats.oneShard.Add(1)
	row, n, err := s.sendDirect(ctx, id, d.Gather.Columns)
	if err != nil {
		return nil, false, err
	}
	return exec.Answered(s.q, row, n), true, nil
}

// insertDirect is the fast path for an INSERT of one row that is all that the statement does on shards.
func (s *statement) insertDirect(ctx context.Context, rel *catalog.Relation, id cluster.ShardID, row types.Row) error {
	t := s.r.oneRowSQL(rel)
	if s.sentGenerated(rel) != nil { // it depends on functions too, so the text is not kept with the table
		own := s.writingSQL(rel)
		t = &oneRowSQL{own, own.insertText(0, 1)}
	}
	buf := s.beginDirect(t.text)
	for _, i := range t.cols {
		buf = s.directParam(buf, rel.Columns[i].Type, row[i])
	}
	_, _, err := s.sendDirect(ctx, id, nil)
	return err
}

// oneRowSQL is the cached text of a table's single-row INSERT.
type oneRowSQL struct {
	tableSQL
	text string
}

func (r *Router) oneRowSQL(rel *catalog.Relation) *oneRowSQL {
	if t, ok := r.catalogs.inserts.Load(rel); ok {
		return t.(*oneRowSQL)
	}
	t := &oneRowSQL{tableSQL: sqlOf(rel)}
	t.text = t.insertText(0, 1)
	r.catalogs.inserts.Store(rel, t)
	return t
}

// beginDirect resets the transaction's direct request to a SQL text without parameters, and returns an empty
// buffer for their bytes.
func (s *statement) beginDirect(text string) []byte {
	buf := &s.t.buffers
	buf.requests[0] = shardRequest{Statement: remote.Statement{SQL: text, Params: buf.params[:0], Result: remote.Binary}}
	return buf.bytes[:0]
}

// directParam appends a parameter to the direct request. It encodes the value into buf, and returns the
// extended buffer.
func (s *statement) directParam(buf []byte, t types.Type, v types.Value) []byte {
	p, buf := paramIn(buf, t, v)
	o := &s.t.buffers.requests[0]
	o.Params = append(o.Params, p)
	return buf
}

// sendDirect sends the direct request to a shard, and returns its row, if any, and the row count of its
// command tag.
func (s *statement) sendDirect(ctx context.Context, id cluster.ShardID, columns []ir.Col) (row types.Row, n int64, err error) {
	s.r.stats.roundTrips.Add(1)
	what := readsOnly
	if !s.q.ReadOnly {
		what = s.writing(true)
	}
	l, err := s.link(ctx, id, what)
	if err != nil {
		return nil, 0, err
	}
	if what == writesByItself {
		s.committed = l
	}
	requests := s.t.buffers.requests[:]
	requests[0].Context = s.contextFor(l, nil)
	requests[0].Continues, requests[0].Order = s.mayHaveWritten(l), s.steps.next()
	row, n, err = l.queryRow(ctx, s, requests, columns)
	if !l.bound {
		if err == nil && what == writesByItself {
			s.t.s.committed(l.observe())
		} else if err == nil && s.r.o.Reads != nil {
			s.t.s.noteSeen(l.observe())
		}
		l.release()
	}
	return row, n, err
}

// directShard returns the shard that owns a direct plan's key. ok is false for a key that no row can have,
// such as NULL.
func (s *statement) directShard(d *plan.Direct) (id cluster.ShardID, ok bool, err error) {
	p, err := s.r.placer(s.m, d.Rel)
	if err != nil {
		return 0, false, err
	}
	key := s.t.buffers.key[:0]
	for _, e := range d.Key {
		v, err := s.env.KeyValue(e)
		if err != nil || v.IsNull() {
			return 0, false, err
		}
		key = append(key, v)
	}
	u, ok := p.Key(key)
	if !ok {
		return 0, false, nil
	}
	id, err = s.owner(u)
	return id, err == nil, err
}

// queryRow sends a pipeline with one request, and returns its result row, if any, and the row count of its
// command tag.
func (l *link) queryRow(ctx context.Context, s *statement, requests []shardRequest, columns []ir.Col) (row types.Row, n int64, err error) {
	rows, lead, err := l.send(ctx, s.settings, len(s.t.savepoints), requests)
	if err != nil {
		return nil, 0, err
	}
	if skip(rows, lead[0]) && rows.NextResult() {
		for rows.Next() {
			if row, err = decode(columns, rows.Raw()); err != nil {
				break
			}
		}
		n, _ = affected(rows.Tag())
	}
	if failed := l.finish(rows); failed != nil {
		err = failed
	}
	return row, n, err
}

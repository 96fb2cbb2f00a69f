package session

import (
	"context"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// Temporary objects are the session's own: engines never hear of them but in Info.Catalog.
// So they are the same on a shard and on a router, and cost other sessions nothing.

// Catalog gives a catalog as the session's database sees it, with the session's temporary
// objects in it. Engines show it in pg_catalog; what they store they store by the catalog
// without.
func (i *Info) Catalog(base *catalog.Catalog) *catalog.Catalog {
	base = base.In(i.DatabaseOID)
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.mu.temp == nil {
		return base
	}
	if i.mu.base != base || i.mu.combined == nil {
		i.mu.base, i.mu.combined = base, i.mu.temp.In(base)
	}
	return i.mu.combined
}

// permanentCatalog returns the catalog to which Catalog has last added temporary objects.
func (i *Info) permanentCatalog() *catalog.Catalog {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.mu.base
}

func (i *Info) setTemporary(objects *depend.Temporary) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.mu.temp, i.mu.combined = objects, nil
	if objects == nil {
		i.mu.base = nil
	}
}

// tempDDL runs a definition as far as it is about temporary objects; rest is what is left of
// it for the engine, nil for nothing.
func (s *Session) tempDDL(ctx context.Context, stmt sql.Statement, po *portal) (tag string, rest sql.Statement, err error) {
	if err := relabelTemp(ctx, s, stmt); err != nil {
		return "", nil, err
	}
	own, rest, err := s.temp.split(stmt)
	tag = commandOf(stmt)
	if err != nil {
		return "", nil, err
	}
	if own != nil {
		if err := s.restrictor.refuse("create or change a temporary object"); err != nil {
			return "", nil, err
		}
		if err := s.temp.open(); err != nil {
			return "", nil, err
		}
		s.tx.ran = true
		change, err := s.temp.apply(ctx, own, s.info.Notice)
		if err == nil && change.Then != nil {
			err = s.followTemp(ctx, change.Then, po)
		}
		if err == nil && change.Rest != nil {
			_, _, err = s.tempDDL(ctx, change.Rest, po)
		}
		if err != nil {
			return "", nil, err
		}
		tag = change.Tag
	}
	if rest == nil {
		return tag, nil, nil
	}
	changed, err := s.temp.giveUp(ctx, rest)
	s.tx.ran = s.tx.ran || changed
	return tag, rest, err
}

// followTemp runs the statement that a definition brings with it.
func (s *Session) followTemp(ctx context.Context, stmt sql.Statement, po *portal) error {
	inner := &portal{internal: true, statement: &prepared{
		text: po.statement.text, fromSQL: true, parsed: sql.Parsed{Statement: stmt, Text: po.statement.parsed.Text},
	}}
	if err := s.open(ctx, inner); err != nil {
		return err
	}
	return s.finish(inner, s.drain(ctx, inner))
}

// WritesOnlyTemp tells whether all that a statement writes is temporary: a read-only
// transaction may.
func WritesOnlyTemp(q *plan.Query) bool {
	found, only := false, true
	ir.EachNode(q.Root, func(n ir.Node) bool {
		var rel *catalog.Relation
		switch n := n.(type) {
		case *ir.Insert:
			rel = n.Rel
		case *ir.Update:
			rel = n.Rel
		case *ir.Delete:
			rel = n.Rel
		case *ir.Lock:
			only = false
		}
		if rel != nil {
			found, only = true, only && rel.Temp
		}
		return true
	})
	return found && only
}

// tempSink takes the rows of COPY FROM for a temporary table.
type tempSink struct {
	s    *Session
	tx   Tx
	q    *plan.Query
	rows int64
}

// copyIntoTemp opens a temporary table for COPY FROM.
func (s *Session) copyIntoTemp(tx Tx, rel *catalog.Relation, cols []int16, where sql.Expr) (RowSink, error) {
	q, err := plan.CopyInto(rel, cols, where, s.bindEnv(nil))
	return &tempSink{s: s, tx: tx, q: q}, err
}

// Write stores rows.
func (c *tempSink) Write(ctx context.Context, rows []types.Row) error {
	res, err := c.tx.Query(ctx, plan.WithRows(c.q, rows), c.s.execEnv(nil))
	if err != nil {
		return err
	}
	c.rows += res.Count()
	return res.Rows.Close()
}

// Close ends the COPY.
func (c *tempSink) Close(context.Context) (int64, error) { return c.rows, nil }

// functions gives what functions ask over a catalog.
func (s *Session) functions(cat *catalog.Catalog) *functions {
	return &functions{Catalog: &tempSequences{s.standIn.lookup(s.engine.Lookup(cat, s.info)), s, cat}, session: s}
}

// tempSequences answers what a session asks of its temporary sequences, and leaves others to
// the engine.
type tempSequences struct {
	builtin.Catalog
	session *Session
	catalog *catalog.Catalog
}

// Nextval draws the next value.
func (q *tempSequences) Nextval(seq types.OID) (v int64, err error) {
	if t := q.session.temp.store; t != nil && t.Owns(seq) {
		v, err = t.Nextval(seq)
	} else if err = q.session.mayDraw("nextval()"); err == nil {
		v, err = q.session.repeated.nextval(q.catalog, seq, q.Catalog.Nextval)
	}
	if err == nil {
		q.session.lastDrawn = seq
	}
	return v, err
}

// mayDraw refuses to move a sequence in a read-only transaction.
func (s *Session) mayDraw(function string) error {
	if s.values.often().readOnly {
		return errReadOnly(function)
	}
	return nil
}

// Currval is the value that was drawn last.
func (q *tempSequences) Currval(seq types.OID) (int64, error) {
	if t := q.session.temp.store; t != nil && t.Owns(seq) {
		return t.Currval(seq)
	}
	if v, ok := q.session.repeated.current[seq]; ok {
		return v, nil
	}
	return q.Catalog.Currval(seq)
}

// Lastval is the value that was drawn last of any sequence.
func (q *tempSequences) Lastval() (int64, error) {
	if t := q.session.temp.store; t != nil && t.Owns(q.session.lastDrawn) {
		return t.Currval(q.session.lastDrawn)
	}
	if v, ok := q.session.repeated.current[q.session.lastDrawn]; ok {
		return v, nil
	}
	return q.Catalog.Lastval()
}

// Setval sets a sequence.
func (q *tempSequences) Setval(seq types.OID, value int64, called bool) error {
	if t := q.session.temp.store; t != nil && t.Owns(seq) {
		return t.Setval(seq, value, called)
	}
	if err := q.session.mayDraw("setval()"); err != nil {
		return err
	}
	err := q.Catalog.Setval(seq, value, called)
	if err == nil {
		q.session.repeated.setval(seq, called)
	}
	return err
}

// StateOf tells where a sequence stands.
func (q *tempSequences) StateOf(seq types.OID) (int64, bool, error) {
	if t := q.session.temp.store; t != nil && t.Owns(seq) {
		value, called := t.StateOf(seq)
		return value, called, nil
	}
	return q.Catalog.StateOf(seq)
}

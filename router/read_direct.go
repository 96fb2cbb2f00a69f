package router

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// directRoom is what a direct statement needs, kept with its transaction.
type directRoom struct {
	orders [1]order
	params [8]remote.Param
	bytes  [64]byte
	key    [2]types.Value
}

// mayBeDirect gives the statement's short way, nil if there is none: a snapshot that is the
// transaction's is the general way's work, as is to tell what was asked.
func (s *statement) mayBeDirect() *plan.Direct {
	if s.t.o.Isolation == session.RepeatableRead || s.env.Follows != exec.FollowsNone || s.explain != "" || s.t.scope != cluster.None {
		return nil
	}
	return s.q.Direct()
}

// runDirect runs a statement of one shard whose answer is a word: no operator, no goroutine,
// one flight. All that shards check and all that is done about their refusals is as for any
// other statement. done is false if the key leads to no shard.
func (s *statement) runDirect(ctx context.Context, d *plan.Direct) (res *exec.Result, done bool, err error) {
	id, ok, err := s.directShard(d)
	if err != nil || !ok {
		return nil, false, err
	}
	if s.attempt.pinSnapshot { // a shard has told what the snapshot has to be
		s.at = s.r.Heard()
	}
	text, args := d.Gather.SQL()
	room := s.directOrder(text)
	for _, e := range args {
		v, err := s.env.KeyValue(e)
		if err != nil {
			return nil, false, err
		}
		room = s.directParam(room, e.Type(), v)
	}
	s.r.stats.oneShard.Add(1)
	row, n, err := s.flyDirect(ctx, id, d.Gather.Columns)
	if err != nil {
		return nil, false, err
	}
	if s.q.ReadOnly {
		return exec.Point(s.q, row), true, nil
	}
	return exec.Changed(s.q, n), true, nil
}

// insertDirect is the same for a row whose INSERT is all that the statement does on shards.
func (s *statement) insertDirect(ctx context.Context, rel *catalog.Relation, id cluster.ShardID, row types.Row) error {
	t := s.r.oneRowSQL(rel)
	room := s.directOrder(t.text)
	for _, i := range t.cols {
		room = s.directParam(room, rel.Columns[i].Type, row[i])
	}
	_, _, err := s.flyDirect(ctx, id, nil)
	return err
}

// oneRowSQL is the INSERT of one row into a table.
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

// directOrder begins the statement's order, and gives room for the bytes of its arguments.
func (s *statement) directOrder(text string) []byte {
	room := &s.t.room
	room.orders[0] = order{Statement: remote.Statement{SQL: text, Params: room.params[:0], Result: remote.Binary}}
	return room.bytes[:0]
}

// directParam adds an argument to it, and gives the longer room.
func (s *statement) directParam(room []byte, t types.Type, v types.Value) []byte {
	p, room := paramIn(room, t, v)
	o := &s.t.room.orders[0]
	o.Params = append(o.Params, p)
	return room
}

// flyDirect sends the order to a shard, and gives what oneAnswer does.
func (s *statement) flyDirect(ctx context.Context, id cluster.ShardID, columns []plan.Col) (row types.Row, n int64, err error) {
	s.r.stats.flights.Add(1)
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
	orders := s.t.room.orders[:]
	orders[0].Context = s.contextFor(l, nil)
	orders[0].Continues = s.partOn(l)
	row, n, err = l.oneAnswer(ctx, s, orders, columns)
	if !l.bound {
		if err == nil && what == writesByItself {
			s.t.s.committed(l.hear())
		} else if err == nil && s.r.o.Reads != nil {
			s.t.s.saw(l.hear())
		}
		l.release()
	}
	return row, n, err
}

// directShard finds the shard by the hash of the key; ok is false for a key that no row has.
func (s *statement) directShard(d *plan.Direct) (id cluster.ShardID, ok bool, err error) {
	p, err := s.r.placer(s.m, d.Rel)
	if err != nil {
		return 0, false, err
	}
	key := s.t.room.key[:0]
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

// oneAnswer makes a flight of one order and gives the row that it answers, if any, and the
// number of its tag.
func (l *link) oneAnswer(ctx context.Context, s *statement, orders []order, columns []plan.Col) (row types.Row, n int64, err error) {
	rows, lead, err := l.send(ctx, s.settings, len(s.t.savepoints), orders)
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

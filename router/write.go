package router

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// work is what a statement writes on each shard, in one flight per shard.
type work struct {
	s      *statement
	shards map[cluster.ShardID]*shardWork
	reads  bool    // it only reads
	copies bool    // it writes or locks rows that several shards have
	inTurn bool    // one shard after the other, in their order
	byKey  bool    // its joins look rows up by an index, whatever the statistics say
	recall float64 // that nearest-neighbour searches aim at on shards; 0: helios.recall_target

	answered func(*link) // if not nil, it is called after each shard's last answer
}

// shardWork is one shard's flight. Each order's answer goes to its done.
type shardWork struct {
	orders []order
	done   []func(answer) error
	cells  []shardproto.Cells
}

// answer is what a shard said to one order: its tag and, when asked for, its rows.
type answer struct {
	tag  string
	rows [][][]byte
}

func (s *statement) newWork() *work { return &work{s: s, shards: map[cluster.ShardID]*shardWork{}} }

// newLocking is newWork for what may wait for rows that others have. Two who went to all shards at
// once could each be the first on one: a statement that is all of its transaction would run again
// then, any other goes through the shards in turn.
func (s *statement) newLocking() *work {
	w := s.newWork()
	w.inTurn = !s.alone
	return w
}

// add puts a statement into a shard's flight. cells says in which cells it finds its
// rows; done may be nil.
func (w *work) add(id cluster.ShardID, st remote.Statement, cells shardproto.Cells, done func(answer) error) {
	x := w.shards[id]
	if x == nil {
		x = &shardWork{}
		w.shards[id] = x
	}
	x.orders = append(x.orders, order{Statement: st})
	x.cells = append(x.cells, cells)
	x.done = append(x.done, done)
}

// run sends all flights and waits for them. whole says that this is all that the statement
// does on shards.
func (w *work) run(ctx context.Context, whole bool) error {
	if len(w.shards) == 0 {
		return nil
	}
	w.s.r.stats.flights.Add(1)
	w.s.together = whole && w.s.alone && len(w.shards) > 1 && !w.s.t.apart
	what := readsOnly
	if !w.reads {
		what = w.s.writing(whole && len(w.shards) == 1)
		if what == writesAll && !w.oneOrder() {
			what = writesPart
		}
	}
	byItself := what == writesByItself
	ids := make([]cluster.ShardID, 0, len(w.shards))
	for id := range w.shards {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	links := make([]*link, len(ids))
	for i, id := range ids { // in order, so that the first shard is the owner every time
		var err error
		if links[i], err = w.s.link(ctx, id, what); err != nil {
			w.release(links[:i])
			return err
		}
	}
	defer w.release(links)
	if byItself {
		w.s.committed = links[0]
	}
	answers, errs := w.sendAll(ctx, ids, links)
	if byItself && errs[0] != nil && w.knownWithoutAnswer(ctx, ids[0], links[0]) {
		return nil
	}
	if byItself && errs[0] == nil {
		w.s.t.s.committed(links[0].hear())
	}
	if err := firstOf(errs); err != nil {
		return err
	}
	for i, id := range ids {
		if w.answered != nil {
			w.answered(links[i])
		}
		for j, done := range w.shards[id].done {
			if done == nil {
				continue
			}
			if err := done(answers[i][j]); err != nil {
				return err
			}
		}
	}
	return nil
}

// oneOrder tells whether a shard that refuses what it is sent has done nothing: of several orders it
// keeps those before.
func (w *work) oneOrder() bool {
	for _, x := range w.shards {
		if len(x.orders) > 1 {
			return false
		}
	}
	return true
}

// sendAll sends the flights at the same time and gives their answers and errors. Rows that
// several shards have are written on the first one ahead of the others: of two who change a row,
// one has it on all shards then, and not each of them on one. With inTurn each shard waits for the
// one before.
func (w *work) sendAll(ctx context.Context, ids []cluster.ShardID, links []*link) ([][]answer, []error) {
	answers, errs := make([][]answer, len(ids)), make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		if w.s.together && i > 0 {
			x := w.shards[id]
			x.orders = append(x.orders, order{Statement: w.s.t.prepareOrder(), bare: true})
		}
		one := func() {
			errs[i] = links[i].guarded(func() (err error) {
				answers[i], err = w.send(ctx, links[i], w.shards[id])
				return err
			})
		}
		switch {
		case i == len(ids)-1:
			one()
		case w.inTurn, i == 0 && w.copies:
			if one(); errs[i] != nil {
				return answers, errs
			}
			w.s.r.stats.flights.Add(1) // the others
		default:
			wg.Go(one)
		}
	}
	wg.Wait()
	return answers, errs
}

// knownWithoutAnswer tells whether a flight that commits by itself, and whose answer was
// lost, has committed and was not to say anything that the router does not know.
func (w *work) knownWithoutAnswer(ctx context.Context, id cluster.ShardID, l *link) bool {
	asked := slices.ContainsFunc(w.shards[id].done, func(f func(answer) error) bool { return f != nil })
	if asked || ctx.Err() != nil || !l.lost(l.err) {
		return false
	}
	o, err := w.s.r.sessionOutcome(l, l.err)
	if err != nil || o.State != twophase.Committed {
		return false
	}
	w.s.r.hear(o.Time)
	w.s.t.s.committed(o.Time)
	return true
}

// release gives back the links that were borrowed.
func (w *work) release(links []*link) {
	for _, l := range links {
		if !l.bound {
			l.release()
		}
	}
}

// firstOf gives the error that matters most: one that ends the statement before one that
// asks for another try.
func firstOf(errs []error) error {
	var first error
	for _, err := range errs {
		if err != nil && (first == nil || judge(first) != final && judge(err) == final) {
			first = err
		}
	}
	return first
}

func (w *work) send(ctx context.Context, l *link, x *shardWork) ([]answer, error) {
	for i := range x.orders {
		if x.orders[i].bare {
			x.orders[i].Ownership = w.s.m.Ownership
			continue
		}
		x.orders[i].Context = w.s.contextFor(l, x.cells[i])
		x.orders[i].Recall = w.recall
		x.orders[i].Continues = w.reads && w.s.q != nil && w.s.partOn(l)
	}
	set := w.s.settings
	if w.byKey {
		set = set.byKey()
	}
	rows, lead, err := l.send(ctx, set, len(w.s.t.savepoints), x.orders)
	if err != nil {
		return nil, err
	}
	answers := make([]answer, 0, len(x.orders))
	for i := range x.orders {
		if !skip(rows, lead[i]) || !rows.NextResult() {
			break
		}
		var a answer
		for rows.Next() {
			row := make([][]byte, len(rows.Raw()))
			for j, b := range rows.Raw() {
				if b != nil {
					row[j] = append([]byte{}, b...)
				}
			}
			a.rows = append(a.rows, row)
		}
		a.tag = rows.Tag()
		answers = append(answers, a)
	}
	if err := l.finish(rows); err != nil {
		return nil, err
	}
	if len(answers) != len(x.orders) {
		return nil, types.Errorf("08P01", "shard %d returned %d results for %d statements", l.shard, len(answers), len(x.orders))
	}
	return answers, nil
}

// column names a column of the table t. A hidden one is found by its qualified name alone.
func column(name string) string { return "t." + sql.QuoteIdent(name) }

// tableSQL is how the router names a relation and its columns to shards.
type tableSQL struct {
	rel  *catalog.Relation
	name string
	cols []int // positions of the columns that are sent: all but dropped and generated ones
}

func sqlOf(rel *catalog.Relation) tableSQL {
	t := tableSQL{rel: rel, name: sql.Name{rel.Schema, rel.Name}.String()}
	for i := range rel.Columns {
		if c := &rel.Columns[i]; !c.Dropped && c.Generated == 0 {
			t.cols = append(t.cols, i)
		}
	}
	return t
}

// chunks are the numbers of rows that an INSERT may have: few, so that every shard knows
// the statements after a while.
var chunks = []int{256, 64, 16, 8, 7, 6, 5, 4, 3, 2, 1}

// paramsMax is the protocol's bound on parameters. An INSERT whose rows take insertBytes gets no more.
const (
	paramsMax   = 65535
	insertBytes = 4 << 20
)

// insert gives the statements that insert rows.
func (t tableSQL) insert(rows []types.Row, tail string, result int16) []remote.Statement {
	var out []remote.Statement
	for len(rows) > 0 {
		fit, bytes := 0, int64(0)
		for fit < min(len(rows), chunks[0]) && bytes < insertBytes {
			bytes += exec.RowSize(rows[fit])
			fit++
		}
		n := 1
		for _, c := range chunks {
			if c <= fit && c*len(t.cols) <= paramsMax {
				n = c
				break
			}
		}
		st := remote.Statement{SQL: t.insertText(n) + tail, Result: result}
		for _, row := range rows[:n] {
			for _, i := range t.cols {
				st.Params = append(st.Params, param(t.rel.Columns[i].Type, row[i]))
			}
		}
		out = append(out, st)
		rows = rows[n:]
	}
	return out
}

func (t tableSQL) insertText(rows int) string {
	var b strings.Builder
	b.WriteString("INSERT INTO " + t.name + " AS t (")
	for i, c := range t.cols {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(sql.QuoteIdent(t.rel.Columns[c].Name))
	}
	b.WriteString(") OVERRIDING SYSTEM VALUE VALUES ")
	n := 0
	for r := range rows {
		if r > 0 {
			b.WriteString(", ")
		}
		b.WriteByte('(')
		for i := range t.cols {
			if i > 0 {
				b.WriteString(", ")
			}
			n++
			b.WriteByte('$')
			b.WriteString(strconv.Itoa(n))
		}
		b.WriteByte(')')
	}
	return b.String()
}

// where gives a condition on the primary key with parameters from $first on.
func (t tableSQL) where(row types.Row, first int) (text string, params []remote.Param) {
	var b strings.Builder
	for i, k := range t.rel.PrimaryKey.Keys {
		if i > 0 {
			b.WriteString(" AND ")
		}
		c := t.rel.Columns[k.Column-1]
		if row[k.Column-1].IsNull() { // a hidden key includes the shard key, which may be NULL
			b.WriteString(column(c.Name) + " IS NULL AND $" + strconv.Itoa(first+i) + " IS NULL")
		} else {
			b.WriteString(column(c.Name) + " = $" + strconv.Itoa(first+i))
		}
		params = append(params, param(c.Type, row[k.Column-1]))
	}
	return b.String(), params
}

// keyList names the primary key's columns.
func (t tableSQL) keyList() string {
	var names []string
	for _, k := range t.rel.PrimaryKey.Keys {
		names = append(names, column(t.rel.Columns[k.Column-1].Name))
	}
	return strings.Join(names, ", ")
}

// keyOf encodes a row's primary key, for comparison with what shards return.
func (t tableSQL) keyOf(row types.Row) string {
	var key []byte
	for _, k := range t.rel.PrimaryKey.Keys {
		key = types.AppendKey(key, row[k.Column-1], false, false)
	}
	return string(key)
}

// keysIn decodes keys that a shard returned.
func (t tableSQL) keysIn(a answer) (map[string]bool, error) {
	out := make(map[string]bool, len(a.rows))
	for _, raw := range a.rows {
		var key []byte
		for i, k := range t.rel.PrimaryKey.Keys {
			v, err := types.Null, error(nil)
			if raw[i] != nil { // a hidden key can be NULL in part, and so can that of a global index
				v, err = types.ParseBinary(t.rel.Columns[k.Column-1].Type, raw[i])
			}
			if err != nil {
				return nil, err
			}
			key = types.AppendKey(key, v, false, false)
		}
		out[string(key)] = true
	}
	return out, nil
}

// placed is a row with its unit and the shards that hold it.
type placed struct {
	row    types.Row
	unit   placement.Unit
	shards []cluster.ShardID

	written hlc.Timestamp // of a row that a definition has read; 0 for unknown
}

// place finds where rows live.
func (s *statement) place(rel *catalog.Relation, rows []types.Row) ([]placed, error) {
	p, err := s.r.placer(s.m, rel)
	if err != nil {
		return nil, err
	}
	out := make([]placed, len(rows))
	var all []cluster.ShardID
	if !p.Spread() {
		all = serving(s.m)
	}
	for i, row := range rows {
		out[i].row = row
		if !p.Spread() {
			out[i].shards = all
			continue
		}
		if out[i].unit, err = p.Row(row); err != nil {
			return nil, err
		}
		id, err := s.owner(out[i].unit)
		if err != nil {
			return nil, err
		}
		out[i].shards = []cluster.ShardID{id}
	}
	return out, nil
}

// Insert writes new rows: to the shards where they belong and, for a vector-placed table,
// to key tables, where duplicates of keys without the shard key are found.
func (s *statement) Insert(ctx context.Context, env *exec.Env, n *plan.Insert, rows []types.Row, conflict exec.Conflict) ([]types.Row, error) {
	rows = s.r.fillRowIDs(n.Rel, rows)
	at, err := s.place(n.Rel, rows)
	if err != nil {
		return nil, err
	}
	if n.OnConflict != nil {
		return s.upsert(ctx, env, n, at, conflict)
	}
	keys, err := s.keyTables(ctx, n.Rel)
	if err != nil {
		return nil, err
	}
	if s.q != nil && s.q.PointWrite() != nil && n.Rel.Placement.Shadow == 0 && len(keys) == 0 && len(at[0].shards) == 1 && s.t.explain == "" && !env.Moved {
		err = s.insertDirect(ctx, n.Rel, at[0].shards[0], rows[0])
	} else {
		err = s.insertAll(ctx, env, n, keys, at)
	}
	if err != nil {
		return nil, nameConstraint(s.t.Catalog(), n.Rel, withoutLines(err))
	}
	if s.oneWriter(n) {
		return rows, nil
	}
	own, t := s.ownRows(env, n.Rel), sqlOf(n.Rel)
	for _, row := range rows {
		if err := own.note(ctx, t, row); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// insertAll writes rows and their keys, in one flight for each shard.
func (s *statement) insertAll(ctx context.Context, env *exec.Env, n *plan.Insert, keys []*keyTable, at []placed) error {
	w := s.newWork()
	if err := s.addKeys(w, keys, at); err != nil {
		return err
	}
	s.addInserts(w, n.Rel, at, env.Moved)
	if n.Rel.Placement.Shadow != 0 {
		return s.insertShadowed(ctx, w, n.Rel, keys, at)
	}
	whole := s.q != nil && oneBatch(n, s.q.Root, env.OnlyBatch && len(s.t.links) == 0)
	if len(keys) > 0 && len(w.shards) > 1 && len(at) == 1 && whole {
		if s.patient {
			return s.insertInOrder(ctx, n.Rel, keys, at)
		}
		s.hasty = true
	}
	return w.run(ctx, whole)
}

// insertInOrder writes the keys of a row one after the other, and then the row. The first attempt
// goes to all shards at once and is hasty, it waits for no lock: with the row's place it could keep
// out another who has the key.
func (s *statement) insertInOrder(ctx context.Context, rel *catalog.Relation, keys []*keyTable, at []placed) error {
	for i := range keys {
		w := s.newWork()
		if err := s.addKeys(w, keys[i:i+1], at); err != nil {
			return err
		}
		if err := w.run(ctx, false); err != nil {
			return err
		}
	}
	w := s.newWork()
	s.addInserts(w, rel, at, false)
	return w.run(ctx, false)
}

// oneWriter tells whether a node is all of the statement that writes.
func (s *statement) oneWriter(n plan.Node) bool { return s.q == nil || s.q.Root == n }

// oneBatch tells whether an INSERT hands all its rows to one call and computes nothing
// afterwards that could fail. only says that its source has ended with this batch.
func oneBatch(n *plan.Insert, root plan.Node, only bool) bool {
	if root != plan.Node(n) || n.Triggers != nil && n.Triggers.Nests {
		return false
	}
	for _, e := range n.Returning {
		if _, ok := e.(*plan.Column); !ok {
			return false
		}
	}
	return only || exec.OneBatch(n.Source)
}

// addInserts adds plain inserts of rows to the work; moved says that they were in the table.
func (s *statement) addInserts(w *work, rel *catalog.Relation, at []placed, moved bool) {
	t := sqlOf(rel)
	byShard := map[cluster.ShardID][]types.Row{}
	for _, p := range at {
		w.copies = w.copies || len(p.shards) > 1
		for _, id := range p.shards {
			byShard[id] = append(byShard[id], p.row)
		}
	}
	for id, rows := range byShard {
		statements := t.copies(rows, moved)
		if statements == nil {
			statements = t.insert(rows, "", remote.Text)
		} else {
			s.t.loaded += len(rows)
		}
		for _, st := range statements {
			w.add(id, st, nil, nil)
		}
	}
}

// fillRowIDs draws the hidden keys of rows of a table without a primary key.
func (r *Router) fillRowIDs(rel *catalog.Relation, rows []types.Row) []types.Row {
	c, ok := rel.RowID()
	if !ok {
		return rows
	}
	out := make([]types.Row, len(rows))
	for i, row := range rows {
		out[i] = row
		if row[c.Num-1].IsNull() {
			out[i] = slices.Clone(row)
			out[i][c.Num-1] = types.Int(r.Catalog().RegionOf(rel).RowID(r.rowIDs.next(r.o.Wall())))
		}
	}
	return out
}

// rowIDs draws hidden row ids: seconds since 2020 in the upper bits, a counter and the
// router's incarnation, so that no two routers draw the same.
type rowIDs struct {
	mu   syncutil.Mutex
	last int64
	salt int64
}

// rowIDEpoch is 2020-01-01 in seconds since 1970.
const rowIDEpoch = 1577836800

func (d *rowIDs) next(wallMillis int64) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	base := (wallMillis/1000 - rowIDEpoch) << 20
	d.last = max(d.last+1, base)
	return d.last<<10 | d.salt&(1<<10-1)
}

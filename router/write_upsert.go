package router

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// upsert runs a batch of INSERT … ON CONFLICT. It inserts the rows without a conflict. For the others, DO
// UPDATE locks and changes the existing row, and DO NOTHING skips it. It returns the written row for each
// proposed one, or nil.
func (s *statement) upsert(ctx context.Context, env *exec.Env, n *ir.Insert, at []placed, conflict exec.Conflict) ([]types.Row, error) {
	if pushed, err := newShardUpsert(ctx, s, env, n, at); err != nil {
		return nil, err
	} else if pushed != nil {
		return pushed.run(ctx)
	}
	out := make([]types.Row, len(at))
	todo := make([]int, len(at))
	for i := range at {
		todo[i] = i
	}
	t := s.writingSQL(n.Rel)
	if conflict != nil {
		if _, err := arbiterOf(n.OnConflict); err != nil {
			return nil, err
		}
	}
	own := s.ownRows(env, n.Rel)
	last := oneBatch(n, s.q.Root, len(at), env.OnlyBatch && len(s.t.links) == 0) && !slices.ContainsFunc(n.Checks, func(c ir.Check) bool { return c.View })
	for {
		left, err := s.insertOrLock(ctx, n, t, at, todo, out)
		if err != nil {
			return nil, err
		}
		for _, i := range todo {
			if err := own.note(ctx, t, out[i]); err != nil {
				return nil, err
			}
		}
		if conflict == nil || len(left) == 0 {
			return out, nil
		}
		if len(todo) > 1 { // insertOrLock has locked in order all that can be held, and a second look might wait out of order
			if outdated, err := s.holding.gatherReports(s); outdated || err != nil {
				return out, err
			}
		}
		before := len(todo)
		if todo, err = s.updateExisting(ctx, n, t, at, left, out, conflict, own, last); err != nil || len(todo) == 0 {
			return out, err
		}
		if len(todo) == before && s.holding.active(s) { // it goes on to lock the rows of its other batches
			s.holding.unseen = true
			return out, nil
		} else if len(todo) == before {
			return nil, errConflictNewer()
		}
	}
}

// errConflictNewer returns the error that restarts an upsert at a snapshot that includes its conflicting
// rows.
func errConflictNewer() error {
	return types.Errorf(shardproto.Restart, "the conflicting rows of ON CONFLICT are newer than the snapshot")
}

// insertOrLock runs insertNew under a rowLocker, so that locks are taken in the order of the rows, and returns
// the positions that conflict. DO UPDATE can then lock the conflicting rows without risking a deadlock: they
// are locked already, or the attempt is optimistic, or there is only one.
func (s *statement) insertOrLock(ctx context.Context, n *ir.Insert, t tableSQL, at []placed, todo []int, out []types.Row) (left []int, err error) {
	err = rowLocker{s, func(from, to int) error {
		some := todo[from:to]
		for _, i := range some {
			out[i], at[i].existing = nil, nil
		}
		if o := n.OnConflict; n.Rel.Placement.Strategy == catalog.Reference && o.DoUpdate && !o.KeepsKeys(n.Rel) {
			// The inserts below leave a shared lock, which two holders could not both upgrade.
			if _, err := s.lockExisting(ctx, n, t, at, some, false); err != nil {
				return err
			}
		}
		met, err := s.insertNew(ctx, n, t, at, some, out)
		if err == nil && n.OnConflict.DoUpdate && !s.attempt.optimistic() && len(todo) > 1 {
			var found []exec.Change
			found, err = s.lockExisting(ctx, n, t, at, met, false)
			unseen := err == nil && slices.ContainsFunc(found, func(c exec.Change) bool { return c.Old == nil })
			if unseen && s.holding.active(s) {
				s.holding.unseen = true
			} else if unseen {
				err = errConflictNewer()
			}
		}
		if err == nil {
			left = append(left, met...)
		}
		return err
	}}.run(ctx, len(todo))
	return left, err
}

// ownRows are the keys of the rows of a table that a statement has written. ON CONFLICT DO
// UPDATE may not change them; shards cannot tell them from older rows of the transaction.
type ownRows struct{ *exec.KeySet }

// ownRows returns the set of a table's rows that the statement has written, or nil if no upsert of the
// statement needs it.
func (s *statement) ownRows(env *exec.Env, rel *catalog.Relation) *ownRows {
	own, known := s.own[rel.OID]
	if known {
		return own
	}
	if optimizer.Upserts(s.q.Root, rel) {
		own = &ownRows{env.NewKeySet()}
	}
	if s.own == nil {
		s.own = make(map[types.OID]*ownRows)
	}
	s.own[rel.OID] = own
	return own
}

// note adds a written row to the set. It does nothing if o or row is nil.
func (o *ownRows) note(ctx context.Context, t tableSQL, row types.Row) error {
	if o == nil || row == nil {
		return nil
	}
	_, err := o.Add(ctx, []byte(t.keyOf(row)))
	return err
}

// insertNew inserts the rows at positions todo that have no conflict, stores them in out, and returns the
// other positions. Shards identify inserted rows by their keys, so rows that share a key are sent in separate
// rounds.
func (s *statement) insertNew(ctx context.Context, n *ir.Insert, t tableSQL, at []placed, todo []int, out []types.Row) (left []int, err error) {
	keys, err := s.globalIndexes(ctx, n.Rel)
	if err != nil {
		return nil, err
	}
	for len(todo) > 0 {
		var now, later []int
		taken := map[string]bool{}
		for _, i := range todo {
			ids, err := s.keyIDs(t, keys, at[i])
			if err != nil {
				return nil, err
			}
			if slices.ContainsFunc(ids, func(id string) bool { return taken[id] }) {
				later = append(later, i)
				continue
			}
			now = append(now, i)
			for _, id := range ids {
				taken[id] = true
			}
		}
		if err := s.insertDistinct(ctx, n, t, keys, at, now, out); err != nil {
			return nil, nameConstraint(s, n.Rel, err)
		}
		for _, i := range now {
			if out[i] == nil {
				left = append(left, i)
			}
		}
		todo = later
	}
	return left, nil
}

// keyIDs returns comparable encodings of a row's primary key and of its keys in global indexes.
func (s *statement) keyIDs(t tableSQL, keys []*globalIndex, p placed) ([]string, error) {
	ids := []string{t.keyOf(p.row)}
	for _, k := range keys {
		e, err := s.entryOf(k, p.row, 0)
		if err != nil {
			return nil, err
		}
		if e.row != nil {
			ids = append(ids, k.name+e.id)
		}
	}
	return ids, nil
}

// insertDistinct is one round of insertNew, for rows with distinct keys. It inserts their entries in the
// arbiter global indexes, then the rows, then their other entries. It removes the entries of a row that turns
// out to conflict.
func (s *statement) insertDistinct(ctx context.Context, n *ir.Insert, t tableSQL, keys []*globalIndex, at []placed, todo []int, out []types.Row) error {
	if slices.ContainsFunc(keys, isOutdated) {
		proposed := make([]placed, len(todo))
		for j, i := range todo {
			proposed[j] = at[i]
		}
		if err := reconcileNewRows(ctx, s, keys, proposed); err != nil {
			return err
		}
	}
	entered := map[*globalIndex][]int{}
	chosen := todo
	var others []*globalIndex
	for _, k := range keys {
		o := n.OnConflict
		if len(o.Arbiters) > 0 && !slices.ContainsFunc(o.Arbiters, func(x *catalog.Index) bool { return x.OID == k.index.OID }) {
			others = append(others, k)
			continue
		}
		var err error
		locate := o.DoUpdate && len(o.Arbiters) == 1 && len(chosen) <= fewRows
		if chosen, entered[k], err = s.insertEntries(ctx, k, at, chosen, locate); err != nil {
			return err
		}
	}
	byKey := map[string]int{}
	for _, i := range chosen {
		byKey[t.keyOf(at[i].row)] = i
	}
	w := s.newLockingBatch()
	s.addNewRows(w, n, t, at, chosen, func(found map[string]bool) {
		for key := range found {
			if i, ok := byKey[key]; ok {
				out[i] = at[i].row
			}
		}
	})
	if err := w.run(ctx, false); err != nil {
		return err
	}
	w = s.newBatch()
	var fresh []placed
	for _, i := range chosen {
		if out[i] != nil {
			fresh = append(fresh, at[i])
		}
	}
	if err := s.addKeys(w, others, fresh); err != nil {
		return err
	}
	for k, rows := range entered {
		for _, i := range rows {
			if out[i] != nil {
				continue
			}
			e, err := s.entryOf(k, at[i].row, at[i].unit.N)
			if err != nil {
				return err
			}
			k.remove(w, e)
		}
	}
	if err := w.run(ctx, false); err != nil {
		return err
	}
	return s.writeShadow(ctx, n.Rel, nil, placedRows(fresh))
}

// addNewRows adds INSERT … ON CONFLICT DO NOTHING for the rows at positions todo to w. inserted gets the
// primary keys of the rows that were inserted.
func (s *statement) addNewRows(w *writeBatch, n *ir.Insert, t tableSQL, at []placed, todo []int, inserted func(map[string]bool)) {
	byShard := batchRows{}
	first := map[cluster.ShardID]bool{}
	for _, i := range todo {
		w.copies = w.copies || len(at[i].shards) > 1
		for j, id := range at[i].shards {
			byShard.add(id, i, at[i].row)
			first[id] = first[id] || j == 0
		}
	}
	tail := " ON CONFLICT" + arbiterText(n) + " DO NOTHING RETURNING " + t.keyList()
	for id, x := range byShard {
		w.addRows(id, x, t.insert(x.rows, tail, remote.Binary), func(a answer) error {
			keys, err := t.keysIn(a)
			if first[id] {
				inserted(keys)
			}
			return err
		})
	}
}

// arbiterText returns the conflict target for the shards' INSERT. The arbiter indexes have the same columns,
// and it joins all their predicates, so that shards infer the same indexes.
func arbiterText(n *ir.Insert) string {
	if len(n.OnConflict.Arbiters) == 0 {
		return ""
	}
	var keys, conds []string
	for _, k := range n.OnConflict.Arbiters[0].Keys {
		if k.Column == 0 {
			keys = append(keys, "("+k.Expr+")")
			continue
		}
		keys = append(keys, sql.QuoteIdent(n.Rel.Columns[k.Column-1].Name))
	}
	for _, x := range n.OnConflict.Arbiters {
		if x.Where != "" {
			conds = append(conds, "("+x.Where+")")
		}
	}
	text := " (" + strings.Join(keys, ", ") + ")"
	if len(conds) > 0 {
		text += " WHERE " + strings.Join(conds, " AND ")
	}
	return text
}

// arbiterOf returns the index by which DO UPDATE finds the existing row. An index without a predicate finds
// all rows that others on its columns do. Several partial indexes could each find another row, so they fail
// with 0A000.
func arbiterOf(o *ir.OnConflict) (*catalog.Index, error) {
	for _, x := range o.Arbiters {
		if x.Where == "" {
			return x, nil
		}
	}
	if len(o.Arbiters) > 1 {
		return nil, types.Errorf("0A000", "ON CONFLICT DO UPDATE cannot use several partial unique indexes").
			WithHint("Give the conflict target a WHERE clause that matches one of them.")
	}
	return o.Arbiters[0], nil
}

// An upsert reads and changes existing rows in batches. existingFirst is the row count of the first batch,
// unless statistics permit more. existingMost is the greatest row count of a batch, and existingBytes is its
// target size.
var (
	existingFirst = threshold.Of("router.existingFirst", 4, 1, 2)
	existingMost  = threshold.Of("router.existingMost", 1024, 4, 64)
	existingBytes = threshold.Of[int64]("router.existingBytes", 1<<20, 1<<10, 16<<10)
)

// firstBatchRows returns how many existing rows an upsert reads in its first round trip: as many as fill half
// of existingBytes according to stats, but between existingFirst and existingMost. stats may be nil.
func firstBatchRows(stats *catalog.Statistics) int {
	if stats == nil || stats.Rows < 1 || stats.Bytes < 1 {
		return existingFirst
	}
	const margin = 2
	return int(min(max(float64(existingBytes/margin)*stats.Rows/float64(stats.Bytes), float64(existingFirst)), float64(existingMost)))
}

// nextBatchRows returns how many existing rows an upsert reads next, after a round trip that asked for atOnce
// rows and returned found.
func nextBatchRows(atOnce int, found []exec.Change) int {
	size := int64(0)
	for _, c := range found {
		size += exec.RowSize(c.Old)
	}
	switch {
	case size > existingBytes:
		return 1
	case atOnce > 1: // as many as would fit if they were as large as these
		return int(min(16*int64(atOnce), int64(existingMost), max(2, int64(len(found))*existingBytes/max(size, 1))))
	}
	return atOnce
}

// updateExisting locks the rows that conflict with those at positions left, and applies DO UPDATE. It returns
// the positions to insert after all, because their conflicting row is gone. last says that the statement ends
// with these rows.
func (s *statement) updateExisting(ctx context.Context, n *ir.Insert, t tableSQL, at []placed, left []int, out []types.Row, conflict exec.Conflict, own *ownRows, last bool) (todo []int, err error) {
	atOnce := firstBatchRows(s.t.Catalog().Statistics(n.Rel.OID))
	for len(left) > 0 {
		now := left[:min(atOnce, len(left))]
		left = left[len(now):]
		found, err := s.lockExisting(ctx, n, t, at, now, true)
		if err != nil {
			return nil, err
		}
		atOnce = nextBatchRows(atOnce, found)
		if outdated, err := s.holding.gatherReports(s); err != nil {
			return nil, err
		} else if outdated { // it only locks from now on
			continue
		}
		d, err := decideConflicts(t, at, now, found, conflict, own)
		if err != nil {
			return nil, err
		}
		todo = append(todo, d.gone...)
		c, err := newChangeBatch(ctx, s, n.Rel, d.changes, n.OnConflict.Set)
		if err != nil {
			return nil, err
		}
		c.sure = !s.q.Nests // the rows are locked, and nothing has run since that could delete them
		c.whole = last && len(left)+len(d.again)+len(todo) == 0 && c.mayCommit(countRows(out) == 0 && c.keepsKeys(n.OnConflict.Watches))
		done, err := c.apply(ctx)
		if err != nil {
			return nil, err
		}
		if s.staged > 0 {
			s.staged += countRows(out)
		}
		for j, i := range d.changed {
			if done[j] {
				out[i] = d.changes[j].New
			}
			if err := own.note(ctx, t, out[i]); err != nil {
				return nil, err
			}
		}
		left = append(d.again, left...)
	}
	return todo, nil
}

// conflictDecisions says what becomes of a batch of proposed rows, by their positions.
type conflictDecisions struct {
	changes []exec.Change
	changed []int // those that cause the changes
	again   []int // those whose conflicting row must be read again after the changes
	gone    []int // those whose conflicting row no longer exists
}

// decideConflicts applies DO UPDATE to the proposed rows at some positions, and the existing rows found for them.
func decideConflicts(
	t tableSQL, at []placed, positions []int, found []exec.Change, conflict exec.Conflict, own *ownRows,
) (d conflictDecisions, _ error) {
	written, moved := map[string]bool{}, false
	for j, i := range positions {
		if moved { // an update has changed a key, so the remaining conflicts may differ
			d.again = append(d.again, i)
			continue
		}
		if found[j].Old == nil {
			d.gone = append(d.gone, i)
			continue
		}
		key := t.keyOf(found[j].Old)
		if written[key] { // it may be gone, or no longer conflict
			d.again = append(d.again, i)
			continue
		}
		mine, err := own.Has([]byte(key))
		if err != nil {
			return d, err
		}
		next, err := conflict(found[j].Old, at[i].row, mine)
		if err != nil {
			return d, err
		}
		if next != nil {
			found[j].New, written[key] = next, true
			d.changes, d.changed = append(d.changes, found[j]), append(d.changed, i)
			moved = t.keyOf(next) != key
		}
	}
	return d, nil
}

func countRows(rows []types.Row) (n int64) {
	for _, row := range rows {
		if row != nil {
			n++
		}
	}
	return n
}

// lockExisting locks the existing rows that conflict with the proposed rows at the positions inserts, and
// returns one Change for each position. Change.Old is nil if the existing row is gone. Otherwise it holds that
// row if read is set, and is empty but not nil if not.
func (s *statement) lockExisting(ctx context.Context, n *ir.Insert, t tableSQL, at []placed, inserts []int, read bool) ([]exec.Change, error) {
	arbiter, err := arbiterOf(n.OnConflict)
	if err != nil {
		return nil, err
	}
	if arbiter.Gathered() {
		k, err := s.globalIndex(ctx, n.Rel, arbiter)
		if err != nil {
			return nil, err
		}
		w := s.newBatch()
		if err = k.locate(w, at, inserts); err == nil {
			err = w.run(ctx, false)
		}
		if err != nil {
			return nil, err
		}
	}
	found := make([]exec.Change, len(inserts))
	w := s.newLockingBatch()
	selects, columns := wholeRow(t.rel)
	if !read {
		selects = "1"
	}
	join := newKeyJoin(t, arbiter.Keys, selects)
	if join != nil {
		join.locking, join.inCells = lockText(n), arbiter.OID == n.Rel.PrimaryKey.OID && arbiter.Gathered() && keyInOneCell(n.Rel)
	}
	for j, i := range inserts {
		shard, cells := at[i].shards[0], shardproto.Cells(nil)
		if arbiter.Gathered() {
			unit := at[i].existing
			if at[i].existing = nil; unit == nil { // the statement may move the row before it comes here again
				continue
			}
			if shard, err = s.owner(*unit); err != nil {
				return nil, err
			}
			if n.Rel.Placement.Strategy == catalog.Vector {
				cells = shardproto.Cells{n.Rel.OID: {unit.N}}
			}
		}
		keep := func(raw [][]byte) (err error) {
			if found[j].Old = (types.Row{}); read {
				found[j].Old, found[j].Slot, err = decodeWholeRow(n.Rel, columns, raw)
			}
			return err
		}
		if arbiter.Where == "" && join.take(shard, cells, keyRequest{row: at[i].row, found: keep}) {
			continue
		}
		st, err := s.selectBy(ctx, t, arbiter, at[i].row, selects)
		if err != nil {
			return nil, err
		}
		st.SQL += lockText(n)
		w.add(shard, st, cells, firstRow(keep))
	}
	join.addTo(w)
	return found, w.run(ctx, false)
}

// lockText returns the locking clause that DO UPDATE needs, as in PostgreSQL: an update that leaves the keys
// alone does not block foreign key checks.
func lockText(n *ir.Insert) string {
	if n.OnConflict.KeepsKeys(n.Rel) {
		return " FOR NO KEY UPDATE"
	}
	return " FOR UPDATE"
}

// wholeRow returns the select list of a table's columns and a row's slot, and their types.
func wholeRow(rel *catalog.Relation) (selects string, cols []ir.Col) {
	for _, i := range visibleAttrs(rel) {
		c := rel.Columns[i]
		selects, cols = selects+column(c.Name)+", ", append(cols, ir.Col{Name: c.Name, Type: c.Type})
	}
	return selects + "t.helios_slot", append(cols, ir.Col{Name: "helios_slot", Type: types.T(types.Int4OID)})
}

// decodeWholeRow returns the row and the slot that a shard has sent for the select list of wholeRow.
func decodeWholeRow(rel *catalog.Relation, columns []ir.Col, raw [][]byte) (row types.Row, slot int32, err error) {
	values, err := decode(columns, raw)
	if err != nil {
		return nil, 0, err
	}
	row = make(types.Row, len(rel.Columns))
	for v, attr := range visibleAttrs(rel) {
		row[attr] = values[v]
	}
	return row, int32(values[len(values)-1].AsInt()), nil
}

// selectBy returns a query that finds the stored row with the same key as row in the unique index x. selects is
// the query's select list.
func (s *statement) selectBy(ctx context.Context, t tableSQL, x *catalog.Index, row types.Row, selects string) (remote.Statement, error) {
	var conds []string
	st := remote.Statement{Result: remote.Binary}
	keys, err := s.compileIndex(ctx, t.rel, x)
	if err != nil {
		return st, err
	}
	for i, k := range x.Keys {
		text := quoteStored(k.Expr)
		if k.Column != 0 {
			text = column(t.rel.Columns[k.Column-1].Name)
		}
		v, err := keys.Values[i](row)
		if err != nil {
			return st, err
		}
		if v.IsNull() { // the index treats NULLs as equal
			conds = append(conds, text+" IS NULL")
			continue
		}
		st.Params = append(st.Params, param(keys.Types[i], v))
		conds = append(conds, text+" = $"+strconv.Itoa(len(st.Params)))
	}
	if x.Where != "" {
		conds = append(conds, quoteStored(x.Where))
	}
	st.SQL = "SELECT " + selects + " FROM " + t.name + " AS t WHERE " + strings.Join(conds, " AND ")
	return st, nil
}

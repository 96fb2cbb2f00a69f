package session

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Exclusion constraints are checked after the rows are written. Two rows can only conflict if they
// agree in the keys that are compared by equality, so a writer locks the hash of those until its
// transaction ends, and then searches the newest rows. Of two writers of conflicting rows, the second
// to get the lock sees the row of the first, on whichever shard that is. If a range must not overlap,
// the lock covers only its span.

// exclusionBatch is the most keys that are searched one by one. More are checked by one pass over
// the rows that share their first equality key and overlap the hull of their ranges.
const exclusionBatch = 16

// exclusion checks one constraint. A row of it is the values of its keys, then its ctid.
type exclusion struct {
	session *Session
	key     *ir.ForeignKey
	index   *catalog.Index
	texts   []string // of the keys
	equal   []int    // the keys that are compared by equality
	ranged  int      // the first key that is a range which must not overlap, or -1
}

// excluder checks the exclusion constraints of a session's writes.
type excluder struct{ session *Session }

// with calls f as the table's owner, who chose the functions of the keys.
func (c excluder) with(ctx context.Context, k *ir.ForeignKey, f func(*exclusion) error) error {
	s := c.session
	x, ok := k.Child.IndexByOID(k.Index)
	if !ok {
		return types.Errorf("XX000", "constraint %q has no index", k.Name)
	}
	keyTypes, err := binder.ExclusionTypes(k.Child, x, s.bindEnv(nil))
	if err != nil {
		return err
	}
	own := *k
	own.Types = keyTypes
	e := &exclusion{session: s, key: &own, index: x, ranged: -1}
	for i, key := range x.Keys {
		if e.texts = append(e.texts, key.Expr); key.Column != 0 {
			e.texts[i] = sql.QuoteIdent(k.Child.Columns[key.Column-1].Name)
		}
		if x.Excludes[i] == "=" && types.Comparable(keyTypes[i].OID) {
			e.equal = append(e.equal, i)
		} else if t := keyTypes[i].OID; x.Excludes[i] == "&&" && e.ranged < 0 && (types.RangeElem(t) != 0 || types.RangeOf(t) != 0) {
			e.ranged = i
		}
	}
	leave, err := actAsOwner(ctx, s, k.Child)
	if err != nil {
		return err
	}
	defer leave()
	return f(e)
}

// verify returns 23P01 if one of the rows that a ir.Watch has noted conflicts with another.
func (c excluder) verify(ctx context.Context, k *ir.ForeignKey, noted []types.Row) error {
	readable := c.session.mayRead(c.session.catalog(), k.Child, nil)
	return c.with(ctx, k, func(e *exclusion) error {
		rows := make([]types.Row, len(noted))
		for i, key := range noted {
			rows[i] = append(slices.Clone(key[:len(e.texts)]), key[len(key)-1])
		}
		pair, err := e.check(ctx, rows)
		if err != nil || pair == nil {
			return err
		}
		fault := e.fault("conflicting key value violates exclusion constraint %q")
		if !readable {
			return fault.WithDetail("Key conflicts with existing key.")
		}
		return fault.WithDetail("Key %s conflicts with existing key %s.", e.keyText(pair[0]), e.keyText(pair[1]))
	})
}

// validate returns 23P01 if any two rows of the table, which is locked, conflict.
func (c excluder) validate(ctx context.Context, k *ir.ForeignKey) error {
	readable := c.session.mayRead(c.session.catalog(), k.Child, nil)
	return c.with(ctx, k, func(e *exclusion) error {
		pair, err := e.anyPair(ctx, nil)
		if err != nil || pair == nil {
			return err
		}
		fault := e.fault("could not create exclusion constraint %q")
		if !readable {
			return fault.WithDetail("Key conflicts exist.")
		}
		return fault.WithDetail("Key %s conflicts with key %s.", e.keyText(pair[1]), e.keyText(pair[0]))
	})
}

// Conflicts implements exec.Exclusions.
func (c excluder) Conflicts(ctx context.Context, k *ir.ForeignKey, key types.Row) (found bool, err error) {
	c.session.routines.nest()
	err = c.with(ctx, k, func(e *exclusion) error {
		pair, err := e.check(ctx, []types.Row{append(slices.Clone(key[:len(e.texts)]), types.Null)})
		found = pair != nil
		return err
	})
	return found, err
}

// ofStatement returns nil for a router's session on a shard, which sees only some of the rows.
func (c excluder) ofStatement() exec.Exclusions {
	if routinesOf(c.session) == nil {
		return nil
	}
	return c
}

// check returns two rows that conflict, or nil if none of the given rows conflicts with any. A row
// whose ctid is NULL is not written yet.
func (e *exclusion) check(ctx context.Context, rows []types.Row) ([]types.Row, error) {
	if err := e.lock(ctx, rows); err != nil {
		return nil, err
	}
	for len(rows) > 0 {
		var pair []types.Row
		var err error
		if len(rows) > exclusionBatch {
			if pair, err = e.anyPair(ctx, rows); pair == nil {
				return nil, err
			}
		} else if pair, err = e.pairWith(ctx, rows[0]); err != nil {
			return nil, err
		} else if pair == nil {
			rows = rows[1:]
			continue
		}
		switch changed, err := e.changed(ctx, pair); {
		case err != nil:
			return nil, err
		case changed < 0:
			if slices.ContainsFunc(rows, func(row types.Row) bool { return sameRow(row, pair[1]) }) && len(rows) <= exclusionBatch {
				slices.Reverse(pair) // the other row was written later
			}
			return pair, nil
		case changed == 0 && len(rows) <= exclusionBatch: // its newer key has a check of its own
			rows = rows[1:]
		}
	}
	return nil, nil
}

func sameRow(a, b types.Row) bool { return string(exec.KeyID(a)) == string(exec.KeyID(b)) }

// lock takes the locks of some rows, in one order for all writers. A row that the transaction has
// inserted and deleted again stays locked.
func (e *exclusion) lock(ctx context.Context, rows []types.Row) error {
	hashes := make([]int64, len(rows))
	for i, row := range rows {
		key := types.Row{types.Int(int64(e.key.OID))}
		for _, at := range e.equal {
			key = append(key, row[at])
		}
		h := fnv.New64a()
		h.Write(exec.KeyID(key))
		hashes[i] = int64(h.Sum64())
	}
	const table = "helios." + catalog.ExclusionLocks
	if locks, ok := e.session.catalog().Relation("helios", catalog.ExclusionLocks); ok && len(locks.Columns) > 1 && e.ranged >= 0 && len(rows) <= exclusionBatch {
		return e.lockSpans(ctx, "INSERT INTO "+table+" VALUES ($1, $2, $3)", hashes, rows)
	}
	slices.Sort(hashes)
	for batch := range slices.Chunk(slices.Compact(hashes), keyBatch) {
		values := make([]types.Value, len(batch))
		for i, hash := range batch {
			values[i] = types.Int(hash)
		}
		g := keyGroup{params: values, typs: []types.OID{types.Int8OID}}
		texts := []string{"INSERT INTO " + table + " VALUES ($1)", "DELETE FROM " + table + " WHERE hash = $1"}
		if len(batch) > 1 {
			g = keyGroup{params: []types.Value{types.NewArray(types.Int8OID, values)}, typs: []types.OID{types.ArrayOf(types.Int8OID)}}
			texts = []string{"INSERT INTO " + table + " SELECT unnest($1)", "DELETE FROM " + table + " WHERE hash = ANY ($1)"}
		}
		for _, text := range texts {
			if _, err := e.query(ctx, text, g); err != nil {
				return err
			}
		}
	}
	return nil
}

// lockSpans locks the span of each row's range under its hash, by a statement with these three parameters.
func (e *exclusion) lockSpans(ctx context.Context, text string, hashes []int64, rows []types.Row) error {
	var spans [][3]uint64
	for i, row := range rows {
		if low, high, ok := inverted.Span(row[e.ranged]); ok { // an empty range overlaps none
			spans = append(spans, [3]uint64{uint64(hashes[i]) ^ 1<<63, low, high}) // in the order of the signed hashes
		}
	}
	slices.SortFunc(spans, func(a, b [3]uint64) int { return slices.Compare(a[:], b[:]) })
	for _, span := range spans {
		params := []types.Value{types.Int(int64(span[0] ^ 1<<63)), types.Int(int64(span[1])), types.Int(int64(span[2]))}
		if _, err := e.query(ctx, text, keyGroup{params: params, typs: slices.Repeat([]types.OID{types.Int8OID}, 3)}); err != nil {
			return err
		}
	}
	return nil
}

// hull returns the smallest range that contains those of some rows.
func (e *exclusion) hull(rows []types.Row) (types.Value, error) {
	all := types.Range{Empty: true}
	for _, row := range rows {
		var ranges []types.Range
		all.OID, ranges = row[e.ranged].AsRanges()
		for _, r := range ranges {
			if all.Empty || r.Lower.Compare(all.Lower) < 0 {
				all.Lower = r.Lower
			}
			if all.Empty || r.Upper.Compare(all.Upper) > 0 {
				all.Upper = r.Upper
			}
			all.Empty = false
		}
	}
	return types.RangeValue(all)
}

func (e *exclusion) query(ctx context.Context, text string, g keyGroup) ([]types.Row, error) {
	g.stored = true
	return e.session.keyStatement(ctx, text, g, exec.FollowsNewest, nil)
}

// selectText selects the rows that the constraint covers and that meet some conditions. Their
// columns are k1, k2, … and id.
func (e *exclusion) selectText(conditions ...string) string {
	var list []string
	for i, text := range e.texts {
		list = append(list, fmt.Sprintf("%s AS k%d", text, i+1))
	}
	if e.index.Where != "" {
		conditions = append(conditions, "("+e.index.Where+")")
	}
	return "SELECT " + strings.Join(list, ", ") + ", ctid AS id FROM " + sql.Name{e.key.Child.Schema, e.key.Child.Name}.String() + " WHERE " + strings.Join(conditions, " AND ")
}

// pairWith returns a row and another that conflicts with it, or nil.
func (e *exclusion) pairWith(ctx context.Context, row types.Row) ([]types.Row, error) {
	g := keyGroup{}.with(e.key, row[:len(e.texts)])
	var conditions []string
	for i, text := range e.texts {
		conditions = append(conditions, fmt.Sprintf("(%s) %s $%d", text, e.index.Excludes[i], i+1))
	}
	if id := row[len(e.texts)]; !id.IsNull() {
		g.params, g.typs = append(g.params, id), append(g.typs, types.TIDOID)
		conditions = append(conditions, "ctid <> $"+strconv.Itoa(len(g.params)))
	}
	found, err := e.query(ctx, e.selectText(conditions...)+" LIMIT 1", g)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return []types.Row{row, found[0]}, nil
}

// anyPair returns two rows that conflict, or nil. It may leave out rows that cannot conflict with
// any of near, unless that is nil.
func (e *exclusion) anyPair(ctx context.Context, near []types.Row) ([]types.Row, error) {
	var g keyGroup
	var conditions []string
	for _, text := range e.texts {
		conditions = append(conditions, "("+text+") IS DISTINCT FROM NULL")
	}
	if len(e.equal) > 0 && near != nil {
		at := e.equal[0]
		if t := e.key.Types[at].OID; types.ElemOf(t) == 0 {
			values := make([]types.Value, len(near))
			for i, row := range near {
				values[i] = row[at]
			}
			slices.SortFunc(values, types.Compare)
			values = slices.CompactFunc(values, func(a, b types.Value) bool { return types.Compare(a, b) == 0 })
			g = keyGroup{params: []types.Value{types.NewArray(t, values)}, typs: []types.OID{types.ArrayOf(t)}}
			conditions[at] = "(" + e.texts[at] + ") = ANY ($1)"
			if len(values) == 1 { // the index has the ranges of each value apart
				g, conditions[at] = keyGroup{params: values, typs: []types.OID{t}}, "("+e.texts[at]+") = $1"
			}
		}
	}
	if e.ranged >= 0 && near != nil {
		hull, err := e.hull(near)
		if err != nil {
			return nil, err
		}
		g.params, g.typs = append(g.params, hull), append(g.typs, hull.AsRange().OID)
		conditions[e.ranged] = "(" + e.texts[e.ranged] + ") && $" + strconv.Itoa(len(g.params))
	}
	found, err := e.query(ctx, e.pairsText(conditions)+" LIMIT 1", g)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	width := len(e.texts) + 1
	return []types.Row{found[0][:width], found[0][width:]}, nil
}

// pairsText selects conflicting rows side by side. If at most one key is not compared by equality,
// and that is a range that must not overlap, a conflict shows between neighbours in sorted order.
// Anything else takes a join.
func (e *exclusion) pairsText(conditions []string) string {
	var partition, others, lags []string
	on, order, neighbours := []string{"a.id <> b.id"}, "", "previous_id IS NOT NULL"
	for i, operator := range e.index.Excludes {
		k := "k" + strconv.Itoa(i+1)
		on, lags = append(on, "a."+k+" "+operator+" b."+k), append(lags, "lag("+k+") OVER w AS previous_"+k)
		switch {
		case slices.Contains(e.equal, i):
			partition = append(partition, k)
		case operator == "&&" && types.RangeElem(e.key.Types[i].OID) != 0 && order == "":
			order, neighbours = " ORDER BY "+k, k+" && previous_"+k
			conditions = append(conditions, "NOT pg_catalog.isempty("+e.texts[i]+")")
		default:
			others = append(others, k)
		}
	}
	rows := "(" + e.selectText(conditions...) + ")"
	if len(others) > 0 {
		return "SELECT a.*, b.* FROM " + rows + " AS a JOIN " + rows + " AS b ON " + strings.Join(on, " AND ")
	}
	if len(partition) > 0 {
		order = "PARTITION BY " + strings.Join(partition, ", ") + order
	}
	return "SELECT * FROM (SELECT *, " + strings.Join(lags, ", ") + ", lag(id) OVER w AS previous_id FROM " + rows +
		" AS a WINDOW w AS (" + order + ")) AS a WHERE " + neighbours
}

// changed waits for those who are changing the rows of a pair, and returns the position of the first
// that has other keys now, or -1.
func (e *exclusion) changed(ctx context.Context, pair []types.Row) (int, error) {
	for i, row := range pair {
		id := row[len(e.texts)]
		if id.IsNull() {
			continue
		}
		now, err := e.query(ctx, e.selectText("ctid = $1")+" FOR SHARE", keyGroup{params: []types.Value{id}, typs: []types.OID{types.TIDOID}})
		if err != nil || len(now) == 0 || !sameRow(now[0], row) {
			return i, err
		}
	}
	return -1, nil
}

func (e *exclusion) fault(format string) *types.Error {
	err := types.Errorf("23P01", format, e.key.Name)
	err.Schema, err.Table, err.Constraint = e.key.Child.Schema, e.key.Child.Name, e.key.Name
	return err
}

// keyText writes a row's keys as error messages do: (a, b)=(1, 2).
func (e *exclusion) keyText(row types.Row) string {
	values := make([]string, len(e.texts))
	for i, t := range e.key.Types {
		values[i] = e.session.inputContext().Output(t, row[i])
	}
	return "(" + strings.Join(e.texts, ", ") + ")=(" + strings.Join(values, ", ") + ")"
}

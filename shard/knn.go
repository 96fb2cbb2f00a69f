package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vecindex"
)

// vectorSearch is a search by a vector index, for the nearest rows or for all within a distance.
type vectorSearch struct {
	*scan
	by         *plan.KNN
	x          *tablecodec.Index
	view       *vecindex.View
	query      []float32
	k          int     // all is for those within a distance
	within     float64 // rows that are farther do not count
	recall     float64
	among      []string // if not nil, the only keys that can match the filter
	name       string   // of the filter, for the index's memos; "" if its verdicts cannot be remembered
	minMatches int      // other indexes have just found at least so many rows that may match it
	reader     *txn.Reader
	need       []bool               // columns of the table that the scan gives
	accepted   map[string]types.Row // rows that passed the filter, by what follows the index's prefix
	env        *exec.Env
	held       int64 // bytes of shown that the statement was told of

	decoder    *rowDecoder
	needOthers []bool // need without the index's vector
	covered    bool   // the primary key has all of those
	fetched    int    // rows that were read from the store
	rejected   int    // and that the filter has refused
	narrowing  narrowing
	loaded     loadedRows
	unasked    []preparedKey   // of prepared transactions whose outcome the search has not asked for
	versions   *storage.Lookup // nil before the first row that may be out of line
	vector     []float32       // buffer of load
}

// allRows is more rows than there are.
const allRows = math.MaxInt32

// mostWithin is how many rows within a distance are taken from an index, and how many may be read
// for that. Of more it is quicker to compare all.
var mostWithin = threshold.Of("shard.mostWithin", 10_000, 8, 256)

// mostUnlisted is how many rows may always be compared one by one because they are in no list.
var mostUnlisted = threshold.Of("shard.mostUnlisted", 10_000, 8, 256)

// nearest answers a scan for the nearest rows, or for those within a distance, by a vector index.
// It gives nil when none can, or when all rows have to be compared anyway: the scan then reads them.
func (c *scan) nearest(ctx context.Context, env *exec.Env) (exec.Rows, error) {
	s, t, by := c.s, c.t, cmp.Or(c.n.Nearest, c.n.Reach)
	if by != nil && by.Index != nil && by.Index.MaxSim() {
		return searchSets(ctx, env, c)
	}
	if by == nil || s.t.tx.Spilled() { // its own rows are in no index, and too many to be looked at one by one
		return nil, nil
	}
	i := slices.IndexFunc(t.Vectors, func(x *tablecodec.Index) bool { return by.Index != nil && x.OID == by.Index.OID })
	if i < 0 {
		return nil, nil
	}
	n := &vectorSearch{scan: c, by: by, x: t.Vectors[i], accepted: map[string]types.Row{}, env: env, need: t.ColumnsOf(nil, c.n.Attrs)}
	if ok, err := n.evalParams(ctx, env); !ok || err != nil {
		return nil, err
	}
	if n.k == allRows && !s.e.vectors.Loaded(n.x) { // to compare all rows takes no longer
		n.noteIndexUnused("the index is not loaded")
		return nil, nil
	}
	ix, err := s.e.vectors.Index(ctx, n.x)
	if err != nil || ix == nil {
		return nil, err
	}
	n.view = ix.View()
	if name, ok := filterName(n.n, env.Params); ok && n.k != allRows {
		n.name = name
	}
	at := uint64(s.r.snap.Time())
	if why, err := n.reasonToScan(ctx, env, at); err != nil {
		return nil, err
	} else if why != "" {
		n.noteIndexUnused(why)
		return nil, nil
	}
	n.recordReads()
	n.decoder, n.needOthers = newRowDecoder(t, c.n.Attrs, n.need), n.x.WithoutVector(n.need)
	n.reader, n.covered = s.view().ScatteredReader(), t.KeyCovers(n.needOthers)
	defer n.release()
	rows, err := n.search(ctx, ix, at)
	if rows == nil {
		env.Grow(-n.held) // to give back never fails
	}
	if errors.Is(err, vecindex.ErrMany) {
		n.noteIndexUnused("the index search reached too many candidates")
		return nil, nil
	}
	return rows, sqlError(err)
}

// reasonToScan tells why the index is no help for this search, if it is none.
func (n *vectorSearch) reasonToScan(ctx context.Context, env *exec.Env, at uint64) (why string, err error) {
	few, err := n.filterIsSelective(ctx, env)
	switch {
	case few && n.among == nil:
		why = "the filter matches few rows"
	case !n.view.Serves(at):
		why = "the index does not cover the snapshot"
	case few:
	case n.k != allRows && n.k > n.view.Rows()/4:
		why = "the query asks for more than a quarter of the rows"
	case n.view.Unlisted() > max(mostUnlisted, n.view.Rows()/8):
		why = "many rows are not assigned to a list yet"
	}
	return why, err
}

// noteIndexUnused tells EXPLAIN ANALYZE why the rows are read without the index.
func (n *vectorSearch) noteIndexUnused(why string) {
	if notes := n.s.t.searches; notes != nil {
		*notes = append(*notes, fmt.Sprintf("Index %s not used, exact scan of the matching rows: %s", n.x.Name, why))
	}
}

// evalParams reads what is searched for; false when an index is no help.
func (n *vectorSearch) evalParams(ctx context.Context, env *exec.Env) (bool, error) {
	n.k = allRows
	if n.by.K != nil {
		k, err := exec.EvalConst(ctx, n.by.K, env)
		if err != nil || k.IsNull() || k.AsInt() < 1 || k.AsInt() >= allRows {
			return false, err
		}
		n.k = min(int(k.AsInt()), cmp.Or(n.s.m.Quota, allRows))
	}
	q, err := exec.EvalConst(ctx, n.by.Query, env)
	if err != nil || q.IsNull() {
		return false, err
	}
	if info := n.s.t.o.Info; n.n.Nearest == nil {
		n.recall = info.Recall(n.x.Index)
	} else {
		n.recall = info.SearchAim(n.n)
		info.SampleSearch(ctx, env, n.n)
	}
	if n.s.m.Recall != 0 && n.recall < 1 {
		n.recall = n.s.m.Recall
	}
	n.query = n.x.AsVector(q)
	if len(n.query) != n.x.Shape.Dims || n.recall >= 1 {
		return false, nil
	}
	if _, ok := evalFinite(ctx, n.by.Score, env); !ok && n.by.Score != nil {
		return false, nil
	}
	n.within = math.Inf(1)
	if r, ok := evalFinite(ctx, n.by.Within, env); ok {
		n.within = r + 1e-6*math.Abs(r) + 1e-12 // the filter looks at the last digits
	} else if n.k == allRows {
		return false, nil
	}
	return n.x.Shape.Metric != distance.Cosine || distance.Norm(n.query) > 0, nil
}

// evalFinite evaluates an expression, which may be nil, that is of use only as a finite number. If it
// fails, that is for the rows to tell.
func evalFinite(ctx context.Context, e plan.Expr, env *exec.Env) (x float64, ok bool) {
	if e == nil {
		return 0, false
	}
	v, err := exec.EvalConst(ctx, e, env)
	if err != nil || v.Kind() != types.KindFloat {
		return 0, false
	}
	x = v.AsFloat()
	return x, !math.IsInf(x, 0) && !math.IsNaN(x)
}

// loadsLeast is how many rows a search may read one by one however small the index is.
var loadsLeast = threshold.Of("shard.loadsLeast", 1000, 16, 256)

// search gives the rows found, in the order of their keys as a scan would.
func (n *vectorSearch) search(ctx context.Context, ix *vecindex.Index, at uint64) (exec.Rows, error) {
	own, err := n.uncertainKeys()
	if err != nil {
		return nil, err
	}
	q := vecindex.Query{
		Vector: n.query, K: n.k, Within: n.within, At: at, Effort: n.view.Effort(n.recall, n.k), Recall: n.recall, AcceptHit: n.accept, LoadHit: n.load,
		VoidAlways: n.by.UndefinedFirst, VoidWithin: n.by.UndefinedPass, Most: max(loadsLeast, n.view.Rows()/8), Refusals: n.rejectionsWanted(),
		Check: func() error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return nil
		},
	}
	if n.k == allRows {
		q.Effort, q.Most = vecindex.Exact, min(q.Most, mostWithin)
		q.Loads = q.Most
	} else if n.name != "" && n.among == nil {
		q.Memo = n.memo()
	}
	if bound := n.s.m.Bound; bound > 0 && n.k != allRows && n.s.m.Cells[n.t.Rel.OID] != nil {
		q.Bound = bound * (1 + 1e-6) // rows at the same distance may win by their keys
	}
	if n.x.Shape.Order == vecindex.Taxicab { // it wants most rows of its lists
		q.Loads = q.Most
	}
	if n.n.Filter != nil { // otherwise only the final hits are read
		q.Accept = func(key string, _ []float32) (bool, error) { return n.accept(vecindex.Hit{Key: key}) }
		q.Narrow = n.narrower(ctx)
	}
	q.Skip = func(key string) bool { return !n.units.has(unitOfKey(key)) || len(own) > 0 && own[key] }
	found, err := n.find(q, own)
	n.s.r.snap.Met(hlc.Timestamp(found.Newer))
	if n.among == nil && (err == nil || errors.Is(err, vecindex.ErrMany)) {
		err = cmp.Or(n.sweepFilter(ctx, q), err)
	}
	if errors.Is(err, errInconsistentIndex) {
		n.reportInconsistency("")
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := n.dropDistant(found, own); err != nil {
		return nil, err
	}
	out, err := n.rowsOf(ctx, found, own)
	if errors.Is(err, errInconsistentIndex) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if notes := n.s.t.searches; notes != nil {
		*notes = append(*notes, n.describe(found.Stats))
	}
	if q.Refusals > 0 && n.narrowing.keys == 0 {
		n.s.t.reportRejected(shardproto.RefusedAt(found.Refused))
	}
	count := n.s.e.scanCounter(n.x.OID)
	count.scans.Add(1)
	count.rows.Add(int64(len(out)))
	return &searchRows{scan: n.scan, env: n.env, rows: out, held: n.held}, nil
}

// rowsOf gives the rows that were found and those of the uncertain ones that count, by their keys.
func (n *vectorSearch) rowsOf(ctx context.Context, found vecindex.Found, own map[string]bool) ([]types.Row, error) {
	hits := found.Hits
	for _, key := range found.Void {
		hits = append(hits, vecindex.Hit{Key: key})
	}
	for key := range own {
		hits = append(hits, vecindex.Hit{Key: key})
	}
	slices.SortFunc(hits, func(a, b vecindex.Hit) int { return cmp.Compare(a.Key, b.Key) })
	out := make([]types.Row, 0, len(hits))
	for i, h := range hits {
		if i%256 == 255 && ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		ok, err := n.accept(h)
		if err != nil {
			return nil, err
		}
		if ok {
			out = append(out, n.accepted[h.Key])
		} else if !own[h.Key] {
			n.reportInconsistency(h.Key)
			return nil, errInconsistentIndex
		}
	}
	return out, nil
}

var errInconsistentIndex = errors.New("a vector index has an entry without a row")

// reportInconsistency is for a row that the index has and the store has not. It cannot be; were it, the
// rows would be compared one by one and the index read anew.
func (n *vectorSearch) reportInconsistency(key string) {
	n.s.e.logger.Error("vector index is inconsistent with its table", "index", n.x.Name, "key", []byte(key))
	n.s.e.vectors.Evict(n.x.StorageID())
}

// describe is what EXPLAIN ANALYZE shows of a search.
func (n *vectorSearch) describe(st vecindex.Stats) string {
	if n.among != nil {
		return fmt.Sprintf("Vector Index %s: the filter matches few rows: rows compared=%d rows read=%d", n.x.Name, st.Compared, n.fetched)
	}
	stopped := "the next list is too far away"
	if st.All {
		stopped = "no further list can contribute"
	}
	read := ""
	if st.Read > 0 {
		read = fmt.Sprintf(" lists read=%d", st.Read)
	}
	if n.narrowing.keys > 0 {
		read += fmt.Sprintf(" filter keys=%d", n.narrowing.keys)
	}
	return fmt.Sprintf("Vector Index %s: lists=%d/%d codes=%d rows compared=%d rows read=%d%s, stopped: %s",
		n.x.Name, st.Lists, n.view.Lists(), st.Codes, st.Compared, n.fetched, read, stopped)
}

// mostUncertain is how many rows are read one by one because the index cannot tell about them. With
// more the table is read.
var mostUncertain = threshold.Of("shard.mostUncertain", 4000, 4, 128)

// uncertainKeys are the rows that only the store can tell about: those of prepared transactions that
// the snapshot may see, and the transaction's own. They are read, unless dropDistant excludes them.
func (n *vectorSearch) uncertainKeys() (map[string]bool, error) {
	own := map[string]bool{}
	for gid, keys := range n.view.Prepared() {
		if !slices.ContainsFunc(keys, func(key string) bool { return n.units.has(unitOfKey(key)) }) {
			continue // its coordinator shard need not be available
		}
		if len(n.unasked)+len(keys) <= unaskedMax {
			for _, key := range keys {
				n.unasked = append(n.unasked, preparedKey{gid, key})
			}
		} else if hidden, err := n.s.r.snap.Hides(gid, append(tablecodec.IndexPrefix(n.x.StorageID()), keys[0]...)); err != nil {
			return nil, err
		} else if hidden {
			continue
		}
		for _, key := range keys {
			if own[key] = true; len(own) > mostUncertain {
				return nil, vecindex.ErrMany
			}
		}
	}
	if n.s.t.tx.Writes() > 0 {
		prefix := tablecodec.TablePrefix(n.t.Rel.StorageID())
		for key := range n.s.t.tx.Written(prefix, tablecodec.PrefixEnd(prefix)) {
			if own[key[len(prefix):]] = true; len(own) > mostUncertain {
				return nil, vecindex.ErrMany
			}
		}
	}
	return own, nil
}

// accept tells whether a row is one that the statement asks for. With a vector the index vouches for
// the row at the snapshot.
func (n *vectorSearch) accept(h vecindex.Hit) (bool, error) {
	key := h.Key
	if _, ok := n.accepted[key]; ok {
		return true, nil
	}
	unit := unitOfKey(key)
	if !n.units.has(unit) {
		return false, nil
	}
	if ok, err := n.decode(h); !ok || err != nil {
		return false, err
	}
	row := n.decoder.project(unit)
	pass, err := n.filter(row)
	if !pass || err != nil {
		n.rejected++
		return false, err
	}
	n.decoder.keep()
	n.accepted[key] = row
	err = n.chargeMemory(exec.RowSize(row))
	return err == nil, err
}

// decode makes a row the one at hand of shapes; ok is false if it is not there. What the index has
// of it is not read from the store.
func (n *vectorSearch) decode(h vecindex.Hit) (ok bool, err error) {
	vector := h.Vector
	n.decoder.written = hlc.Timestamp(h.Created)
	if n.decoder.need = n.need; vector != nil {
		n.decoder.need = n.needOthers
	}
	if n.covered && vector != nil {
		err = n.t.DecodeKey(n.decoder.full, h.Key)
	} else {
		var found txn.Row
		if found, ok, err = n.stored(h); !ok || err != nil {
			return false, err
		}
		_, err = n.decoder.decode(found)
	}
	if column := n.x.Keys[0].Column; column != 0 && vector != nil {
		n.decoder.full[column-1] = n.x.AsValue(vector)
	}
	return err == nil, err
}

// chargeMemory counts memory of the rows that are shown. When they are too many a scan, which gives rows as
// it reads them, does with less; when others leave no room for a few it would not help.
func (n *vectorSearch) chargeMemory(bytes int64) error {
	n.held += bytes
	err := n.env.Grow(bytes)
	if err != nil && n.held > int64(batchBytes) {
		return vecindex.ErrMany
	}
	return err
}

// unitOfKey reads the unit out of what follows the prefix of a row's key.
func unitOfKey(key string) uint32 {
	return uint32(key[0])<<24 | uint32(key[1])<<16 | uint32(key[2])<<8 | uint32(key[3])
}

// load reads the vector of a row that the index does not have in memory.
func (n *vectorSearch) load(h vecindex.Hit) ([]float32, error) {
	found, ok, err := n.fetch(h)
	if err != nil || !ok {
		return nil, cmp.Or(err, errInconsistentIndex)
	}
	n.loaded.add(h.Key, found)
	if n.vector == nil {
		n.vector = make([]float32, n.x.Shape.Dims)
	}
	vector, _, err := n.t.StoredVector(n.x, n.vector, found.Value)
	return vector, err
}

// searchRows gives the rows of a search.
type searchRows struct {
	*scan
	env  *exec.Env
	rows []types.Row // that are still to be given
	held int64       // bytes that the statement was told of
}

func (r *searchRows) Next(context.Context) ([]types.Row, error) {
	if err := cmp.Or(r.s.r.checkRestart(), r.s.checkUnitsOwned(r.units)); err != nil {
		return nil, err
	}
	if len(r.rows) == 0 {
		return nil, io.EOF
	}
	n := min(batchRows, len(r.rows))
	batch := r.rows[:n:n]
	r.rows = r.rows[n:]
	return batch, nil
}

// Close gives back what the rows have taken.
func (r *searchRows) Close() error {
	err := r.env.Grow(-r.held)
	r.rows, r.held = nil, 0
	return cmp.Or(r.scan.Close(), err)
}

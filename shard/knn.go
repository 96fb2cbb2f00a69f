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
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/types"
)

// vectorSearch is the state of one search through a vector index, either for the k nearest rows or for all rows
// within a distance. For a column without an index, x is a stand-in, and only an order can serve (knn_unindexed.go).
type vectorSearch struct {
	*scan
	by         *ir.KNN
	x          *tablecodec.Index
	view       *vecindex.View
	query      []float32
	k          int     // rows wanted; allRows for a search within a distance
	within     float64 // the greatest distance that counts
	recall     float64
	name       string // the filter's name in the index's memos; "" if its results cannot be cached
	minMatches int    // a lower bound of the filter's matches, just counted through other indexes
	reader     *txn.Reader
	need       []bool               // the table columns that the scan returns
	accepted   map[string]types.Row // rows that passed the filter, by key without the table's prefix
	env        *exec.Env
	held       int64 // bytes of accepted, matches and the sieve that are charged to the statement's memory

	decoder    *rowDecoder
	needOthers []bool                  // need, without the indexed vector
	covered    bool                    // the primary key contains all of those columns
	fetched    int                     // rows read from the store
	rejected   int                     // rows rejected by the filter
	orders     []vecstore.Order        // those that serve the snapshot
	unordered  []vecstore.PreparedRows // what they lack
	ordered    orderedSearch
	own        *ownRows      // nil unless the transaction has written many rows
	prepared   *preparedRows // nil unless prepared transactions have written many rows, or the order is far behind
	matches    matchList     // empty unless the same holds
	loaded     loadedRows
	prefetched prefetchedHits
	unasked    []preparedKey   // written by prepared transactions whose outcome the search has not looked up
	versions   *storage.Lookup // nil before the first row that may be out of line
	vector     []float32       // buffer for load
}

// allRows is the k of a search without a limit.
const allRows = math.MaxInt32

// mostWithin bounds the rows that a search within a distance takes from an index, and those that it reads to
// find them. Beyond that, a full scan is faster.
var mostWithin = threshold.Of("shard.mostWithin", 10_000, 8, 256)

// mostUnlisted is the number of rows not yet assigned to a list up to which a search uses the index's lists,
// however small the index is. The search compares such rows one by one. See listsReason.
var mostUnlisted = threshold.Of("shard.mostUnlisted", 10_000, 8, 256)

// nearest answers a scan for the nearest rows, or for those within a distance, through a vector index or an order. It
// returns nil if neither applies, or if all rows must be compared anyway; the caller then scans the table.
func (c *scan) nearest(ctx context.Context, env *exec.Env) (exec.Rows, error) {
	s, t, by := c.s, c.t, cmp.Or(c.n.Nearest, c.n.Reach)
	if by != nil && by.Index != nil && by.Index.MaxSim() {
		return searchSets(ctx, env, c)
	}
	if by == nil {
		return nil, nil
	}
	n := &vectorSearch{scan: c, by: by, accepted: map[string]types.Row{}, env: env, need: t.ColumnsOf(nil, c.n.Attrs)}
	if ok, err := n.evalParams(ctx, env); !ok || err != nil {
		return nil, err
	}
	choose := n.chooseInIndex
	if n.x.IsUnindexed() {
		choose = n.chooseUnindexed
	}
	n.watchFilter(ctx)
	if ok, err := choose(ctx); !ok || err != nil {
		env.Grow(-n.held) // releasing memory never fails
		return nil, err
	}
	n.recordReads()
	n.decoder, n.needOthers = newRowDecoder(t, c.n.Attrs, n.need), n.x.WithoutVector(n.need)
	n.reader, n.covered = s.view().ScatteredReader(), t.KeyCovers(n.needOthers)
	defer n.release()
	rows, err := n.search(ctx, uint64(s.r.snap.Time()))
	if rows == nil {
		n.ordered.selection = nil
		env.Grow(-n.held) // releasing memory never fails
	}
	if errors.Is(err, vecindex.ErrMany) {
		n.noteIndexUnused("the index search reached too many candidates")
		return nil, nil
	}
	return rows, sqlError(err)
}

// chooseInIndex sets n.view, and chooses how to search the vector index. ok is false if a scan is to answer.
func (n *vectorSearch) chooseInIndex(ctx context.Context) (ok bool, err error) {
	if n.k == allRows && !n.s.e.vectors.Loaded(n.x) { // a full scan is no slower than loading the index
		n.noteIndexUnused("the index is not loaded")
		return false, nil
	}
	ix, err := n.s.e.vectors.Index(ctx, n.x)
	if err != nil || ix == nil {
		return false, err
	}
	n.view = ix.View()
	if name, ok := filterName(n.n, n.env.Params); ok && n.k != allRows {
		n.name = name
	}
	why, err := n.reasonToScan(ctx, n.env, uint64(n.s.r.snap.Time()))
	if why != "" && err == nil {
		n.noteIndexUnused(why)
	}
	return why == "", err
}

// reasonToScan returns the reason why the search should scan the table instead of using the index, or "". It also
// chooses how to search the index, by setting n.ordered.selection if an order serves (see orderedSearch).
func (n *vectorSearch) reasonToScan(ctx context.Context, env *exec.Env, at uint64) (why string, err error) {
	serves := n.view.Serves(at)
	if r := n.s.r; !serves && !r.fixed && n.view.Serves(uint64(r.seen)) { // an idle router's snapshot may precede the index
		return "", shardproto.RestartAt(r.seen)
	}
	if serves {
		if err := n.selectOrdered(ctx, env); err != nil {
			return "", err
		}
	}
	if n.ordered.selection != nil && n.s.m.reads == nil { // a scan of few rows keeps a serializable read set small
		return "", nil
	}
	few, err := n.filterIsSelective(ctx)
	if !few || n.minMatches > n.k {
		n.demandOrder()
	}
	switch {
	case few:
		why = "the filter matches few rows"
	case !serves:
		why = "the index does not cover the snapshot"
	case n.ordered.selection == nil:
		why = n.listsReason()
	}
	return why, err
}

// listsReason returns the reason why a scan of the table is faster than a search of the lists, or "".
func (n *vectorSearch) listsReason() string {
	switch {
	case n.k != allRows && n.k > n.view.Rows()/4:
		return "the query asks for more than a quarter of the rows"
	case n.view.Unlisted() > max(mostUnlisted, n.view.Rows()/8):
		return "many rows are not assigned to a list yet"
	}
	return ""
}

// noteIndexUnused records, for EXPLAIN ANALYZE, why the index was not used.
func (n *vectorSearch) noteIndexUnused(why string) {
	if notes := n.s.t.searches; notes != nil && !n.x.IsUnindexed() {
		*notes = append(*notes, fmt.Sprintf("Index %s not used, exact scan of the matching rows: %s", n.x.Name, why))
	}
}

// evalParams evaluates the search's parameters: k, the query vector, the recall target and the distance
// bound. It sets n.x, and returns false if neither an index nor an order can serve them.
func (n *vectorSearch) evalParams(ctx context.Context, env *exec.Env) (bool, error) {
	if n.k = allRows; n.by.Index != nil {
		if n.x = n.t.Index(n.by.Index.OID); n.x == nil || !n.x.IsVector() {
			return false, nil
		}
	}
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
	if info := n.s.t.o.Info; n.x == nil {
		if n.x = n.unindexed(q); n.x == nil {
			return false, nil
		}
		n.recall = info.Recall(nil)
	} else if n.n.Nearest == nil {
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
		n.within = r + 1e-6*math.Abs(r) + 1e-12 // allow for rounding; the filter applies the exact bound
	} else if n.k == allRows {
		return false, nil
	}
	return n.x.Shape.Metric != distance.Cosine || distance.Norm(n.query) > 0, nil
}

// evalFinite evaluates a constant expression, which may be nil; ok is true only if the result is a finite
// number. It ignores errors, which evaluating the rows will report.
func evalFinite(ctx context.Context, e ir.Expr, env *exec.Env) (x float64, ok bool) {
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

// loadsLeast is the number of rows that a search may read one by one, however small the index is.
var loadsLeast = threshold.Of("shard.loadsLeast", 1000, 16, 256)

// search searches the index at snapshot at, and returns the rows found in key order, as a scan would. It
// returns nil if the index turns out to be inconsistent with the table.
func (n *vectorSearch) search(ctx context.Context, at uint64) (exec.Rows, error) {
	own, err := n.uncertainKeys()
	if err != nil {
		return nil, err
	}
	if err := n.prepared.narrow(ctx); err != nil {
		return nil, err
	}
	q := n.indexQuery(ctx, at, own)
	found, err := n.find(ctx, q, own)
	n.s.r.snap.Met(hlc.Timestamp(found.Newer))
	n.watch.noteRemembered(found.Stats)
	if n.ordered.selection == nil && (err == nil || errors.Is(err, vecindex.ErrMany)) {
		err = cmp.Or(n.sweepFilter(ctx, q), err)
	}
	if errors.Is(err, errInconsistentIndex) {
		n.reportInconsistency("")
		return nil, nil
	}
	var sieve *vecindex.Sieve
	if n.own != nil || n.prepared != nil {
		sieve = n.view.Sieve(q, found)
	}
	if err = cmp.Or(err, n.own.leaveOut(sieve, own)); err != nil {
		return nil, err
	}
	if err := n.dropDistant(found, own); err != nil {
		return nil, err
	}
	if n.prepared != nil {
		n.prepared.begin(sieve, own)
	}
	out, err := n.rowsOf(ctx, found, own)
	if errors.Is(err, errInconsistentIndex) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if notes := n.s.t.searches; notes != nil {
		*notes = append(*notes, n.describe(found))
	}
	if q.Refusals > 0 {
		n.s.t.reportRejected(shardproto.RefusedAt(found.Refused))
	}
	if report := found.Deferred.String(); report != "" {
		n.s.t.o.Info.ParameterStatus(shardproto.DeferredParameter, report)
	}
	n.countScans(len(out))
	return &searchRows{scan: n.scan, env: n.env, rows: out, own: n.own, prepared: n.prepared, held: n.held}, nil
}

// indexQuery returns the query for the index, at a snapshot. It skips the keys in own.
func (n *vectorSearch) indexQuery(ctx context.Context, at uint64, own map[string]bool) vecindex.Query {
	q := vecindex.Query{
		Vector: n.query, K: n.k, Within: n.within, At: at, Recall: n.recall, AcceptHit: n.accept, LoadHit: n.load, Prefetch: n.prefetch,
		VoidAlways: n.by.UndefinedFirst, VoidWithin: n.by.UndefinedPass, Most: max(loadsLeast, n.view.Rows()/8), Refusals: n.rejectionsWanted(),
		Check: func() error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return nil
		},
	}
	if q.Effort, q.Slack = n.view.Plan(n.recall, n.k); n.k == allRows {
		q.Effort, q.Most = vecindex.Exact, min(q.Most, mostWithin)
		q.Loads = q.Most
	} else if n.name != "" && n.ordered.selection == nil {
		q.Memo = n.memo()
	}
	if bound := n.s.m.Bound; bound > 0 && n.k != allRows && n.s.m.Cells[n.t.Rel.OID] != nil {
		q.Bound = bound * (1 + 1e-6) // rows at exactly the bound may win a tie by their keys
	}
	if n.k != allRows {
		q.Rivals = n.s.m.Rivals
	}
	if n.x.Shape.Order == vecindex.Taxicab { // it needs most rows of its lists
		q.Loads = q.Most
	}
	if n.n.Filter != nil { // otherwise only the final hits are read
		q.Accept = func(key string, _ []float32) (bool, error) { return n.accept(vecindex.Hit{Key: key}) }
	}
	q.Skip = func(key string) bool {
		return !n.units.has(unitOfKey(key)) || len(own) > 0 && own[key] || n.prepared.has(key) || n.own.has(key)
	}
	return q
}

// countScans adds one scan and the given number of rows to the statistics of the vector index, or else of the table.
// If the search used the order of a B-tree, it counts a scan of that B-tree.
func (n *vectorSearch) countScans(rows int) {
	counted := cmp.Or(n.x.OID, n.t.Rel.OID)
	if by := n.ordered.by; by != nil && n.ordered.selection != nil { // so that nobody drops it as unused
		if n.x.IsUnindexed() {
			counted = by.OID
		} else {
			n.s.e.scanCounter(by.OID).scans.Add(1)
		}
	}
	count := n.s.e.scanCounter(counted)
	count.scans.Add(1)
	count.rows.Add(int64(rows))
}

// rowsOf returns, in key order, the rows that the index found, and the rows of the keys in own (see uncertainKeys)
// that exist and pass the filter. It returns errInconsistentIndex if a row that the index found does not.
func (n *vectorSearch) rowsOf(ctx context.Context, found vecindex.Found, own map[string]bool) ([]types.Row, error) {
	hits := found.Hits
	for _, key := range found.Void {
		hits = append(hits, vecindex.Hit{Key: key})
	}
	for key := range own {
		hits = append(hits, vecindex.Hit{Key: key})
	}
	slices.SortFunc(hits, func(a, b vecindex.Hit) int { return cmp.Compare(a.Key, b.Key) })
	n.prefetchHits(hits)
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

// reportInconsistency logs that the index has a row that the store lacks, which should be impossible, and
// evicts the index so that it is reloaded. The search then falls back to a scan.
func (n *vectorSearch) reportInconsistency(key string) {
	n.s.e.logger.Error("vector index is inconsistent with its table", "index", n.x.Name, "key", []byte(key))
	n.s.e.vectors.Evict(n.x.StorageID())
}

// describe returns the line that EXPLAIN ANALYZE shows for a search.
func (n *vectorSearch) describe(found vecindex.Found) string {
	st, read := found.Stats, ""
	if n.ordered.selection != nil {
		if st.Read > 0 {
			read = fmt.Sprintf(" blocks read=%d", st.Read)
		}
		subject := "Vector Index"
		if n.x.IsUnindexed() {
			subject = "Column"
		}
		return fmt.Sprintf("%s %s: in the order of %s: codes=%d rows compared=%d rows read=%d%s",
			subject, n.x.Name, n.ordered.sorting().Name(n.t.Rel), st.Codes, st.Compared, n.fetched, read)
	}
	stopped := "the next list is too far away"
	if st.All {
		stopped = "no further list can contribute"
	}
	if st.Read > 0 {
		read = fmt.Sprintf(" lists read=%d", st.Read)
	}
	if deferred := len(found.Deferred.Candidates); deferred > 0 {
		read += fmt.Sprintf(" rows deferred=%d", deferred)
	}
	return fmt.Sprintf("Vector Index %s: lists=%d/%d codes=%d rows compared=%d rows read=%d%s, stopped: %s",
		n.x.Name, st.Lists, n.view.Lists(), st.Codes, st.Compared, n.fetched, read, stopped)
}

// mostUncertain bounds the transaction's own rows that a search holds because the index cannot answer for them. If
// there are more, the search streams them (see ownRows).
var mostUncertain = threshold.Of("shard.mostUncertain", 4000, 4, 128)

// uncertainKeys returns the keys of the rows for which only the store can answer: those written by prepared
// transactions that the snapshot may see, and the transaction's own. The search reads them all, unless
// dropDistant excludes some. Where they are many, it sets n.prepared or n.own instead of listing them.
func (n *vectorSearch) uncertainKeys() (map[string]bool, error) {
	own := map[string]bool{}
	for part := range n.preparedParts {
		gid, keys := part.GID, part.Keys
		if !keys.IsSpan() && !slices.ContainsFunc(keys.Listed, func(key string) bool { return n.units.has(unitOfKey(key)) }) {
			continue // its coordinator shard need not be available
		}
		if !keys.IsSpan() && len(n.unasked)+keys.Count <= unaskedMax {
			for _, key := range keys.Listed {
				n.unasked, own[key] = append(n.unasked, preparedKey{gid, key}), true
			}
		} else if hidden, err := n.s.r.snap.Hides(gid, append(part.prefix, keys.First...)); err != nil {
			return nil, err
		} else if !hidden {
			n.prepared = cmp.Or(n.prepared, &preparedRows{n: n})
			n.prepared.parts = append(n.prepared.parts, keys)
		}
	}
	if n.s.t.tx.Writes() == 0 {
		return own, nil
	}
	prefix, many := tablecodec.TablePrefix(n.t.Rel.StorageID()), n.s.t.tx.Spilled()
	var written []string
	for key := range n.s.t.tx.Written(prefix, tablecodec.PrefixEnd(prefix)) {
		if many = many || len(written) == mostUncertain; many {
			break
		}
		written = append(written, key[len(prefix):])
	}
	if many {
		n.own, written = &ownRows{n: n, key: prefix}, nil
	}
	for _, key := range written {
		own[key] = true
	}
	return own, nil
}

// accept reports whether a candidate row exists in the statement's units and passes its filter, and keeps it
// in n.accepted if so. If the hit has a vector, the index guarantees that the row is visible at the snapshot.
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

// decode decodes a hit's row into the row decoder; ok is false if the row does not exist. Columns that the
// index supplies are not read from the store.
func (n *vectorSearch) decode(h vecindex.Hit) (ok bool, err error) {
	vector := h.Vector
	n.decoder.written = hlc.Timestamp(h.Created)
	if n.decoder.need = n.need; vector != nil {
		n.decoder.need = n.needOthers
	}
	if n.covered && vector != nil && h.Created != 0 {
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

// chargeMemory charges the memory of accepted rows to the statement. If that fails and they are large, it
// returns vecindex.ErrMany, because a scan streams its rows and needs less. If even a few rows do not fit, a
// scan would not help, and it returns the error.
func (n *vectorSearch) chargeMemory(bytes int64) error {
	n.held += bytes
	err := n.env.Grow(bytes)
	if err != nil && n.held > int64(batchBytes) {
		return vecindex.ErrMany
	}
	return err
}

// unitOfKey returns the unit of a row key that lacks the table's prefix.
func unitOfKey(key string) uint32 {
	return uint32(key[0])<<24 | uint32(key[1])<<16 | uint32(key[2])<<8 | uint32(key[3])
}

// load reads from the store the vector of a row that the index does not have in memory.
func (n *vectorSearch) load(h vecindex.Hit) ([]float32, error) {
	found, ok, err := n.fetch(h)
	unsure := h.Created == 0 || h.Presumed() // an order has named the row, which need not exist
	if !ok && unsure {
		return nil, err
	}
	if err != nil || !ok {
		return nil, cmp.Or(err, errInconsistentIndex)
	}
	n.loaded.add(h.Key, found)
	if n.vector == nil {
		n.vector = make([]float32, n.x.Shape.Dims)
	}
	vector, _, err := n.t.StoredVector(n.x, n.vector, found.Value)
	if unsure && len(vector) != n.x.Shape.Dims { // the order reports this version as one to be read
		return nil, err
	}
	return vector, err
}

// searchRows returns the result of an index search in batches. It implements exec.Rows.
type searchRows struct {
	*scan
	env      *exec.Env
	rows     []types.Row   // not yet returned
	own      *ownRows      // the transaction's own rows, returned after rows; may be nil
	prepared *preparedRows // likewise, those of prepared transactions
	held     int64         // bytes charged to the statement's memory
}

func (r *searchRows) Next(ctx context.Context) (_ []types.Row, err error) {
	if len(r.rows) == 0 && r.prepared != nil {
		if r.rows, err = r.prepared.next(ctx); err != nil {
			return nil, err
		}
	}
	if len(r.rows) == 0 && r.own != nil {
		if r.rows, err = r.own.next(ctx); err != nil {
			return nil, err
		}
	}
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

// Close releases the rows' memory and closes the scan.
func (r *searchRows) Close() error {
	err := r.env.Grow(-r.held)
	r.rows, r.held = nil, 0
	return cmp.Or(r.prepared.close(), r.own.close(), r.scan.Close(), err)
}

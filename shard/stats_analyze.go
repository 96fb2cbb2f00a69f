package shard

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/samplesize"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// A sample is stratified. Each large unit is a stratum of its own: the sample reads its start, estimates the
// size of the rest from the store, and reads short pieces spread over that rest. The other units are alike,
// so it reads whole ones in random order until it has seen enough rows, and extrapolates by their number.
const (
	sampleSeen   = 10 // rows read for each row kept
	sampleUnits  = 16 // units read before a sample may stop early
	samplePieces = 100
	sampleBlocks = 12 // of the store, that the start of a large unit must span
)

// sampleUnitRows bounds the rows that a sample reads from a large unit before it considers extrapolating.
var sampleUnitRows = threshold.Of("shard.sampleUnitRows", sampleSeen*sampleRows, 768, 1<<10)

// sample returns up to want random rows of a table from this shard's units, including the transaction's own
// writes.
func (t *Tx) sample(ctx context.Context, rel *catalog.Relation, want int) (*catalog.Sample, error) {
	e := t.e
	tb, err := e.table(ctx, t.Catalog(), rel)
	if err != nil {
		return nil, err
	}
	units := []uint32{0}
	if tb.Placer.Spread() {
		space := uint32(0)
		if tb.Placer.Own() {
			space = rel.Space()
		}
		e.mu.Lock()
		units = slices.Clone(visibleUnits(tb, e.mu.units.of(space), nil, false).list)
		e.mu.Unlock()
	}
	rand.Shuffle(len(units), func(i, j int) { units[i], units[j] = units[j], units[i] })
	for from := (&restartState{}); ; {
		out, err := t.sampleUnits(ctx, tb, units, want, from)
		if types.CodeOf(err) != shardproto.Restart { // a restart means that a multi-shard commit completed as the read began
			return out, err
		}
	}
}

// sampleUnits samples the given units in order, at one snapshot. from carries the snapshot's lower bound
// across restarts.
func (t *Tx) sampleUnits(ctx context.Context, tb *table, units []uint32, want int, from *restartState) (*catalog.Sample, error) {
	e := t.e
	r, err := e.openPrimarySnapshot(ctx, 0, from, false)
	if err != nil {
		return nil, err
	}
	defer r.close()
	view := (&source{e: e, t: t, r: r}).view()
	if units, err = occupiedUnits(view, tb, units); err != nil {
		return nil, err
	}
	strata, err := stratify(e.store(), tb, units, want)
	if err != nil {
		return nil, err
	}
	samples, flush := make([]*catalog.Sample, len(strata)), sync.OnceValue(e.store().Flush)
	for i, x := range strata {
		s := &sampling{t: tb, view: view, flush: flush, want: x.want, most: min(sampleSeen*x.want, sampleUnitRows), out: &catalog.Sample{}}
		err := s.sampleStratum(ctx, e.store(), x)
		if chargeSample(t, s.bytesRead); err != nil {
			return nil, err
		}
		samples[i] = s.out
	}
	err = r.checkRestart()
	from.floor = r.decidedAbove()
	return mergeStrata(samples, want), err
}

// sampling is the state of a row sample in progress.
type sampling struct {
	t           *table
	view        txn.View
	flush       func() error // gives unflushed rows a size in the store
	want        int          // rows to keep
	most        int          // rows to read sequentially from a large unit
	out         *catalog.Sample
	seen        int
	bytesRead   int64
	rows, bytes float64   // estimated totals of the table
	zeros       []float32 // stands in for omitted vectors
}

// sampleStratum samples the units of a stratum into s.out. It stops early, and extrapolates the totals, once it has
// read sampleUnits units and enough rows. Each unit counts towards those rows only up to an equal share, so that
// one unexpectedly large unit cannot end the sample and be taken for typical.
func (s *sampling) sampleStratum(ctx context.Context, store *storage.Store, x stratum) error {
	enough, counted := sampleSeen*s.want, 0
	for i, u := range x.units {
		prefix, before := tablecodec.UnitPrefix(s.t.Rel.StorageID(), u), s.seen
		if err := s.sampleUnit(ctx, store, prefix, tablecodec.PrefixEnd(prefix), len(x.units) == 1); err != nil {
			return err
		}
		if counted += min(s.seen-before, enough/sampleUnits+1); i+1 >= sampleUnits && counted >= enough {
			share := float64(i+1) / float64(len(x.units))
			s.rows, s.bytes = s.rows/share, s.bytes/share
			break
		}
	}
	s.out.Total, s.out.Bytes = s.rows, int64(s.bytes)
	return nil
}

// sampleUnit adds the rows of one unit, the keys from lo to hi, to the sample. If cut is set and the unit has
// more than s.most rows, it reads only pieces of the rest and extrapolates the totals.
func (s *sampling) sampleUnit(ctx context.Context, store *storage.Store, lo, hi []byte, cut bool) error {
	most := math.MaxInt
	if cut {
		most = s.most
	}
	var rows, bytes int
	var last []byte
	var read, grain uint64
	for from := lo; read <= sampleBlocks*grain; from = append(last, 0) {
		n, size, key, err := s.read(ctx, from, hi, most)
		rows, bytes, last = rows+n, bytes+size, key
		if s.rows, s.bytes = s.rows+float64(n), s.bytes+float64(size); err != nil || n < most {
			return err
		}
		if err := s.flush(); err != nil {
			return err
		}
		if read, grain, err = spanSize(store, lo, last); err != nil {
			return err
		}
	}
	end := s.view.Scan(last, hi, true)
	defer end.Close()
	if !end.Next() {
		return end.Err()
	}
	all, _, err := spanSize(store, lo, end.Row().Key) // stop at the last visible row: a branch's parent may have grown beyond it
	if err != nil {
		return err
	}
	if all <= 2*read { // the rest is short, or is the transaction's own and has no size
		return s.sampleUnit(ctx, store, append(last, 0), hi, false)
	}
	more := float64(all)/float64(read) - 1 // the size of the rest, as a multiple of what was read
	s.rows, s.bytes = s.rows+more*float64(rows), s.bytes+more*float64(bytes)
	// The rest gets its share of the sample: each piece replaces some of the rows kept so far.
	places := int(float64(len(s.out.Rows)) * more / (1 + more))
	return s.samplePieces(ctx, store, append(last, 0), slices.Clone(end.Row().Key), rand.Perm(len(s.out.Rows))[:places])
}

// spanSize estimates the bytes in files from lo to the row at last. The store counts whole blocks, so the result
// may be off by grain, the size of those around one key.
func spanSize(store *storage.Store, lo, last []byte) (size, grain uint64, err error) {
	end := append(slices.Clone(last), 0)
	if grain, err = readableSize(store, last, end); err != nil {
		return 0, 0, err
	}
	size, err = readableSize(store, lo, end)
	return size - min(size, grain/2), grain, err
}

// samplePieces fills the positions of the sample that places lists with rows whose keys are from lo up to and
// including last. It halves the key range recursively, and divides places in proportion to the halves' sizes on
// disk, until a part is small enough to fill from consecutive rows. Dividing by keys alone would mislead, because a
// large tenant's rows fill a tiny part of the key space.
func (s *sampling) samplePieces(ctx context.Context, store *storage.Store, lo, last []byte, places []int) error {
	end := append(slices.Clone(last), 0)
	first, err := s.edgeKey(lo, end, false)
	if err != nil || first == nil || len(places) == 0 {
		return err
	}
	middle := interpolateKey(first, last, 0.5)
	if len(places) <= s.want/samplePieces+1 || bytes.Compare(middle, first) <= 0 || bytes.Compare(middle, last) > 0 {
		_, err := s.samplePiece(ctx, first, end, places)
		return err
	}
	before, err := s.edgeKey(first, middle, true)
	if err != nil {
		return err
	}
	low, lowErr := readableSize(store, first, before)
	high, highErr := readableSize(store, middle, last)
	if err := cmp.Or(lowErr, highErr); err != nil {
		return err
	}
	n := int(float64(len(places)) * float64(low+1) / float64(low+high+2))
	if err := s.samplePieces(ctx, store, first, before, places[:n]); err != nil {
		return err
	}
	return s.samplePieces(ctx, store, middle, last, places[n:])
}

// edgeKey returns the first or last key of the rows from lo to before hi, or nil if there is none.
func (s *sampling) edgeKey(lo, hi []byte, last bool) (key []byte, err error) {
	it := s.view.Summaries(storage.AnyLayout).Scan(lo, hi, last)
	if it.Next() {
		key = slices.Clone(it.Row().Key)
	}
	return key, cmp.Or(it.Err(), it.Close())
}

// readableSize estimates the bytes in files that a scan within one table reads, with those that a branch
// inherits.
func readableSize(store *storage.Store, lo, hi []byte) (uint64, error) {
	own, err := store.Size(lo, hi)
	o, inherits := store.OverlayOf(lo)
	if err != nil || !inherits {
		return own, err
	}
	base, end := o.Base[:], tablecodec.PrefixEnd(o.Base[:])
	if rest, within := bytes.CutPrefix(hi, lo[:len(base)]); within {
		end = slices.Concat(base, rest)
	}
	inherited, err := store.Size(slices.Concat(base, lo[len(base):]), end)
	return own + inherited, err
}

// interpolateKey interpolates the key that is the given fraction of the way from a to b, using the eight
// bytes after their common prefix.
func interpolateKey(a, b []byte, share float64) []byte {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	number := func(k []byte) float64 {
		var x [8]byte
		copy(x[:], k[n:])
		return float64(binary.BigEndian.Uint64(x[:]))
	}
	x, y := number(a), number(b)
	return binary.BigEndian.AppendUint64(slices.Clone(a[:n]), uint64(x+(y-x)*share))
}

// samplePiece reads consecutive rows starting at lo, and stores them at the given positions of the sample.
func (s *sampling) samplePiece(ctx context.Context, lo, hi []byte, places []int) (n int, err error) {
	it := s.scan(lo, hi)
	defer func() { err = cmp.Or(err, it.Close()) }()
	for ; n < len(places) && it.Next(); n++ {
		s.bytesRead += int64(len(it.Row().Value))
		if err := s.keep(it, places[n]); err != nil {
			return n, err
		}
	}
	return n, ctx.Err()
}

// scan returns the rows of a key range for keep. Statistics have only the length of a vector, so summaries suffice.
func (s *sampling) scan(lo, hi []byte) *txn.Iterator {
	return s.view.Summaries(cmp.Or(s.t.SummariesWith(nil), storage.AnyLayout)).Scan(lo, hi, false)
}

// keep stores the current row of a scan at a position of the sample.
func (s *sampling) keep(it *txn.Iterator, at int) (err error) {
	v := it.Row()
	if !s.t.HasSummaries() { // it may have had a vector column
		if v, err = it.Whole(); err != nil {
			return err
		}
	}
	row, err := s.t.Decode(v.Value, nil)
	if err != nil {
		return err
	}
	s.zeros = s.t.FillOmitted(row, it.WholeLen()-len(v.Value), s.zeros)
	s.out.Add(s.t.Rel, row, at)
	return nil
}

// read feeds up to most consecutive rows of a key range into the reservoir sample. If it stops at that limit,
// last is the key of the last row read.
func (s *sampling) read(ctx context.Context, lo, hi []byte, most int) (rows, bytes int, last []byte, err error) {
	it := s.scan(lo, hi)
	defer func() { err = cmp.Or(err, it.Close()) }()
	for rows < most && it.Next() {
		v := it.Row()
		s.seen++
		rows++
		bytes += len(v.Key) + it.WholeLen()
		s.bytesRead += int64(len(v.Key) + len(v.Value))
		if s.seen%1024 == 0 && ctx.Err() != nil {
			return rows, bytes, nil, context.Cause(ctx)
		}
		if rows == most {
			last = slices.Clone(v.Key)
		}
		at := len(s.out.Rows)
		if at == s.want { // each row seen so far is kept with the same chance
			if at = rand.IntN(s.seen); at >= s.want {
				continue
			}
		}
		if err := s.keep(it, at); err != nil {
			return rows, bytes, nil, err
		}
	}
	return rows, bytes, last, it.Err()
}

// sampleRows is the number of rows that ANALYZE samples: as in PostgreSQL, 300 for each of 100 histogram
// buckets.
const sampleRows = 30_000

// analyzeFunctions returns the SQL functions with which a router's ANALYZE samples tables and stores
// statistics.
func (e *Engine) analyzeFunctions() []*builtin.Func {
	return []*builtin.Func{
		function("sample_table", types.ByteaOID, []types.OID{types.OIDOID, types.Int4OID}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			t := c.tx()
			if t == nil {
				return types.Null, types.Errorf("25P01", "helios.sample_table needs a transaction")
			}
			rel, ok := t.Catalog().ByOID(types.OID(a[0].AsInt()))
			if !ok || !stored(rel) {
				return types.Null, types.Errorf("42P01", "table with OID %d does not exist", a[0].AsInt())
			}
			want := int(a[1].AsInt())
			reserved, err := samplesize.Reserve(ctx, t.Catalog(), rel, want)
			if err != nil {
				return types.Null, err
			}
			defer reserved.Release()
			s, err := t.sample(ctx, rel, reserved.Rows(want))
			if err != nil {
				return types.Null, sqlError(err)
			}
			return types.Bytes(s.Encode(rel)), e.pipeline.Serving()
		}),
		function("set_statistics", types.VoidOID, []types.OID{types.ByteaOID}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			t := c.tx()
			if t == nil {
				return types.Null, types.Errorf("25P01", "helios.set_statistics needs a transaction")
			}
			s := &catalog.Statistics{}
			decoder := json.NewDecoder(bytes.NewReader(a[0].AsBytes()))
			decoder.DisallowUnknownFields() // reject fields that the stored row would lose
			if err := decoder.Decode(s); err != nil {
				return types.Null, types.Errorf("22023", "statistics cannot be read: %w", err)
			}
			return types.Text(""), t.putStatistics(ctx, s)
		}),
	}
}

// putStatistics writes the statistics of a table.
func (t *Tx) putStatistics(ctx context.Context, s *catalog.Statistics) error {
	edit := catalog.NewEdit(t.Catalog())
	edit.PutStatistics(s)
	rows, err := edit.Rows()
	if err != nil {
		return err
	}
	for _, r := range rows {
		key := append([]byte{tablecodec.CatalogTag}, r.Key...)
		if err := t.tx.Lock(ctx, key, txn.Update, txn.Block, 0); err != nil {
			return err
		}
		if err := t.tx.Put(key, r.Value); err != nil {
			return err
		}
	}
	return nil
}

// analyze runs ANALYZE on a shard that is the whole cluster.
func (t *Tx) analyze(ctx context.Context, x *sql.Analyze, path []string) error {
	cat := t.Catalog()
	list, err := ddl.Analyzed(cat, x, t.o.Info.User(), path, t.o.Info.Notice)
	if err != nil {
		return err
	}
	for _, rel := range list {
		reserved, err := samplesize.Reserve(ctx, cat, rel, sampleRows)
		if err != nil {
			return err
		}
		samples, err := cat.SampleLeaves(rel, sampleRows, func(leaf *catalog.Relation, want int) ([]*catalog.Sample, error) {
			s, err := t.sample(ctx, leaf, reserved.Rows(want))
			return []*catalog.Sample{s}, err
		})
		if err != nil {
			reserved.Release()
			return sqlError(err)
		}
		statistics := ddl.StatisticsOf(cat, x, rel, samples, isAutoAnalyze(t.o.Info))
		reserved.Release()
		if err := t.putStatistics(ctx, statistics); err != nil {
			return err
		}
	}
	return nil
}

// isAutoAnalyze reports whether the session is that of automatic ANALYZE.
func isAutoAnalyze(info *session.Info) (auto bool) {
	name, _ := info.Setting("application_name")
	return strings.EqualFold(name, session.AutoAnalyzeName)
}

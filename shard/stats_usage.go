package shard

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A shard samples accesses to measure the load on its units and shard keys. An access is a lookup, scan
// or search that fixes the shard key, an inserted or updated row, a scan of a single table, or a cell that a statement names.
const (
	accessSampling = 16 // one access in this many is recorded
	accessWindow   = time.Minute
	accessKeyBytes = 128 // the length at which the text of a key is truncated
)

var accessesKept = threshold.Of("shard.accessesKept", 1<<14, 64, 1<<10) // samples in the ring

// sampled randomly decides whether to record an access. It is the only cost for accesses that are not
// recorded.
func sampled() bool { return rand.Uint32()%accessSampling == 0 }

// accessed identifies the target of an access: a unit, a table and a shard key. key is empty if the table has
// no visible shard key.
type accessed struct {
	unit  placement.Unit
	table types.OID
	key   string
}

// accessLog holds the newest samples. The zero value is empty.
type accessLog struct{ ring sampleRing[accessed] }

// addRow records an access to the shard key of a row.
func (l *accessLog) addRow(t *table, u placement.Unit, row types.Row) {
	var buf [4]types.Value
	key := buf[:0]
	for _, n := range t.Rel.Placement.KeyColumns {
		if t.Rel.Columns[n-1].Hidden {
			key = nil
			break
		}
		key = append(key, row[n-1])
	}
	l.add(t, u, key)
}

// addScan records an access to the shard key that a scan's filter fixes, if any. A scan of the primary key records its own.
func (l *accessLog) addScan(ctx context.Context, env *exec.Env, t *table, n *ir.Scan) {
	columns := t.Rel.Placement.KeyColumns
	byPrimaryKey := n.Access != nil && n.Access.Index.OID == t.Rel.PrimaryKey.OID
	if byPrimaryKey || n.Filter == nil || len(columns) == 0 || t.Rel.Placement.Strategy == catalog.Single || !t.Placer.Spread() {
		return
	}
	equal, key := ir.KeyTermsOf(n, nil).Equal, make([]types.Value, len(columns))
	for i, num := range columns {
		values := equal[num].Values
		if len(values) != 1 || ir.AnyExpr(values[0], hasCost) {
			return
		}
		var err error
		if key[i], err = exec.EvalConst(ctx, values[0], env); err != nil || key[i].IsNull() { // the scan meets the error too
			return
		}
	}
	if u, ok := t.Placer.Key(key); ok {
		l.add(t, u, key)
	}
}

// hasCost reports whether it would be dear, or have effects, to evaluate an expression once more.
func hasCost(e ir.Expr) bool {
	_, subquery := e.(*ir.SubPlan)
	return subquery || ir.CallsRoutine(e) || ir.IsVolatile(e)
}

// add records an access. key holds the values of the table's shard key, or is nil.
func (l *accessLog) add(t *table, u placement.Unit, key []types.Value) {
	var buf [64]byte
	text := buf[:0]
	for i, v := range key {
		text = appendKeyText(text, i, t.Rel.Columns[t.Rel.Placement.KeyColumns[i]-1].Type, v)
	}
	l.ring.add(accessed{u, t.Rel.OID, keyText(text)}, time.Now())
}

// appendKeyText appends the value of a shard key's column number i, counted from 0.
func appendKeyText(text []byte, i int, typ types.Type, v types.Value) []byte {
	if i > 0 {
		text = append(text, ", "...)
	}
	if v.IsNull() {
		return text
	}
	return types.AppendText(text, typ, v, nil)
}

// keyText returns the text of a shard key as samples keep it.
func keyText(text []byte) string {
	if len(text) <= accessKeyBytes {
		return string(text)
	}
	return strings.ToValidUTF8(string(text[:accessKeyBytes]), "")
}

// perMinute estimates the accesses of the last minute.
func (l *accessLog) perMinute(now time.Time) map[accessed]int64 {
	samples, perMinute := l.ring.recent(now)
	counts := map[accessed]int64{}
	for _, a := range samples {
		counts[a] += accessSampling
	}
	for a, n := range counts {
		counts[a] = int64(float64(n) * perMinute)
	}
	return counts
}

// sizeSampleBytes is how many bytes of one table's rows in one unit are read to estimate their size.
var sizeSampleBytes = threshold.Of[int64]("shard.sizeSampleBytes", 512<<10, 4<<10, 64<<10)

// unitSizes measures the live rows of each unit that the shard owns, a line each: space, number and
// bytes before compression. Unlike UnitBytes it counts rows that are not flushed, and is exact for
// small units.
func unitSizes(ctx context.Context, s *Shard) (string, error) {
	s.mu.Lock()
	var owned []placement.Unit
	for u, x := range s.mu.units.state {
		if x.State != record.UnitGone {
			owned = append(owned, u)
		}
	}
	s.mu.Unlock()
	ranges, err := occupiedRanges(s.store(), s.spaces.of(s.Catalog()), owned)
	if err != nil {
		return "", err
	}
	flush := sync.OnceValue(s.store().Flush)
	var b strings.Builder
	for _, u := range owned {
		var sum int64
		for _, r := range ranges[u] {
			n, err := rangeSize(ctx, s.store(), r[0], r[1], flush)
			if err != nil {
				return "", err
			}
			sum += n
		}
		fmt.Fprintln(&b, u.Space, u.N, sum)
	}
	return b.String(), ctx.Err()
}

// rangeSize reads the first rows of a key range, and extrapolates by their share of its size on disk.
func rangeSize(ctx context.Context, store *storage.Store, lo, hi []byte, flush func() error) (int64, error) {
	sn := store.Snapshot(store.Visible(), skipIntents)
	defer sn.Close()
	it := sn.Scan(lo, hi, false)
	it.Heed(ctx)
	it.Summaries(storage.AnyLayout)
	var read int64
	var last []byte
	for last == nil && it.Next() {
		v := it.Version()
		if read += int64(len(v.Key) + it.WholeLen()); read >= sizeSampleBytes {
			last = append(slices.Clone(v.Key), 0)
		}
	}
	if err := it.Close(); err != nil || last == nil {
		return read, err
	}
	if err := flush(); err != nil {
		return 0, err
	}
	part, err := store.Size(lo, last)
	if err != nil || part == 0 {
		return read, err
	}
	whole, err := store.Size(lo, hi)
	return max(read, int64(float64(read)*float64(whole)/float64(part))), err
}

// usageFunctions returns the SQL functions that report unit sizes and load to the reshard driver.
func usageFunctions(e *Engine) []*builtin.Func {
	return []*builtin.Func{
		primaryQuery("unit_sizes", types.TextOID, nil, func(ctx context.Context, _ *conn, _ []types.Value) (types.Value, error) {
			text, err := unitSizes(ctx, e.Shard)
			if err != nil {
				return types.Null, sqlError(err)
			}
			return types.Text(text), nil
		}),
		primaryQuery("free_bytes", types.Int8OID, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
			return types.Int(e.space.spare()), nil
		}),
		// A line for each key: space, unit, accesses per minute, table, and the key as a Go string literal.
		primaryQuery("accesses", types.TextOID, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
			var b strings.Builder
			for a, n := range e.counters.accesses.perMinute(time.Now()) {
				fmt.Fprintf(&b, "%d %d %d %d %q\n", a.unit.Space, a.unit.N, n, a.table, a.key)
			}
			return types.Text(b.String()), nil
		}),
	}
}

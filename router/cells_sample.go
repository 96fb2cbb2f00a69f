package router

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

const (
	sampleMin     = 10000
	samplePerCell = 256
	sampleBytes   = 512 << 20 // of vectors; training holds them more than once
)

// trainRows returns how many vectors of dims dimensions to sample for training the given number of cells. The
// available memory limits the result.
func trainRows(cells, dims int) int {
	return min(max(sampleMin, samplePerCell*cells), int(min(sampleBytes, memlimit.Divide(1).Statements/2))/(4*max(dims, 1)))
}

// sampledName returns the SQL name of the table from which the trainer reads vectors: t.source if it is set,
// and otherwise t.rel.
func (t *trainer) sampledName() string { return sqlOf(cmp.Or(t.source, t.rel)).name }

// holders returns the shards to read so as to see each row of the sampled table once: one shard for a reference
// table, and otherwise all serving shards.
func (t *trainer) holders(m *cluster.Map) []cluster.ShardID {
	if t.source != nil && t.source.Placement.Strategy == catalog.Reference {
		return serving(m)[:1]
	}
	return serving(m)
}

// count counts the table's vectors on all shards. The parameter named and is an extra SQL condition that begins
// with " AND ", or "".
func (t *trainer) count(ctx context.Context, m *cluster.Map, and string) (rows int64, err error) {
	query := "SELECT count(*)" + t.withVector() + and
	for _, id := range t.holders(m) {
		text, err := t.r.queryValue(ctx, endpoint{shard: id, database: t.rel.Database}, query)
		for classify(err) == newerVersion && sleep(ctx, 10*time.Millisecond) == nil { // a commit is in progress there
			text, err = t.r.queryValue(ctx, endpoint{shard: id, database: t.rel.Database}, query)
		}
		if err != nil {
			return 0, err
		}
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return 0, types.Errorf("XX000", "shard %d returned the invalid count %q", id, text)
		}
		rows += n
	}
	return rows, nil
}

// sample returns a random sample of the table's vectors from all shards, sized for training, and the number of
// vectors in the table. It sets t.sampled and t.rows, and fails with 55000 if the table has no vectors.
func (t *trainer) sample(ctx context.Context) (sample [][]float32, rows int64, err error) {
	m, err := t.r.clusterMap()
	if err != nil {
		return nil, 0, err
	}
	at, _, err := t.r.snapshot(ctx)
	if err != nil {
		return nil, 0, err
	}
	if rows, err = t.count(ctx, m, ""); err != nil {
		return nil, 0, err
	}
	if rows == 0 {
		return nil, 0, types.Errorf("55000", "table %q has no vectors to train on", t.rel.Name)
	}
	t.sampled, t.rows = at, rows
	want := trainRows(t.cellCount(m, rows), t.dims())
	if t.memory != nil {
		t.memory.Most = 4 * min(int64(want), rows) * int64(t.dims())
		if err := t.memory.Grow(ctx, t.memory.Most); err != nil {
			return nil, 0, err
		}
	}
	sample, err = t.sampleShare(ctx, m, "", float64(want)/float64(rows))
	return sample, rows, err
}

// withVector returns the FROM and WHERE clauses for the rows whose vectors belong in trained cells.
func (t *trainer) withVector() string {
	return " FROM " + t.sampledName() + " AS t WHERE " + t.fits()
}

// sampleShare reads a random sample of the table's vectors from all shards, taking each with probability share.
// The parameter named and is an extra SQL condition, as for trainer.count.
func (t *trainer) sampleShare(ctx context.Context, m *cluster.Map, and string, share float64) (sample [][]float32, err error) {
	st := remote.Statement{SQL: "SELECT " + t.vector() + t.withVector() + and, Result: remote.Binary}
	if share < 1 {
		st.SQL += " AND random() < $1::float8"
		st.Params = []remote.Param{textParam(strconv.FormatFloat(share, 'f', -1, 64))}
	}
	st.Once = true // the name may denote a table with another vector type next time
	for _, id := range t.holders(m) {
		part, err := t.vectors(ctx, id, st)
		for classify(err) == newerVersion && sleep(ctx, 10*time.Millisecond) == nil { // a commit is in progress there
			part, err = t.vectors(ctx, id, st)
		}
		if err != nil {
			return nil, err
		}
		sample = append(sample, part...)
	}
	return sample, nil
}

func (t *trainer) vectors(ctx context.Context, id cluster.ShardID, st remote.Statement) (out [][]float32, err error) {
	err = t.r.shardsIn(t.rel.Database).Do(ctx, id, remote.Primary, func(c *remote.Conn) error {
		rows, err := queryOn(ctx, c, st)
		if err != nil {
			return err
		}
		out = nil
		for _, raw := range rows {
			v, err := types.ParseBinary(t.rel.Columns[t.rel.Placement.VectorColumn-1].Type, raw[0])
			if err != nil {
				return err
			}
			out = append(out, v.AsVector())
		}
		return nil
	})
	return out, err
}

// calibratedAfterMove returns the write time up to which rows count as calibrated once a training has moved
// them. If the table has as many vectors as when it was sampled, that is the current time. Otherwise it is the
// time of the sample, so that later rows are uncalibrated until the maintenance worker has validated their
// recall. If another trainer took the sample, the time in the catalog stays.
func (t *trainer) calibratedAfterMove(ctx context.Context) hlc.Timestamp {
	if t.sampled == 0 { // another trainer began this training
		return hlc.Timestamp(t.rel.Placement.Learned)
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return t.sampled
	}
	now, _, err := t.r.snapshot(ctx)
	if err != nil {
		return t.sampled
	}
	if rows, err := t.count(ctx, m, ""); err != nil || rows != t.rows {
		return t.sampled
	}
	return now
}

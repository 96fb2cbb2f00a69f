package router

import (
	"context"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/memlimit"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

const (
	sampleMin     = 10000
	samplePerCell = 256
	sampleBytes   = 512 << 20 // of vectors; training holds them more than once
)

// trainRows is how many vectors training for so many cells looks at.
func trainRows(cells, dims int) int {
	return min(max(sampleMin, samplePerCell*cells), int(min(sampleBytes, memlimit.Divide(1).Statements/2))/(4*max(dims, 1)))
}

// count counts the table's vectors on all shards; and is more of the condition, if any.
func (t *trainer) count(ctx context.Context, m *cluster.Map, and string) (rows int64, err error) {
	query := "SELECT count(*)" + t.withVector() + and
	for _, id := range serving(m) {
		text, err := t.r.ask(ctx, endpoint{shard: id, database: t.rel.Database}, query)
		for judge(err) == newer && sleep(ctx, 10*time.Millisecond) == nil { // a commit is on its way there
			text, err = t.r.ask(ctx, endpoint{shard: id, database: t.rel.Database}, query)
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

// sample reads a random part of the vectors from all shards, and counts them all.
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
	sample, err = t.some(ctx, m, "", float64(want)/float64(rows))
	return sample, rows, err
}

// withVector is FROM and WHERE for the rows that have a vector.
func (t *trainer) withVector() string {
	return " FROM " + sqlOf(t.rel).name + " AS t WHERE " + t.fits()
}

// some reads a random share of the vectors that count would count.
func (t *trainer) some(ctx context.Context, m *cluster.Map, and string, share float64) (sample [][]float32, err error) {
	st := remote.Statement{SQL: "SELECT " + t.vector() + t.withVector() + and, Result: remote.Binary}
	if share < 1 {
		st.SQL += " AND random() < $1::float8"
		st.Params = []remote.Param{textParam(strconv.FormatFloat(share, 'f', -1, 64))}
	}
	st.Once = true // under that name there may be other vectors next time
	for _, id := range serving(m) {
		part, err := t.vectors(ctx, id, st)
		for judge(err) == newer && sleep(ctx, 10*time.Millisecond) == nil { // a commit is on its way there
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
		rows, err := askOn(ctx, c, st)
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

// learnedUpTo is the time up to which rows count as learned from once they have moved, which writes them
// anew. That is now if the table is known to have as many as when the sample was taken; else those that
// have moved are young with those that have come, until the keeper has tried them.
func (t *trainer) learnedUpTo(ctx context.Context) hlc.Timestamp {
	if t.sampled == 0 { // another has begun this training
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

package shard

import (
	"cmp"
	"context"
	"io"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/search"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

// nearest answers a scan for the nearest rows, or for those within a distance, through a vector index or an order. It
// returns nil if neither applies, or if all rows must be compared anyway; the caller then scans the table.
func (c *scan) nearest(ctx context.Context, env *exec.Env) (exec.Rows, error) {
	if c.n.Nearest == nil && c.n.Reach == nil {
		return nil, nil
	}
	s := c.s
	request := &search.Request{
		Scan: c.n, Table: c.t.Table, Env: env, Filter: c.filter, Source: searchSource{c}, Session: s.t.o.Info,
		Router: &s.m.Context, Vectors: s.e.vectors, Store: s.e.store(), Notes: s.t.searches, Logger: s.e.logger,
	}
	if !s.r.fixed {
		request.RestartAt = s.r.seen
	}
	res, err := search.Run(ctx, request)
	if c.watch = res.Watch; c.watch != nil {
		c.filter = c.watch.Test
	}
	if res.Rows == nil {
		return nil, sqlError(err)
	}
	if res.Refused != "" {
		s.t.reportRejected(res.Refused)
	}
	if res.Deferred != "" {
		s.t.o.Info.ParameterStatus(shardproto.DeferredParameter, res.Deferred)
	}
	if res.Tree != 0 {
		s.e.scanCounter(res.Tree).scans.Add(1)
	}
	count := s.e.scanCounter(res.Index)
	count.scans.Add(1)
	count.rows.Add(int64(res.Count))
	return searchRows{c, res.Rows}, nil
}

// searchRows are the rows of a search, as those of its scan.
type searchRows struct {
	c    *scan
	rows *search.Rows
}

func (r searchRows) Next(ctx context.Context) ([]types.Row, error) {
	batch, err := r.rows.Next(ctx)
	if err != nil && err != io.EOF {
		return nil, sqlError(err)
	}
	if void := (searchSource{r.c}).Check(); void != nil {
		return nil, void
	}
	return batch, err
}

func (r searchRows) Close() error { return cmp.Or(r.rows.Close(), r.c.Close()) }

// searchSource implements search.Source.
type searchSource struct{ c *scan }

func (s searchSource) View() txn.View { return s.c.s.view() }

func (s searchSource) Owns(unit uint32) bool { return s.c.units.has(unit) }

func (s searchSource) Spans() (spans []vecindex.KeyRange) {
	for _, r := range s.c.unitRanges() {
		spans = append(spans, vecindex.KeyRange{Lo: r.lo, Hi: r.hi})
	}
	return spans
}

func (s searchSource) Check() error {
	return cmp.Or(s.c.s.r.checkRestart(), s.c.s.checkUnitsOwned(s.c.units))
}

func (s searchSource) RequireEntries(x *catalog.Index) error {
	return requireEntries(s.c.s, s.c.t, x, s.c.units)
}

func (s searchSource) Matches(env *exec.Env, paths []*ir.Access) search.Matches {
	return &matchCursor{c: s.c, env: env, paths: paths}
}

func (s searchSource) Ranges(ctx context.Context, env *exec.Env, a *ir.Access, tree *tablecodec.Index) ([]vecindex.KeyRange, error) {
	prefixes, err := exec.KeyPrefixes(ctx, env, a)
	if err != nil {
		return nil, err
	}
	var ranges []keyRange
	if tree != nil {
		ranges, err = entryRanges(ctx, env, a, prefixes)
	} else {
		units := make([][]uint32, len(prefixes))
		for i, p := range prefixes {
			units[i] = s.c.t.unitsOf(p.Values, s.c.units)
		}
		ranges, err = s.c.t.rowRanges(ctx, env, a, prefixes, units)
	}
	const prefix = tablecodec.IndexPrefixBytes
	out := make([]vecindex.KeyRange, len(ranges))
	for i, r := range ranges {
		if out[i].Lo = r.lo[prefix:]; len(r.hi) > prefix { // otherwise it ends with the index
			out[i].Hi = r.hi[prefix:]
		}
	}
	return out, err
}

func (s searchSource) NewDecoder(need []bool) search.Decoder {
	return searchDecoder{newRowDecoder(s.c.t, s.c.n.Attrs, need)}
}

// searchDecoder implements search.Decoder.
type searchDecoder struct{ d *rowDecoder }

func (s searchDecoder) Decode(stored txn.Row, need []bool) (types.Row, error) {
	s.d.need = need
	return s.d.decode(stored)
}

func (s searchDecoder) DecodeKey(key string, written hlc.Timestamp) (types.Row, error) {
	s.d.written = written
	return s.d.full, s.d.t.DecodeKey(s.d.full, key)
}

func (s searchDecoder) Project(unit uint32) types.Row { return s.d.project(unit) }

func (s searchDecoder) Keep() { s.d.keep() }

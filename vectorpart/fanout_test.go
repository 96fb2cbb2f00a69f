package vectorpart

import (
	"fmt"
	"slices"
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// BenchmarkFanOut counts the shards that searches ask, of 16 and of 64, of a table whose cells
// are trained, dealt and chosen as the router does it. The cells themselves are searched exactly.
func BenchmarkFanOut(b *testing.B) {
	for _, s := range vectordata.Sets(b, 100_000, 1000) {
		for _, n := range []int{16, 64} {
			b.Run(fmt.Sprintf("%s/shards=%d", s.Name, n), func(b *testing.B) {
				p, balance := placed(b, s.Rows, n)
				found := newSearch(b, p, distance.L2, s.Rows, s.Queries, 10)
				b.Run("copies=0", func(b *testing.B) { found.report(b, p, balance) })
				b.Run("copies=0.25", func(b *testing.B) {
					p, balance := found.copy(b, p, s.Rows, 0.25)
					found.report(b, p, balance)
				})
			})
		}
	}
}

// report counts for some targets.
func (s search) report(b *testing.B, p *Partitioner, balance float64) {
	for _, target := range []float64{0.9, 0.95, 0.99} {
		b.Run(fmt.Sprintf("target=%v", target), func(b *testing.B) {
			var m measured
			for b.Loop() {
				m = s.route(b, p, target)
			}
			b.ReportMetric(m.recall, "recall@10")
			b.ReportMetric(m.byCopies, "by-copies")
			b.ReportMetric(m.shards, "shards")
			b.ReportMetric(m.again, "twice")
			b.ReportMetric(m.cells, "cells")
			b.ReportMetric(m.rows, "rows")
			b.ReportMetric(balance, "balance")
			b.ReportMetric(float64(len(s.copies))/float64(p.coverage.TableRows), "copies")
		})
	}
}

// copy gives a share of the rows their copies; balance counts both.
func (s *search) copy(tb testing.TB, p *Partitioner, rows [][]float32, share float64) (_ *Partitioner, balance float64) {
	tb.Helper()
	b, err := LearnBorders(p.set, p.owners, rows, share, 1<<30)
	if err == nil {
		b, err = DecodeBorders(b.Encode())
	}
	if err != nil {
		tb.Fatal(err)
	}
	all := cluster.CellSet{Cells: slices.Clone(p.owners.Cells)}
	shards, _ := b.Owners(p.owners)
	for i, id := range shards {
		all.Cells = append(all.Cells, cluster.CellOwner{Cell: b.First + uint32(i), Owner: cluster.Owner{Shard: id, Epoch: 1}})
	}
	s.copies = map[int32]uint32{}
	load := map[cluster.ShardID]float64{}
	for i, v := range rows {
		cell, _ := p.Place(v)
		o, _ := p.Owner(cell)
		load[o.Shard]++
		if border, ok := b.Of(cell, v); ok {
			s.copies[int32(i)] = border
			s.rows[border] += 1 / float64(len(rows))
			load[shards[border-b.First]]++
		}
	}
	for _, n := range load {
		balance = max(balance, n*float64(len(load))/float64(len(rows)+len(s.copies)))
	}
	return p.With(b, all), balance
}

// placed trains the cells of a table and deals them to n shards; balance is the rows of the
// fullest over the mean.
func placed(tb testing.TB, rows [][]float32, n int) (p *Partitioner, balance float64) {
	tb.Helper()
	return placedBy(tb, distance.L2, rows, n)
}

func placedBy(tb testing.TB, m distance.Metric, rows [][]float32, n int) (p *Partitioner, balance float64) {
	tb.Helper()
	return placedIn(tb, m, rows, n, 16*n)
}

func placedIn(tb testing.TB, m distance.Metric, rows [][]float32, n, cells int) (p *Partitioner, balance float64) {
	tb.Helper()
	set, err := centroids.Train(rows, centroids.Options{K: cells, Metric: m, Seed: 1, HoldOut: true})
	if err != nil {
		tb.Fatal(err)
	}
	coverage, err := Learn(set, rows, 1)
	if err != nil {
		tb.Fatal(err)
	}
	var shards []Shard
	for id := range n {
		shards = append(shards, Shard{cluster.ShardID(id + 1), 100})
	}
	owners, err := Assign(set, coverage, shards)
	if err != nil {
		tb.Fatal(err)
	}
	if p, err = New(set, coverage.Settle(set, owners, equalShards(owners)), cellSet(owners)); err != nil {
		tb.Fatal(err)
	}
	for _, load := range loads(set, owners) {
		balance = max(balance, load*float64(n)/float64(len(rows)))
	}
	return p, balance
}

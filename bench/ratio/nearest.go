package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// nearest are the comparisons with pgvector: what an index costs, then searches, then what changes
// the tables. There are none without HELIOS_DATA, a directory that has glove100 in the TEXMEX formats.
func nearest(o options) (list []*item) {
	dir := os.Getenv("HELIOS_DATA")
	if dir == "" {
		return nil
	}
	words := &corpus{name: "glove100", read: func() (vectordata.Set, error) { return readWords(filepath.Join(dir, "glove100")) }}
	images := &corpus{name: "images256", read: func() (vectordata.Set, error) { return vectordata.Images(o.vectors, 1000), nil }}
	topics := &corpus{name: "clustered768", read: func() (vectordata.Set, error) { return vectordata.Clustered(o.vectors, 1000), nil }}
	add := func(kind string, c *corpus, method, more string, first, goal float64, measure func(*duel, context.Context) (*line, error)) {
		name := fmt.Sprintf("item=%s/data=%s/index=%s%s", kind, c.name, method, more)
		it := &item{name: name, helios: "shard", postgres: "postgres", first: first, goal: goal}
		it.measure = func(ctx context.Context, o options, helios, postgres *server) (l *line, err error) {
			d := &duel{o: o, corpus: c}
			if d.postgres, err = c.indexed(ctx, postgres, method); err != nil {
				return nil, err
			}
			if d.helios, err = c.indexed(ctx, helios, method); err != nil {
				return nil, err
			}
			if l, err = measure(d, ctx); err == nil {
				l.item, l.heliosMB, l.postgresMB = it, helios.memoryMB(), postgres.memoryMB()
			}
			return l, err
		}
		list = append(list, it)
	}
	search := func(c *corpus, method string, recall, first, goal float64) {
		add("nearest", c, method, fmt.Sprint("/recall=", recall), first, goal, func(d *duel, ctx context.Context) (*line, error) {
			return d.searches(ctx, "id", recall)
		})
	}
	filter := func(every int, first, goal float64) {
		add("nearest-where", words, hnsw, fmt.Sprint("/share=1:", every), first, goal, func(d *duel, ctx context.Context) (*line, error) {
			return d.filtered(ctx, every)
		})
	}
	add("nearest-build", words, hnsw, "", 8, 12, (*duel).builds)
	add("nearest-build", words, ivfflat, "", 0.5, 0, (*duel).builds)
	add("nearest-size", words, hnsw, "", 0, 0, (*duel).sizes)
	add("nearest-build", images, hnsw, "", 0, 0, (*duel).builds)
	add("nearest-build", topics, hnsw, "", 0, 0, (*duel).builds)
	search(words, hnsw, 0.9, 0, 0)
	search(words, hnsw, 0.95, 5, 15)
	search(words, ivfflat, 0.98, 8, 25)
	for _, c := range []*corpus{images, topics} {
		search(c, hnsw, 0.95, 1, 3)
		search(c, hnsw, 0.99, 1, 3)
	}
	for _, c := range []*corpus{words, images, topics} { // Helios has the ids in its index, not the labels
		add("nearest-label", c, hnsw, "/recall=0.95", 0, 0, func(d *duel, ctx context.Context) (*line, error) {
			return d.searches(ctx, "label", 0.95)
		})
	}
	filter(100, 10, 40)
	filter(10, 5, 15)
	add("nearest-insert", words, ivfflat, "", 1, 0, (*duel).inserts) // first: Helios has one table for both, which grows
	add("nearest-insert", words, hnsw, "", 8, 20, (*duel).inserts)
	add("nearest-insert", words, none, "", 0, 0, (*duel).inserts)
	add("nearest-churn", images, hnsw, "", 0, 0, (*duel).churn)
	return list
}

// duel is one item's two tables, which have the same rows.
type duel struct {
	o options
	*corpus
	postgres, helios *indexed
}

// builds gives the processor time that each side's index took, once.
func (d *duel) builds(context.Context) (*line, error) {
	return &line{
		unit: fmt.Sprintf("CPU-s for %d rows", len(d.Rows)), lower: true,
		postgres: []float64{d.postgres.took.Seconds()}, helios: []float64{d.helios.took.Seconds()},
	}, nil
}

// sizes gives what each side's index takes on disk.
func (d *duel) sizes(context.Context) (*line, error) {
	rows := float64(len(d.Rows))
	return &line{
		unit: "bytes/row", lower: true,
		postgres: []float64{float64(d.postgres.bytes) / rows}, helios: []float64{float64(d.helios.bytes) / rows},
	}, nil
}

package router_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/types"
)

// fillAnew makes the table t, with so many vectors of so many dimensions.
func (c *client) fillAnew(rows, dims int) {
	c.must(fmt.Sprintf("DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, e vector(%d)) WITH (helios.shard_key = 'e')", dims))
	c.must(fmt.Sprintf("INSERT INTO t SELECT g, ARRAY[g %% 101%s]::vector FROM generate_series(1, %d) g", strings.Repeat(", g % 97", dims-1), rows))
}

// placementOf is that of the table t.
func placementOf(t *testing.T, r *router.Router) catalog.Placement {
	t.Helper()
	rel, err := r.Catalog().Resolve([]string{"public"}, []string{"t"})
	if err != nil {
		t.Fatal(err)
	}
	return rel.Placement
}

// TestTrainNamesake trains a table that has the name of a former one, and other vectors.
func TestTrainNamesake(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	for dims := 2; dims < 5; dims++ {
		c.fillAnew(50, dims)
		if err := r.Train(t.Context(), c.s.Info(), "t", 2); err != nil {
			t.Errorf("%d dimensions: %v", dims, err)
		}
	}
}

// TestTrainGoesOn takes its lock from a training, before and after its cells are in force: it
// goes on with what is left to do.
func TestTrainGoesOn(t *testing.T) {
	for _, at := range []string{"cells trained", "rows moved"} {
		w := newWorld(t, 2)
		r := w.newRouter(1)
		c := w.connect(r)
		c.fillAnew(50, 2)
		turns, lose := 0, func() {}
		r.SetExclusive(func(ctx context.Context, _ string, work func(context.Context) error) error {
			if turns++; turns > 1 {
				return work(ctx)
			}
			ctx, lose = context.WithCancel(ctx)
			defer lose()
			if work(ctx) == nil {
				return nil
			}
			return types.Errorf("40001", "the lock was lost")
		})
		err := r.TrainTelling(t.Context(), c.s.Info(), "t", func(text string) {
			if strings.Contains(text, at) {
				lose()
			}
		})
		if p := placementOf(t, r); err != nil || turns != 2 || p.Generation != 1 || p.State != catalog.Trained {
			t.Errorf("lost at %q: %v after %d turns, generation %d, %s", at, err, turns, p.Generation, p.State)
		}
		w.sound(r)
	}
}

// TestTrainAcrossCutover changes a cell's epoch, as a reshard does, while the centroids are computed.
// The training neither fails nor computes them again.
func TestTrainAcrossCutover(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.fillAnew(50, 2)
	rel, err := router.ResolveTable(r, c.s.Info(), "t")
	if err != nil {
		t.Fatal(err)
	}
	cutover := func(m *cluster.Map) (*cluster.Map, error) {
		set := m.CellSets[rel.Space()]
		set.Cells = slices.Clone(set.Cells)
		set.Cells[0].Epoch++
		return m.WithCells(rel.Space(), set)
	}
	trainings := 0
	err = r.TrainTelling(t.Context(), c.s.Info(), "t", func(text string) {
		if strings.Contains(text, "cells trained") {
			trainings++
			if err := w.change(cutover); err != nil {
				t.Error(err)
			}
		}
	})
	if state := placementOf(t, r).State; err != nil || trainings != 1 || state != catalog.Trained {
		t.Errorf("%s after %d trainings: %v", state, trainings, err)
	}
	w.sound(r)
}

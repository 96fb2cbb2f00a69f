package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// inserts gives how many rows each side inserts in a second of its own processor time, each in a
// transaction of its own. By the clock both wait for the disk. The rows stay.
func (d *duel) inserts(ctx context.Context) (*line, error) {
	return d.sides(ctx, "id", "", func(p, h *side) (*line, error) {
		for _, x := range []*side{p, h} {
			if _, err := x.conn.Prepare(ctx, "insert", "INSERT INTO "+x.name+" VALUES ($1, $1, $2)"); err != nil {
				return nil, err
			}
		}
		return d.paces(p, h, "rows", func(x *side) error {
			row := [][]byte{binary.BigEndian.AppendUint32(nil, uint32(x.next)), appendVector(nil, d.fresh(x.next))}
			x.next++
			_, err := x.conn.PgConn().ExecPrepared(ctx, "insert", row, binaryForm, nil).Close()
			return err
		})
	})
}

// fresh is a vector that is like the rows and none of them: hnsw has less to do for one that it has.
func (c *corpus) fresh(id int) []float32 {
	n := len(c.Rows)
	v := slices.Clone(c.Rows[id*7%n])
	for i, x := range c.Rows[(id*13+id/n)%n] {
		v[i] = 0.9*v[i] + 0.3*x
	}
	return v
}

// churn replaces half of the rows by others that lie elsewhere, and compares searches for both kinds
// at the settings that got a recall of 0.95 before. Nothing is rebuilt or vacuumed, until in the end
// Helios' index is compared with a new one.
func (d *duel) churn(ctx context.Context) (*line, error) {
	n, want := len(d.Rows), truth(d.Rows, d.Queries, anyRow)
	rows, queries := slices.Clone(d.Rows), slices.Clone(d.Queries)
	for _, v := range d.Rows[:n/2] {
		rows = append(rows, vectordata.Shifted(v))
	}
	for i := 1; i < len(queries); i += 2 {
		queries[i] = vectordata.Shifted(queries[i])
	}
	later := truth(rows, queries, func(_, id int) bool { return id >= n || id%2 == 1 })
	return d.sides(ctx, "id", "", func(p, h *side) (*line, error) {
		if err := cmp.Or(p.reach(ctx, 0.95, want), h.set(ctx, "helios.recall_target = 0.95", want)); err != nil {
			return nil, err
		}
		before, err := d.speeds(ctx, p, h)
		if err != nil {
			return nil, err
		}
		for _, x := range []*side{p, h} {
			x.queries = queries
			if err := x.replace(ctx, rows[n:]); err != nil {
				return nil, err
			}
			if err := x.set(ctx, x.setting, later); err != nil {
				return nil, err
			}
		}
		l, err := d.speeds(ctx, p, h)
		if err != nil {
			return nil, err
		}
		codes, err := h.anew(ctx, later)
		l.unit += fmt.Sprintf(". Helios' index built anew: recall %.3f with %d codes. Before: %s : %s %s",
			h.recall, codes, number(median(before.postgres)), number(median(before.helios)), before.unit)
		return l, err
	})
}

// anew builds Helios' index again, and takes the least target with which searches look at as many
// codes as they did.
func (x *side) anew(ctx context.Context, want [][]int) (codes int, err error) {
	were, _, err := x.work(ctx)
	if err != nil {
		return 0, err
	}
	if err := cmp.Or(execute(ctx, x.s.url, "DROP INDEX "+x.name+"_v"), x.build(ctx)); err != nil {
		return 0, err
	}
	try := func(target float64) error {
		if err := x.set(ctx, fmt.Sprint("helios.recall_target = ", target), want); err != nil {
			return err
		}
		codes, _, err = x.work(ctx)
		return err
	}
	low, high := 0.5, 0.999
	for range 11 {
		mid := (low + high) / 2
		if err := try(mid); err != nil {
			return 0, err
		}
		if codes < were {
			low = mid
		} else {
			high = mid
		}
	}
	err = try(high)
	return codes, err
}

// replace puts rows in the place of those with even ids, and waits until the server is at rest.
func (t *indexed) replace(ctx context.Context, rows [][]float32) error {
	if err := execute(ctx, t.s.url, "DELETE FROM "+t.name+" WHERE id % 2 = 0"); err != nil {
		return err
	}
	if err := t.add(ctx, rows); err != nil {
		return err
	}
	return t.s.rest(ctx)
}

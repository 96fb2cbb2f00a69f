package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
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

// shifted gives vectors that lie elsewhere: turned upside down, and fainter.
func shifted(vectors [][]float32) (out [][]float32) {
	for _, v := range vectors {
		v = slices.Clone(v)
		slices.Reverse(v)
		for i := range v {
			v[i] /= 2
		}
		out = append(out, v)
	}
	return out
}

// churn replaces half of the rows by others that lie elsewhere, and compares searches for both kinds
// at the settings that got a recall of 0.95 before. Nothing is rebuilt or vacuumed.
func (d *duel) churn(ctx context.Context) (*line, error) {
	n, want := len(d.Rows), truth(d.Rows, d.Queries, anyRow)
	rows, queries := slices.Concat(d.Rows, shifted(d.Rows[:n/2])), slices.Clone(d.Queries)
	for i, q := range shifted(queries) {
		if i%2 == 1 {
			queries[i] = q
		}
	}
	later := truth(rows, queries, func(id int) bool { return id >= n || id%2 == 1 })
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
		if err == nil {
			l.unit += fmt.Sprintf(". Before: %s : %s %s", number(median(before.postgres)), number(median(before.helios)), before.unit)
		}
		return l, err
	})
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

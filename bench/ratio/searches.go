package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/distance"
)

const (
	neighbours = 10  // that a search asks for
	checked    = 300 // queries whose answers are compared with the truth
)

// side is a client of one table, which speaks as pgvector's clients do: prepared, and binary.
type side struct {
	*indexed
	conn    *pgx.Conn
	query   string
	queries [][]float32
	asked   int     // how many of them, round and round
	tenants int     // whose number is the second parameter; 0 for none
	setting string  // how far it has the server look
	recall  float64 // that it gets so
}

// sides connects to both tables for searches that give a column and have a condition.
func (d *duel) sides(ctx context.Context, column, where string, f func(p, h *side) (*line, error)) (*line, error) {
	var both []*side
	for _, t := range []*indexed{d.postgres, d.helios} {
		x, err := t.connect(ctx, column, where, d.Queries)
		if err != nil {
			return nil, err
		}
		defer x.conn.Close(ctx)
		both = append(both, x)
	}
	return f(both[0], both[1])
}

// connect opens a client and prepares its search. The first of the columns identifies a row.
func (t *indexed) connect(ctx context.Context, columns, where string, queries [][]float32) (*side, error) {
	conn, err := pgx.Connect(ctx, t.s.url)
	if err != nil {
		return nil, err
	}
	query := fmt.Sprintf("SELECT %s FROM %s %s ORDER BY %s LIMIT %d", columns, t.name, where, t.orderBy, neighbours)
	if _, err = conn.Prepare(ctx, "search", query); err == nil && t.s.pgvector() {
		_, err = conn.Exec(ctx, "SET enable_seqscan = off")
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return &side{indexed: t, conn: conn, query: query, queries: queries}, nil
}

// binaryForm has all parameters, or all columns, go in their binary form.
var binaryForm = []int16{1}

// tenantOf returns the tenant of search number n, which differs from that of the search before.
func tenantOf(n, tenants int) int { return n * 37 % tenants }

// search runs search number n.
func (x *side) search(ctx context.Context, n int) (ids []int, err error) {
	params := [][]byte{appendVector(nil, x.queries[n%len(x.queries)])}
	if x.tenants > 0 {
		params = append(params, binary.BigEndian.AppendUint32(nil, uint32(tenantOf(n, x.tenants))))
	}
	rows := x.conn.PgConn().ExecPrepared(ctx, "search", params, binaryForm, binaryForm)
	for rows.NextRow() {
		ids = append(ids, int(binary.BigEndian.Uint32(rows.Values()[0])))
	}
	if _, err = rows.Close(); err == nil && len(ids) < neighbours && !x.s.pgvector() {
		err = fmt.Errorf("a search gave %d rows", len(ids))
	}
	return ids, err
}

// settings say how far to look, each farther than the one before.
func (x *side) settings() (name string, values []float64) {
	switch {
	case !x.s.pgvector():
		return "helios.recall_target", []float64{0.5, 0.7, 0.8, 0.85, 0.9, 0.93, 0.94, 0.95, 0.96, 0.97, 0.98, 0.985, 0.99, 0.995, 0.999}
	case x.method == ivfflat:
		return "ivfflat.probes", []float64{1, 2, 3, 4, 5, 6, 8, 10, 12, 14, 17, 20, 23, 26, 30, 34, 38, 43, 48, 54, 60, 70, 80, 100}
	}
	return "hnsw.ef_search", []float64{10, 12, 14, 16, 18, 20, 23, 26, 30, 35, 40, 50, 60, 70, 85, 100, 115, 135, 160, 190, 220, 250, 280, 320, 400, 600, 1000}
}

// reach takes the least setting that gets a recall, or the greatest.
func (x *side) reach(ctx context.Context, recall float64, want [][]int) error {
	name, values := x.settings()
	lo, hi := 0, len(values)-1
	for lo < hi {
		mid := (lo + hi) / 2
		if err := x.set(ctx, fmt.Sprint(name, " = ", values[mid]), want); err != nil {
			return err
		}
		if x.recall >= recall {
			hi = mid
		} else {
			lo = mid + 1
		}
	}
	return x.set(ctx, fmt.Sprint(name, " = ", values[lo]), want)
}

// set takes a setting and finds its recall.
func (x *side) set(ctx context.Context, setting string, want [][]int) error {
	if _, err := x.conn.Exec(ctx, "SET "+setting); err != nil {
		return err
	}
	found := 0
	for i, ids := range want {
		got, err := x.search(ctx, i)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if slices.Contains(got, id) {
				found++
			}
		}
	}
	x.setting, x.recall = setting, float64(found)/float64(neighbours*len(want))
	return nil
}

// truth gives the neighbours of the first queries among the rows that count, by comparing them all.
func truth(rows, queries [][]float32, counts func(query, id int) bool) [][]int {
	type hit struct {
		id int
		d  float64
	}
	hits := make([][]hit, min(checked, len(queries)))
	for id, v := range rows {
		for i, near := range hits {
			if !counts(i, id) {
				continue
			}
			d := distance.L2Squared.Distance(queries[i], v)
			if len(near) < neighbours || d < near[neighbours-1].d {
				near = append(near, hit{id, d})
				slices.SortStableFunc(near, func(a, b hit) int { return cmp.Compare(a.d, b.d) })
				hits[i] = near[:min(len(near), neighbours)]
			}
		}
	}
	out := make([][]int, len(hits))
	for i, near := range hits {
		for _, h := range near {
			out[i] = append(out[i], h.id)
		}
	}
	return out
}

func anyRow(_, _ int) bool { return true }

// searches compares the speeds at the least setting of each side that gets a recall.
func (d *duel) searches(ctx context.Context, column string, recall float64) (*line, error) {
	want := truth(d.Rows, d.Queries, anyRow)
	return d.sides(ctx, column, "", func(p, h *side) (*line, error) {
		if err := cmp.Or(p.reach(ctx, recall, want), h.reach(ctx, recall, want)); err != nil {
			return nil, err
		}
		return d.speeds(ctx, p, h)
	})
}

// filtered compares searches among one row in so many. pgvector gets nowhere near Helios' recall:
// both have their defaults, but that pgvector goes on until it has enough rows.
func (d *duel) filtered(ctx context.Context, every int) (*line, error) {
	want := truth(d.Rows, d.Queries, func(_, id int) bool { return id%every == 3 })
	return d.sides(ctx, "id", fmt.Sprintf("WHERE label %% %d = 3", every), func(p, h *side) (*line, error) {
		if err := cmp.Or(p.set(ctx, "hnsw.iterative_scan = relaxed_order", want), h.set(ctx, "helios.recall_target = 0.95", want)); err != nil {
			return nil, err
		}
		return d.speeds(ctx, p, h)
	})
}

// speeds gives how many searches each side answers in a second of its own processor time, with all
// that has to be known beside that.
func (d *duel) speeds(ctx context.Context, p, h *side) (*line, error) {
	l, err := d.paces(p, h, "searches", func(x *side) error {
		x.asked++
		_, err := x.search(ctx, x.asked)
		return err
	})
	if err != nil {
		return nil, err
	}
	codes, compared, err := h.work(ctx)
	l.unit += fmt.Sprintf("; recall %.3f : %.3f (%s, %s); %d codes, %d rows re-ranked", p.recall, h.recall, p.setting, h.setting, codes, compared)
	return l, err
}

// paces lets the sides work in turn.
func (d *duel) paces(p, h *side, what string, work func(*side) error) (*line, error) {
	cpu, clock := map[*side][]float64{}, map[*side][]float64{}
	for round := range d.o.rounds + 1 {
		for _, x := range []*side{p, h} {
			at, err := x.s.repeat(time.Duration(d.o.seconds)*time.Second, func() error { return work(x) })
			if err != nil {
				return nil, fmt.Errorf("%s: %w", x.s.name, err)
			}
			if round > 0 { // the first one warms
				cpu[x], clock[x] = append(cpu[x], at.cpu), append(clock[x], at.clock)
			}
		}
	}
	unit := fmt.Sprintf("%s/CPU-s; by the clock %s : %s", what, number(median(clock[p])), number(median(clock[h])))
	return &line{unit: unit, postgres: cpu[p], helios: cpu[h]}, nil
}

var searched = regexp.MustCompile(`codes=(\d+) rows compared=(\d+)`)

// work asks Helios how many codes a search looks at, and how many rows it compares with the query.
func (x *side) work(ctx context.Context) (codes, compared int, err error) {
	queries := x.queries[:min(checked, len(x.queries))]
	for _, q := range queries {
		plan := x.conn.PgConn().ExecParams(ctx, "EXPLAIN ANALYZE "+x.query, [][]byte{appendVector(nil, q)}, nil, binaryForm, nil).Read()
		if plan.Err != nil {
			return 0, 0, plan.Err
		}
		m := searched.FindStringSubmatch(fmt.Sprintf("%s", plan.Rows))
		if m == nil {
			return 0, 0, fmt.Errorf("a search without the index: %s", plan.Rows)
		}
		a, _ := strconv.Atoi(m[1])
		b, _ := strconv.Atoi(m[2])
		codes, compared = codes+a, compared+b
	}
	return codes / len(queries), compared / len(queries), nil
}

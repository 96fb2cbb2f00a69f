//go:build linux

package search

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// BenchmarkFrameworkCosts measures what BenchmarkFrameworks leaves out, with the same flags: a vector in the statement's
// text, an exact search without a filter, and what an order adds to writes.
func BenchmarkFrameworkCosts(b *testing.B) {
	sides := frameworkSides(b)
	b.Run("vector in the text", func(b *testing.B) { compareLiterals(b, sides[0]) })
	b.Run("no filter and no index", func(b *testing.B) {
		costs := compareFramework(b, frameworkShape{
			schema: "CREATE TABLE fw (id int PRIMARY KEY, body text, e VEC)", fill: "n, body, e",
			search: "SELECT id, body FROM fw ORDER BY e <=> {q} LIMIT 10",
		}, sides)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(costs[0].millis(), "cpu-ms/search")
		for _, peer := range costs[1:] {
			b.ReportMetric(costs[0].millis()/peer.millis(), "over-peer")
		}
	})
	for name, index := range map[string]string{"writes with a vector index": hnswIndex, "writes without one": ""} {
		b.Run(name, func(b *testing.B) { compareWrites(b, sides[0], index) })
	}
}

// BenchmarkTenfoldFrameworks measures each shape on -rows rows and on a tenth of them, with tenants of the same size. The two
// clusters take turns.
func BenchmarkTenfoldFrameworks(b *testing.B) {
	data := newDataset(b)
	tenth := *data
	tenth.rows /= 10
	sides := []*frameworkSide{heliosSide(b, "frameworks", data), heliosSide(b, "tenth", &tenth)}
	for _, shape := range frameworkShapes {
		b.Run(shape.name, func(b *testing.B) {
			costs := compareFramework(b, shape, sides)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(costs[0].millis(), "cpu-ms/search")
			b.ReportMetric(costs[0].millis()/costs[1].millis(), "over-a-tenth")
			b.ReportMetric(costs[0].recall, "recall")
		})
	}
}

// compareLiterals searches the ideal schema with the vector as a parameter, and in the text of either protocol.
func compareLiterals(b *testing.B, s *frameworkSide) {
	bound := frameworkShapes[0]
	simple, extended := bound, bound
	simple.interpolated, extended.search = true, strings.Replace(bound.search, "{q}", "'{numbers}'", 1)
	s.load(b, bound)
	shapes, costs := []frameworkShape{bound, simple, extended}, make([]shapeCost, 3)
	for i, shape := range shapes {
		warmUp(b, shape, []*frameworkSide{s})
		costs[i].results = map[int][]int{}
	}
	for b.Loop() {
		for i, shape := range shapes {
			s.turn(b, shape, 1, &costs[i])
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(costs[1].millis()/costs[0].millis(), "simple-over-parameter")
	b.ReportMetric(costs[2].millis()/costs[0].millis(), "extended-over-parameter")
}

// compareWrites inserts the same rows into two tables, of which one has an order by a JSON field. A turn ends with a
// pause, in which the order packs and stores its rows.
func compareWrites(b *testing.B, s *frameworkSide, index string) {
	const turnRows, batchRows = 6000, 20
	shape := frameworkShape{
		schema: "CREATE TABLE fw (id uuid PRIMARY KEY, body text, m jsonb, e VEC)", fill: "key, body, meta, e", indexes: index,
		search: "SELECT body FROM fw WHERE m->>'owner' = {t} ORDER BY e <=> {q} LIMIT 10",
	}
	s.load(b, shape)
	execute(b, s.conn, "DROP TABLE IF EXISTS fw_plain", "CREATE TABLE fw_plain (LIKE fw INCLUDING ALL)", "INSERT INTO fw_plain TABLE fw")
	warmUp(b, shape, []*frameworkSide{s})
	var used [2]time.Duration
	for first := 0; b.Loop(); first += turnRows {
		for i, table := range []string{"fw_plain", "fw"} {
			cost, _ := s.during(func() {
				for n := first; n < first+turnRows; n += batchRows {
					text, args := s.insert(table, n, batchRows)
					_, err := s.conn.Exec(b.Context(), text, args...)
					check(b, err)
				}
				time.Sleep(1200 * time.Millisecond)
			})
			used[i] += cost.total()
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(used[1])/float64(used[0]), "over-no-order")
}

// insert returns a statement that adds some new rows, with their vectors as text.
func (s *frameworkSide) insert(table string, first, count int) (text string, args []any) {
	var rows []string
	for n := first; n < first+count; n++ {
		values := s.values(n)
		args = append(args, strings.Repeat(values["owner key"], 30), values["json"], values["q"])
		rows = append(rows, fmt.Sprintf("(gen_random_uuid(), $%d, $%d, $%d)", len(args)-2, len(args)-1, len(args)))
	}
	return "INSERT INTO " + table + " VALUES " + strings.Join(rows, ", "), args
}

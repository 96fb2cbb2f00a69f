package session

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/monitor/recall"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// recallBatch checks several searches of a whole table in one scan. Each search's last distance bounds its exact
// result, so the scan returns only the rows within one of those bounds.
type recallBatch struct {
	searcher
	table    string
	distance string // up to the query vector
}

// batchFor returns the batch of a search. ok is false unless that orders all rows by a distance from a column. A
// filter leaves the exact search only its matches to compare, and those differ from search to search.
func (r searcher) batchFor(scan *ir.Scan) (_ recallBatch, ok bool) {
	by := scan.Nearest
	if scan.Filter != nil || by.Column == 0 || by.Key.Type().OID != by.Query.Type().OID || !slices.Contains([]string{"<->", "<=>", "<#>"}, by.Op) {
		return recallBatch{}, false
	}
	return recallBatch{r, sql.Name{scan.Rel.Schema, scan.Rel.Name}.String(), sql.QuoteIdent(scan.Rel.Columns[by.Column-1].Name) + " " + by.Op}, true
}

// kind is equal for batches that may check each other's searches.
func (b recallBatch) kind() string {
	return b.user + "\x00" + b.table + "\x00" + b.distance
}

// check returns the recalls of some searches. It leaves out those that fail or have no result.
func (b recallBatch) check(ctx context.Context, searches []recall.Search) (recalls []float64) {
	var alone []recall.Search
	_ = types.Guarded(func() (err error) { // after DDL or REVOKE, or during a failover, a search may fail
		recalls, alone, err = b.together(ctx, searches)
		for _, s := range alone {
			var e recall.Estimate
			if b.measure(ctx, &e, s.Text, s.Args) == nil && e.Samples > 0 {
				recalls = append(recalls, e.Mean())
			}
		}
		return err
	})
	return recalls
}

// batchRowsPerHit limits the rows that a scan returns, for each that its searches have found.
const batchRowsPerHit = 20

// together checks searches at one snapshot. It returns as alone those whose results bound nothing, or too little.
func (b recallBatch) together(ctx context.Context, searches []recall.Search) (recalls []float64, alone []recall.Search, _ error) {
	l, err := b.open(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	if err := l.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"); err != nil {
		return nil, nil, err
	}
	var found [][][]*string
	var columns, conditions []string
	var args []*string
	most := 0
	for _, s := range searches {
		rows, err := l.Query(ctx, s.Text, s.Args...)
		if err != nil {
			return nil, nil, err
		}
		if len(rows) != s.K || math.IsInf(distanceIn(rows[s.K-1]), 0) {
			alone = append(alone, s)
			continue
		}
		args = append(args, &s.Query, rows[s.K-1][0])
		column := fmt.Sprintf("(%s $%d)", b.distance, len(args)-1)
		columns, conditions = append(columns, column), append(conditions, fmt.Sprintf("%s <= $%d", column, len(args)))
		found, most = append(found, rows), most+batchRowsPerHit*s.K
	}
	if len(found) == 0 {
		return nil, alone, nil
	}
	if err := l.Exec(ctx, "SET LOCAL helios.vector_exact = on"); err != nil {
		return nil, nil, err
	}
	near, err := l.Query(ctx, fmt.Sprintf("SELECT %s FROM %s WHERE %s LIMIT %d", strings.Join(columns, ", "), b.table, strings.Join(conditions, " OR "), most), args...)
	if err != nil {
		return nil, nil, err
	}
	if len(near) == most {
		return nil, searches, nil
	}
	for i, rows := range found {
		recalls = append(recalls, sharedDistances(rows, leastOf(near, i, len(rows))))
	}
	return recalls, alone, nil
}

// leastOf returns the k least distances in one column of some rows, each as a row.
func leastOf(rows [][]*string, column, k int) [][]*string {
	type cell struct {
		row      []*string
		distance float64
	}
	cells := make([]cell, len(rows))
	for i, row := range rows {
		cells[i] = cell{row[column:][:1], distanceIn(row[column:])}
	}
	slices.SortFunc(cells, func(a, b cell) int { return cmp.Compare(a.distance, b.distance) })
	var least [][]*string
	for _, c := range cells[:min(k, len(cells))] {
		least = append(least, c.row)
	}
	return least
}

// distanceIn returns the distance in a row's first column, or infinity if it is NULL or not a number.
func distanceIn(row []*string) float64 {
	if row[0] != nil {
		if d, err := strconv.ParseFloat(*row[0], 64); err == nil && !math.IsNaN(d) {
			return d
		}
	}
	return math.Inf(1)
}

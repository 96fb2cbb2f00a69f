//go:build linux

package search

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/test/alone"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// searchWork is what some searches have handled, by their analyzed plans.
type searchWork struct{ codes, rows int }

var (
	codesInPlan = regexp.MustCompile(`codes=(\d+)()`)
	rowsInPlan  = regexp.MustCompile(`(?:rows compared=|rows read=|Rows Removed by [A-Za-z ]+: |\(actual rows=)(\d+)(?: loops=(\d+))?`)
)

// sumIn adds up the counts that a pattern finds in a plan, each times its loops.
func sumIn(plan string, pattern *regexp.Regexp) (sum int) {
	for _, m := range pattern.FindAllStringSubmatch(plan, -1) {
		count, _ := strconv.Atoi(m[1])
		loops, _ := strconv.Atoi(m[2])
		sum += count * max(loops, 1)
	}
	return sum
}

// TestFrameworksAtTenTimesTheRows holds that no framework's search handles more rows or codes in a larger table, whose
// tenants are of the same size.
func TestFrameworksAtTenTimesTheRows(t *testing.T) {
	const fewRows, dims, searches = 2000, 64, 10
	const chunkRows = 128 // a tenant's codes begin and end within chunks
	url, stop := alone.Start()
	t.Cleanup(stop)
	work, e := map[string][]searchWork{}, vectordata.NewEmbeddings(dims, 1)
	for _, rows := range []int{fewRows, 10 * fewRows} {
		side := &frameworkSide{conn: (&server{url: url}).connect(t), data: generated(e, rows, dims)}
		side.loadSource(t, 20)
		for _, shape := range frameworkShapes {
			side.load(t, shape)
			work[shape.name] = append(work[shape.name], side.orderedWork(t, shape, searches))
		}
	}
	for _, shape := range frameworkShapes {
		small, large := work[shape.name][0], work[shape.name][1]
		if t.Log(shape.name, small, large); large.codes > small.codes+searches*chunkRows || 10*large.rows > 12*small.rows {
			t.Errorf("%s: %d searches handle %+v, and %+v at ten times the rows", shape.name, searches, small, large)
		}
	}
}

// orderedWork searches until an order serves a shape, and returns the work of so many further searches.
func (s *frameworkSide) orderedWork(t *testing.T, shape frameworkShape, searches int) (sum searchWork) {
	explained := shape
	explained.search = "EXPLAIN (ANALYZE, TIMING OFF) " + cmp.Or(shape.inner, shape.search)
	plan := func(n int) string {
		var text strings.Builder
		s.eachValue(t, explained, n, func(line []byte) { text.Write(append(line[:len(line):len(line)], '\n')) })
		return text.String()
	}
	for n, deadline := searches, time.Now().Add(time.Minute); !strings.Contains(plan(n), "in the order of"); n++ {
		if s.search(t, shape, n); time.Now().After(deadline) {
			t.Fatalf("%s gets no order:\n%s", shape.name, plan(n))
		}
		time.Sleep(20 * time.Millisecond)
	}
	for n := range searches {
		text := plan(n)
		sum = searchWork{sum.codes + sumIn(text, codesInPlan), sum.rows + sumIn(text, rowsInPlan)}
	}
	return sum
}

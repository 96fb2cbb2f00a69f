package router_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestWordsOfSearches: EXPLAIN counts the cells of a search in one way, and a query vector of
// another length gets pgvector's error.
func TestWordsOfSearches(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.fillAnew(600, 2)
	if err := r.Train(t.Context(), c.s.Info(), "t", 24); err != nil {
		t.Fatal(err)
	}
	if out := c.run("SELECT id FROM t ORDER BY e <-> '[1,2,3]' LIMIT 5"); !strings.Contains(out, "22000: different vector dimensions 2 and 3") {
		t.Error(out)
	}
	c.must("SET helios.recall_target = 0.5")
	counts := regexp.MustCompile(`cells=(\d+)/\d+ \((\d+) of`)
	for i := range 200 {
		out := c.must(fmt.Sprintf("EXPLAIN SELECT id FROM t ORDER BY e <-> '[%d,%d]' LIMIT 5", i*7%101, i*13%97))
		if m := counts.FindStringSubmatch(out); m == nil || m[1] != m[2] {
			t.Fatal(out)
		}
	}
}

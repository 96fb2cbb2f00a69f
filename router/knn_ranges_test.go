package router_test

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"
)

var stepCounts = regexp.MustCompile(`(?:codes=|compared=|rows=|Filter: )(\d+)`)

// awaitWorkBelow repeats a search until no step of its analyzed plan handles more than some codes or rows.
func awaitWorkBelow(t *testing.T, c *client, search string, limit int) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		plan, most := c.must("EXPLAIN (ANALYZE, COSTS OFF) "+search), 0
		for _, count := range stepCounts.FindAllStringSubmatch(plan, -1) {
			n, _ := strconv.Atoi(count[1])
			most = max(most, n)
		}
		if most <= limit {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("a step of %s handles %d rows, want at most %d:\n%s", search, most, limit, plan)
		}
	}
}

// TestSearchOfRecentRows joins a search to a range whose bounds are known only when it runs. Its work follows the range.
func TestSearchOfRecentRows(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE page (id int PRIMARY KEY, age int, at timestamptz); CREATE INDEX ON page (at); CREATE INDEX ON page (age)")
	c.must("INSERT INTO page SELECT g, g, now() - g * interval '1 hour' FROM generate_series(1, 8000) g")
	c.must("CREATE TABLE beside (id int PRIMARY KEY, page int, e vector(3)); CREATE TABLE apart (LIKE beside INCLUDING ALL)")
	c.must("INSERT INTO beside SELECT id, id, ARRAY[id * 7919 % 1009, id * 6101 % 997, id * 5381 % 991]::vector FROM page")
	c.must("INSERT INTO apart TABLE beside; CREATE INDEX ON apart (page); SET helios.recall_target = 0.9999")
	c.must("CREATE INDEX ON beside USING hnsw (e vector_l2_ops); CREATE INDEX ON apart USING hnsw (e vector_l2_ops); ANALYZE")
	for _, joined := range []string{"beside v ON v.id", "apart v ON v.page"} {
		search := func(condition string) string {
			return "SELECT p.id FROM page p JOIN " + joined + " = p.id WHERE " + condition + " ORDER BY e <-> '[300,200,100]', p.id LIMIT 10"
		}
		c.must("DEALLOCATE ALL; PREPARE young (int) AS " + search("age <= $1"))
		for _, rows := range []int{12, 300} {
			recent := search(fmt.Sprintf("at > now() - interval '%d hours 30 minutes'", rows))
			awaitWorkBelow(t, c, recent, rows)
			awaitWorkBelow(t, c, fmt.Sprintf("EXECUTE young (%d)", rows), rows)
			expectExact(t, c, recent)
		}
		for _, bound := range []string{"0", "12", "13", "300", "7000", "NULL"} { // several share a plan
			if got, want := c.must("EXECUTE young ("+bound+")"), c.must(search("age <= "+bound)); got != want {
				t.Errorf("%s, up to the age %s: got\n%s\nwant\n%s", joined, bound, got, want)
			}
		}
	}
}

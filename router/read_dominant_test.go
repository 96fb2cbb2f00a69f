package router_test

import (
	"regexp"
	"strconv"
	"testing"
)

// TestLargestTenantAsParameter has one tenant with four fifths of the rows, whose index serves only the others.
func TestLargestTenantAsParameter(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE event (id int PRIMARY KEY, tenant int, at int, body text);
		INSERT INTO event SELECT i, CASE WHEN i % 10 < 8 THEN 1 ELSE 2 + i / 10 % 400 END, i, 'x' FROM generate_series(1, 20000) i;
		CREATE INDEX ON event (tenant); CREATE INDEX ON event (at)`)
	c.must(`ANALYZE event;
		PREPARE newest AS SELECT id FROM event WHERE tenant = $1 ORDER BY at DESC LIMIT 2;
		PREPARE page AS SELECT id FROM event WHERE tenant = $1 AND id > $2 ORDER BY id LIMIT 2;
		PREPARE period AS SELECT count(body) FROM event WHERE tenant = $1 AND at >= $2 AND at < $3`)
	for call, want := range map[string]string{
		"newest(7)": "16059\n16058\n", "newest(1)": "20000\n19997\n", "page(7, 9000)": "12058\n12059\n", "page(1, 9000)": "9001\n9002\n",
		"period(7, 1, 20000)": "10\n", "period(1, 100, 160)": "48\n",
	} {
		c.gives("EXECUTE "+call, want)
		rows, plan := c.widestStep("EXECUTE " + call)
		for _, m := range removedRows.FindAllStringSubmatch(plan, -1) {
			n, _ := strconv.Atoi(m[1])
			rows = max(rows, n)
		}
		if rows > 500 {
			t.Errorf("%s handles %d rows:\n%s", call, rows, plan)
		}
	}
}

var removedRows = regexp.MustCompile(`Removed by Filter: (\d+)`)

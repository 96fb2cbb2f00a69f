package shard

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/test/sample"
)

// TestInOrder holds which sorts an index spares, on a server of its own and on the shard of a
// cluster, where rows are stored unit by unit.
func TestInOrder(t *testing.T) {
	const (
		partly   = "Limit|  ->  Sort|        Sort Key: id|        ->  Index Scan using item_pkey on item|              First by Key: 3"
		fromEnd  = "Limit|  ->  Sort|        Sort Key: id DESC|        ->  Index Scan Backward using item_pkey on item|              First by Key: 3"
		byKey    = "Limit|  ->  Index Scan using item_pkey on item"
		backward = "Limit|  ->  Index Scan Backward using item_pkey on item"
	)
	for _, side := range []struct {
		slots           int
		byKey, backward string
	}{
		{1, byKey, backward},
		{testSlots, partly, fromEnd},
	} {
		s := sqlOn(t, openSlots(t, vfs.NewMem(), side.slots)).session()
		s.run("CREATE TABLE item (id int PRIMARY KEY, kind int, price int)")
		s.run("INSERT INTO item SELECT i, i % 5, i * 7 % 100 FROM generate_series(1, 5000) i")
		s.run("CREATE INDEX item_price ON item (price)")
		s.run("CREATE INDEX item_kind ON item (kind, price DESC)")
		s.run("CREATE INDEX item_some ON item ((price % 10)) WHERE kind = 3")
		s.run("ANALYZE item")
		explain := "EXPLAIN (COSTS OFF) SELECT * FROM item "
		s.expect(explain+"ORDER BY id LIMIT 3", side.byKey)
		s.expect(explain+"ORDER BY id DESC LIMIT 3", side.backward)
		s.expect(explain+"ORDER BY price LIMIT 3", "Limit|  ->  Index Scan using item_price on item")
		s.expect(explain+"ORDER BY price DESC LIMIT 3", "Limit|  ->  Index Scan Backward using item_price on item")
		s.expect(explain+"WHERE kind = 2 ORDER BY price LIMIT 3", "Limit|  ->  Index Only Scan Backward using item_kind on item|        Index Cond: (kind = 2)")
		s.expect(explain+"ORDER BY price", "Sort|  Sort Key: price|  ->  Seq Scan on item")
		s.expect(explain+"WHERE kind = 3 ORDER BY price % 10 LIMIT 1", "Limit|  ->  Index Scan using item_some on item|        Filter: (kind = 3)")
		s.expect(explain+"ORDER BY price % 10 LIMIT 1", "Limit|  ->  Sort|        Sort Key: (price % 10)|        ->  Seq Scan on item")
		s.expect(explain+"ORDER BY price, id LIMIT 1", "Limit|  ->  Incremental Sort|        Sort Key: price, id|        Presorted Key: price|        ->  Index Scan using item_price on item")
	}
}

// TestTopRows holds that the first rows by the primary key, which a shard of a cluster looks for
// unit by unit, are those that sorting all rows returns.
func TestTopRows(t *testing.T) {
	seed := sample.Number(t)
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 1))
	s := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots)).session()
	s.run("CREATE TABLE part (a int, b text, c int, PRIMARY KEY (a, b))")
	s.run("INSERT INTO part SELECT i / 7, i % 7, i * 31 % 50 FROM generate_series(1, 3000) i")
	s.run("ANALYZE part")
	s.run("BEGIN") // with writes of its own
	s.run("DELETE FROM part WHERE c = 3; UPDATE part SET a = a + 1000 WHERE c = 4; INSERT INTO part SELECT -i, 'x', 5 FROM generate_series(1, 30) i")
	by := 0
	for range 200 {
		where := []string{"", "WHERE c < 10 ", fmt.Sprintf("WHERE a > %d ", r.IntN(450)), fmt.Sprintf("WHERE a <= %d AND c <> 7 ", r.IntN(450)), "WHERE c = 1000 "}[r.IntN(5)]
		order := []string{"a, b", "a DESC, b DESC"}[r.IntN(2)]
		query := fmt.Sprintf("SELECT * FROM part %sORDER BY %s LIMIT %d OFFSET %d", where, order, r.IntN(40), r.IntN(3)*r.IntN(20))
		s.run("SET enable_indexscan = off")
		want := s.run(query)
		s.run("SET enable_indexscan = on")
		s.expect(query, want)
		if strings.Contains(s.plan(query), "First by Key") {
			by++
		}
	}
	if by < 50 {
		t.Fatalf("%d of 200 queries read only the first rows", by)
	}
}

package shard

import (
	"fmt"
	"testing"
)

// TestLocksEscalateForEachTable writes two tables in turn, as a load does with a table and its global
// unique index. The one that escalates first must not keep the other from doing so.
func TestLocksEscalateForEachTable(t *testing.T) {
	s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) { o.TxSpillBytes = 1 << 20 }))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)")
	c.run("BEGIN")
	for i := range 16 {
		for _, table := range []string{"t", "u"} {
			c.run(fmt.Sprintf("INSERT INTO %s SELECT 100 * i + %d FROM generate_series(1, 200) i", table, i))
		}
	}
	if n := len(s.locks.List()); n > s.escalationThreshold() {
		t.Errorf("%d locks are left", n)
	}
	c.run("ROLLBACK")
}

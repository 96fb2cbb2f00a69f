package shard

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// TestSearchesBeyondMemoryUnderWrites changes the rows nearest to some queries, in a table whose order presumes its members
// and whose lists are compact. Searches return what a scan does: at new and old snapshots, after the transaction's own
// writes, and from a fast or a slow disk.
func TestSearchesBeyondMemoryUnderWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLargeTable(t)
		defer func() { closeShard(t, l.Shard) }()
		l.restart(t)
		random, s, old := rand.New(rand.NewPCG(1, 2)), l.session(), l.session()
		for round := range 40 {
			query := l.literal(-1 - round%4)
			change := func(s *sqlSession) {
				near := fmt.Sprintf(" WHERE id IN (SELECT id FROM v WHERE tenant = %d ORDER BY e <=> %s LIMIT 2 OFFSET %d)", 1+random.IntN(4)/3, query, random.IntN(4))
				s.run([]string{
					"DELETE FROM v", "UPDATE v SET note = 'hidden'", fmt.Sprintf("UPDATE v SET note = 'round %d'", round),
					"UPDATE v SET tenant = 3 - tenant", "UPDATE v SET e = NULL", "UPDATE v SET e = " + l.literal(random.IntN(uncachedRows)),
				}[random.IntN(6)] + near)
			}
			var searches []string
			for _, where := range []string{"", "WHERE tenant = 1 AND note <> 'hidden'"} {
				searches = append(searches, fmt.Sprintf("SELECT id, tenant, note FROM v %s ORDER BY e <=> %s, id LIMIT 5", where, query))
			}
			old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM v LIMIT 1")
			for range 4 {
				change(s)
			}
			time.Sleep(time.Duration(random.IntN(2)) * 2 * time.Second)
			if !s.servedAtOnce(searches[1]) {
				t.Fatal("no order serves the search")
			}
			s.same(searches...)
			old.same(searches...)
			old.run("COMMIT; BEGIN")
			change(old)
			old.same(searches...)
			old.run("ROLLBACK")
		}
		l.sound()
	})
}

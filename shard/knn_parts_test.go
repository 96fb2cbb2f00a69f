package shard

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/heliosdb/helios/storage"
)

// A commit in parts is resolved in key order, so its index entries become versions before its rows do. A search through an
// order sees all of it after each part, also after a restart.
func TestSearchBetweenResolvedParts(t *testing.T) {
	const gid = "hx:1:1:1"
	synctest.Test(t, func(t *testing.T) {
		l := newLargeTable(t)
		defer func() { closeShard(t, l.Shard) }()
		l.session().run("CREATE TABLE small (id int PRIMARY KEY)")
		writer := l.sessionOf(RouterRole)
		writer.run(fmt.Sprintf(`BEGIN; UPDATE v SET note = 'changed' WHERE id < 6000; DELETE FROM v WHERE id >= 11000;
			INSERT INTO v VALUES (%d, 2, 'new', %s)`, uncachedRows, l.literal(-100)))
		l.session().run("INSERT INTO small VALUES (1)") // so that the parts are small
		writer.run("PREPARE TRANSACTION '" + gid + "'")
		logCommitted(t, l.Shard, gid)
		committed, parts := l.store().Visible(), []string(nil)
		succeed(t, l.store().Prepared(func(p storage.Prepared) error {
			if p.GID != gid {
				parts = append(parts, p.GID)
			}
			return nil
		}))
		if len(parts) < 6 {
			t.Fatalf("the parts are %v", parts)
		}
		search := "SELECT id, note FROM v WHERE tenant = 2 ORDER BY e <=> " + l.literal(-100) + " LIMIT 20"
		for i, part := range parts {
			succeed(t, l.pipeline.LogResolution(t.Context(), part, committed))
			if i == len(parts)*2/3 {
				mustFlush(t, l.sqlShard)
				closeShard(t, l.Shard)
				l.sqlShard = sqlOn(t, openSlots(t, l.disk, testSlots, smallVectorCache))
			}
			s := l.session()
			if s.same(search); !s.servedAtOnce(search) || !strings.Contains(s.run(search), "new") {
				t.Fatalf("after part %d of %d no order serves, or the new row is missing", i+1, len(parts))
			}
		}
	})
}

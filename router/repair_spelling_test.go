package router_test

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/shard"
)

// TestCheckIgnoresSpellingOfKeys stores the entries of global indexes as release 0.6.0 did: without the padding of
// char(n), in the key and in the primary key, and without the scales of a range's bounds.
func TestCheckIgnoresSpellingOfKeys(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(`CREATE TABLE t (id char(6) PRIMARY KEY, code char(8) UNIQUE, low numeric(5, 2));
		CREATE UNIQUE INDEX spans ON t (numrange(low, NULL)); INSERT INTO t SELECT i, 'c' || i, i FROM generate_series(1, 20) i`)
	codes, spans := c.table("t").Indexes[0], c.table("t").Indexes[1]
	onShards := func(text string, index any) (rows string) {
		w.awaitResolved()
		for _, s := range w.mapNow().Shards {
			rows += w.connectShardAs(s.ID, shard.RouterRole).must(fmt.Sprintf(text, index))
		}
		return rows
	}
	onShards("UPDATE helios.key_%d SET helios_key1 = helios_key1::text, helios_row1 = helios_row1::text", codes.OID)
	onShards("UPDATE helios.key_%d SET helios_key1 = numrange(trim_scale(lower(helios_key1)), NULL)", spans.OID)
	w.sound(r)

	onShards("UPDATE helios.key_%d SET helios_row1 = '2' WHERE helios_key1 = 'c1'", codes.OID)
	found, err := router.NewRepairs(router.NewPlacements(r)).GlobalIndexes(t.Context(), true)
	if err != nil || len(found) != 2 || found[0].Result != repair.Repaired || found[1].Result != repair.Equal {
		t.Errorf("with one wrong entry: %+v, %v", found, err)
	}
	w.sound(r)
	if got := onShards("SELECT helios_key1::text FROM helios.key_%d WHERE octet_length(helios_key1) = 8", codes.OID); got != "c1\n" {
		t.Errorf("the repair has written the entries %q, want only the wrong one", got)
	}
}

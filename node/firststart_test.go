package node

import (
	"testing"

	"github.com/heliosdb/helios/wal"
)

// TestFirstStartOwnsBeforeServing: primary and standby admit clients once they have applied the
// first catalog, so the shard's slots must precede it in the log.
func TestFirstStartOwnsBeforeServing(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	m := p.start("s1a", first, alone)
	p.connect(m.sqlAddr)
	log, err := m.shard.Log().ReadFrom(m.shard.Log().Start())
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	for {
		switch rec, err := log.Next(t.Context()); {
		case err != nil:
			t.Fatal(err)
		case rec.Type == wal.TypeIngest:
			t.Fatal("the catalog is logged before the ownership of the slots")
		case rec.Type == wal.TypeOwn:
			return
		}
	}
}

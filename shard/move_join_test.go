package shard

import (
	"slices"
	"testing"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// takeCatalog has a shard take the catalog of another one, as one that joins does.
func (s *sqlShard) takeCatalog(from *sqlShard) {
	s.t.Helper()
	take := func(ranges [][2][]byte) map[string]struct{} {
		var all []storage.Version
		keys := map[string]struct{}{}
		it := from.ExportUnits(ranges[0][0], ranges[0][1])
		for it.Next() {
			v := it.Version()
			v.Key, v.Value = slices.Clone(v.Key), slices.Clone(v.Value)
			all, keys[string(v.Key)] = append(all, v), struct{}{}
		}
		if err := it.Close(); err != nil {
			s.t.Fatal(err)
		}
		if err := s.Ingest(s.t.Context(), all); err != nil {
			s.t.Fatal(err)
		}
		return keys
	}
	rows, mark := CatalogRanges()
	if err := s.KeepCatalog(s.t.Context(), take(rows)); err != nil {
		s.t.Fatal(err)
	}
	take(mark)
}

// TestCatalogOfAnother: a shard that joins knows nothing that was dropped long ago, though its own
// first catalog has it and the source has forgotten it.
func TestCatalogOfAnother(t *testing.T) {
	a, b := openSQL(t, syncedRoot(t)), openSQL(t, syncedRoot(t))
	defer closeShard(t, a.Shard)
	defer closeShard(t, b.Shard)
	a.session().run("DROP SCHEMA public CASCADE")
	a.mu.led = time.Now().Add(-holdSilence)
	a.clock.Observe(hlc.At(a.clock.Last().Millis()+10*horizonBehind, 0))
	a.session().run("CREATE SCHEMA other")
	a.Collect()
	b.takeCatalog(a)
	b.session().refused("CREATE SCHEMA other", "42P06")
	b.session().run("CREATE SCHEMA public")
}

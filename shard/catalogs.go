package shard

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
)

// catalogMark is a row that every DDL writes: its version is the catalog's version, and
// its lock keeps two DDLs apart.
var catalogMark = []byte{'C'}

// definitionsPerFlush is after how many definitions the store is flushed. Each one sets and deletes
// an intent on the same two keys, the mark and the counter. A memtable keeps all these entries, and
// every read of the keys steps over them; a flush drops them.
const definitionsPerFlush = 128

// loadCatalog reads the catalog as of ts, after a write to its rows; an empty store has none yet.
// mu is held.
func (s *Shard) loadCatalog(ts hlc.Timestamp, written catalogWrite) error {
	sn := s.store().Snapshot(ts, skipIntents)
	defer sn.Close()
	mark, ok, err := sn.Get(catalogMark)
	if err != nil || !ok {
		return err
	}
	var old, next *catalog.Catalog
	known, last := hlc.Timestamp(0), len(s.mu.catalogs)-1
	if last >= 0 {
		old = s.mu.catalogs[last]
		known, next = hlc.Timestamp(old.Version()), written.applyTo(old, s.store(), sn, mark.Time)
	}
	switch {
	case mark.Time == known && next == nil:
		return s.loadStatistics(sn)
	case mark.Time == known: // statistics alone
		s.mu.catalogs = append(slices.Clone(s.mu.catalogs[:last]), next)
		return nil
	case next == nil:
		written = catalogWrite{}
		if next, err = s.readCatalog(sn, mark.Time); err != nil {
			return err
		}
		between, err := s.catalogsBetween(known, mark.Time)
		if err != nil {
			return err
		}
		s.mu.catalogs = append(s.mu.catalogs, between...)
	}
	if err := openBranches(s, old, next, len(written.keys) == 0); err != nil {
		return err
	}
	s.mu.catalogs = append(s.mu.catalogs, next)
	s.tables.Clear() // of relations that were replaced, and of drafts
	if s.mu.read.applied++; s.mu.read.applied%definitionsPerFlush == 0 {
		s.threads.Go(s.keepCatalog)
	}
	if written.touchesVectorIndex(old, next) {
		s.vectors.Wake()
	}
	if n := len(s.mu.catalogs); n > catalogsKept {
		s.mu.catalogs = slices.Clone(s.mu.catalogs[n-catalogsKept:])
	}
	return nil
}

// catalogsBetween reads those between two versions that somebody may still read by. There are some
// at a start, and when another shard has sent its catalog.
func (s *Shard) catalogsBetween(known, next hlc.Timestamp) ([]*catalog.Catalog, error) {
	var found []*catalog.Catalog
	for len(found) < catalogsKept {
		c, err := s.catalogBelow(next, known)
		if err != nil && !errors.Is(err, storage.ErrTooOld) {
			return nil, err
		}
		if c == nil {
			break
		}
		found, next = append(found, c), hlc.Timestamp(c.Version())
	}
	slices.Reverse(found)
	return found, nil
}

// catalogBelow reads the newest catalog below a version, nil if it is known.
func (s *Shard) catalogBelow(next, known hlc.Timestamp) (*catalog.Catalog, error) {
	sn := s.store().Snapshot(next-1, skipIntents)
	defer sn.Close()
	mark, ok, err := sn.Get(catalogMark)
	if err != nil || !ok || mark.Time <= known {
		return nil, err
	}
	return s.readCatalog(sn, mark.Time)
}

// rowsRead tell when the relations of a catalog were written. Another one has those as they are that
// were written at the same time there.
type rowsRead struct {
	catalog *catalog.Catalog
	written map[string]hlc.Timestamp // by key
	applied int                      // definitions that were applied row by row since
}

// readCatalog reads a catalog, but for the relations that it shares with the one read before. mu is held.
func (s *Shard) readCatalog(sn *storage.Snapshot, version hlc.Timestamp) (*catalog.Catalog, error) {
	var rows [][2][]byte
	before, written := s.mu.read, map[string]hlc.Timestamp{}
	it := sn.Scan([]byte{tablecodec.CatalogTag}, []byte{tablecodec.CatalogTag + 1}, false)
	for it.Next() {
		v := it.Version()
		row := [2][]byte{slices.Clone(v.Key[1:])}
		if at, ok := before.written[string(row[0])]; !ok || at != v.Time {
			row[1] = slices.Clone(v.Value)
		}
		if catalog.IsRelation(row[0]) {
			written[string(row[0])] = v.Time
		}
		rows = append(rows, row)
	}
	if err := it.Close(); err != nil {
		return nil, err
	}
	load := catalog.Load
	if before.catalog != nil {
		load = before.catalog.LoadBeside
	}
	c, err := load(uint64(version), pairs(rows))
	if err != nil {
		return nil, err
	}
	c = s.withVirtual(c)
	s.mu.read = rowsRead{catalog: c, written: written}
	return c, nil
}

// loadStatistics puts the statistics of a snapshot into the newest catalog, of which nothing
// else has changed.
func (s *Shard) loadStatistics(sn *storage.Snapshot) error {
	lo := []byte{tablecodec.CatalogTag, catalog.StatisticsKey}
	var rows [][2][]byte
	it := sn.Scan(lo, tablecodec.PrefixEnd(lo), false)
	for it.Next() {
		v := it.Version()
		rows = append(rows, [2][]byte{slices.Clone(v.Key[1:]), slices.Clone(v.Value)})
	}
	if err := it.Close(); err != nil {
		return err
	}
	last := len(s.mu.catalogs) - 1
	c, err := s.mu.catalogs[last].WithStatistics(pairs(rows))
	if err == nil {
		s.mu.catalogs = append(slices.Clone(s.mu.catalogs[:last]), c)
	}
	return err
}

func pairs(rows [][2][]byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		for _, r := range rows {
			if !yield(r[0], r[1]) {
				return
			}
		}
	}
}

// catalogAt is the catalog that a snapshot at ts sees; nil before the first one.
func (s *Shard) catalogAt(ts hlc.Timestamp) *catalog.Catalog {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.mu.catalogs) - 1; i >= 0; i-- {
		if hlc.Timestamp(s.mu.catalogs[i].Version()) <= ts {
			return s.mu.catalogs[i]
		}
	}
	return nil
}

// catalogOf is catalogAt for the snapshot of a statement, which may be older than all catalogs that are
// kept: its own is read again then.
func (s *Shard) catalogOf(at hlc.Timestamp) *catalog.Catalog {
	if c := s.catalogAt(at); c != nil || s.Catalog() == nil {
		return c
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	sn := s.store().Snapshot(at, skipIntents)
	defer sn.Close()
	mark, ok, err := sn.Get(catalogMark)
	if err != nil || !ok {
		return nil // the statement hears that its snapshot is too old
	}
	if i := slices.IndexFunc(s.mu.older, func(c *catalog.Catalog) bool { return c.Version() == uint64(mark.Time) }); i >= 0 {
		return s.mu.older[i]
	}
	c, err := s.readCatalog(sn, mark.Time)
	if err != nil {
		return nil
	}
	s.mu.older = append(s.mu.older[max(0, len(s.mu.older)-catalogsKept+1):], c)
	return c
}

// catalogsAbove lists the catalogs that are younger than ts, oldest first.
func (s *Shard) catalogsAbove(ts hlc.Timestamp) []*catalog.Catalog {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, c := range s.mu.catalogs {
		if hlc.Timestamp(c.Version()) > ts {
			return slices.Clone(s.mu.catalogs[i:])
		}
	}
	return nil
}

// Catalog is the newest applied catalog, nil before the shard is set up.
func (s *Shard) Catalog() *catalog.Catalog {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.mu.catalogs); n > 0 {
		return s.mu.catalogs[n-1]
	}
	return nil
}

// WaitCatalog returns the catalog once there is one.
func (s *Shard) WaitCatalog(ctx context.Context) (*catalog.Catalog, error) {
	err := s.pipeline.Wait(ctx, func() (bool, error) { return len(s.mu.catalogs) > 0, nil })
	return s.Catalog(), err
}

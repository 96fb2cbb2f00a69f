package catalogcache

import (
	"bytes"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// lastRead is the catalog for which all rows were last read. The next one shares its objects where their
// rows have the same timestamps.
type lastRead struct {
	catalog *catalog.Catalog
	rows    []rowTime // ascending by key
	applied int       // DDL commits since
}

type rowTime struct {
	key []byte
	at  hlc.Timestamp
}

// scan calls each with the catalog's rows in a snapshot, and whether the last read had the same. value is valid until
// each returns. scan returns the rows' timestamps, and the keys that only the last read had.
func (r *lastRead) scan(sn *storage.Snapshot, each func(key, value []byte, same bool)) (rows []rowTime, gone [][]byte, err error) {
	before, rows := r.rows, make([]rowTime, 0, len(r.rows))
	it := sn.Scan([]byte{tablecodec.CatalogTag}, []byte{tablecodec.CatalogTag + 1}, false)
	for it.Next() {
		v := it.Version()
		row, same := rowTime{v.Key[1:], v.Time}, false
		for ; len(before) > 0 && bytes.Compare(before[0].key, row.key) < 0; before = before[1:] {
			gone = append(gone, before[0].key)
		}
		if len(before) > 0 && bytes.Equal(before[0].key, row.key) {
			row.key, same, before = before[0].key, before[0].at == row.at, before[1:]
		} else {
			row.key = slices.Clone(row.key)
		}
		rows = append(rows, row)
		each(row.key, v.Value, same)
	}
	for _, row := range before {
		gone = append(gone, row.key)
	}
	return rows, gone, it.Close()
}

// readAll loads a catalog, and decodes only the relations that differ from those of the last read.
func (c *Cache) readAll(sn *storage.Snapshot, version hlc.Timestamp) (*catalog.Catalog, error) {
	var rows [][2][]byte
	times, _, err := c.read.scan(sn, func(key, value []byte, same bool) {
		if same && catalog.IsRelation(key) {
			value = nil
		}
		rows = append(rows, [2][]byte{key, slices.Clone(value)})
	})
	if err != nil {
		return nil, err
	}
	load := catalog.Load
	if c.read.catalog != nil {
		load = c.read.catalog.LoadBeside
	}
	cat, err := load(uint64(version), pairs(rows))
	if err != nil {
		return nil, err
	}
	cat = c.withVirtual(cat)
	c.read = lastRead{catalog: cat, rows: times}
	return cat, nil
}

// readOlder is readAll for a version that is not the newest. It edits the last read catalog, so the two also share
// their maps, and a version costs little more than a scan of the rows.
func (c *Cache) readOlder(sn *storage.Snapshot, version hlc.Timestamp) (*catalog.Catalog, error) {
	if c.read.catalog == nil {
		return c.readAll(sn, version)
	}
	var changes []catalog.Change
	times, gone, err := c.read.scan(sn, func(key, value []byte, same bool) {
		if !same {
			changes = append(changes, catalog.Change{Key: key, Value: slices.Clone(value)})
		}
	})
	if err != nil {
		return nil, err
	}
	for _, key := range gone {
		changes = append(changes, catalog.Change{Key: key})
	}
	slices.SortFunc(changes, func(a, b catalog.Change) int { return bytes.Compare(a.Key, b.Key) })
	cat, err := c.read.catalog.Apply(uint64(version), changes)
	if err != nil {
		return c.readAll(sn, version) // which reports whatever is damaged
	}
	c.read = lastRead{catalog: cat, rows: times}
	return cat, nil
}

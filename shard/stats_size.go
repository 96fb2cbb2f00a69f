package shard

import (
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Size implements PostgreSQL's size functions. A database's size is that of the whole store on disk, and a
// relation's is what this shard stores of it. ok is false for an unknown relation.
func (q *sequences) Size(function string, args []types.Value) (bytes int64, ok bool, err error) {
	switch function {
	case "pg_database_size":
		return int64(q.e.store().Stats().DiskBytes), true, nil
	case "pg_tablespace_size":
		return 0, true, nil
	}
	rel, ok := q.cat.ByOID(types.OID(args[0].AsInt()))
	if !ok || rel.Local() || len(args) > 1 && args[1].AsText() != "main" {
		return 0, ok, nil
	}
	for _, prefix := range prefixesOf(q.cat, rel, function) {
		n, err := q.e.bytesUnder(prefix)
		if err != nil {
			return 0, false, sqlError(err)
		}
		bytes += n
	}
	return bytes, true, nil
}

// prefixesOf returns the key prefixes that a size function counts for a relation. An index counts its entries and
// its global unique index's table. A primary key usually has no entries, because each unit's rows are stored in its
// order.
func prefixesOf(cat *catalog.Catalog, rel *catalog.Relation, function string) (prefixes [][]byte) {
	var indexes []*catalog.Index
	if function != "pg_indexes_size" {
		prefixes = append(prefixes, tablecodec.TablePrefix(rel.StorageID()))
		if table, ok := cat.ByOID(rel.Parent); ok && rel.Kind == catalog.KindIndex {
			if x, ok := table.IndexByOID(rel.OID); ok {
				indexes = append(indexes, x)
			}
		}
	}
	if function == "pg_indexes_size" || function == "pg_total_relation_size" {
		indexes = append(indexes, rel.AllIndexes()...)
	}
	for _, x := range indexes {
		prefixes = append(prefixes, tablecodec.IndexPrefix(x.StorageID()))
		if keys, ok := cat.ByOID(x.Global); ok {
			prefixes = append(prefixes, tablecodec.TablePrefix(keys.StorageID()))
		}
	}
	return prefixes
}

// countedBytes is the size up to which a relation is measured by reading its keys and values. File sizes
// understate a small relation, most of which may not be flushed yet.
var countedBytes = threshold.Of("shard.countedBytes", 32<<20, 256, 64<<10)

// bytesUnder estimates the size of the keys with a prefix: their bytes in the store's files or, for a small
// range, the length of its live keys and values if that is more.
func (s *Shard) bytesUnder(prefix []byte) (int64, error) {
	flushed, err := s.store().Size(prefix, tablecodec.PrefixEnd(prefix))
	if err != nil || flushed >= uint64(countedBytes) {
		return int64(flushed), err
	}
	sn := s.store().Snapshot(s.store().Visible(), skipIntents)
	defer sn.Close()
	it, counted := sn.Scan(prefix, tablecodec.PrefixEnd(prefix), false), 0
	for counted < countedBytes && it.Next() {
		v := it.Version()
		counted += len(v.Key) + len(v.Value)
	}
	if counted == 0 { // file sizes are estimated by blocks, which may belong to a neighbour
		return 0, it.Close()
	}
	return max(int64(flushed), int64(counted)), it.Close()
}

package shard

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Every shard has the catalog and the rows of reference tables. A joining shard copies both from another
// shard, and they replace what it has: its own initial catalog, and earlier copies, from which the sender may
// since have deleted rows and collected the tombstones.

// errJoined refuses to drop the catalog or reference tables of a shard that has joined, and so serves them.
var errJoined = types.Errorf("55000", "the shard has joined the cluster already")

// CatalogRanges returns the key range of the catalog's rows, and that of the mark key, whose update makes a
// shard reload the catalog.
func CatalogRanges() (rows, mark [][2][]byte) {
	return [][2][]byte{{[]byte{tablecodec.CatalogTag}, []byte{tablecodec.CatalogTag + 1}}}, [][2][]byte{{catalogcache.MarkKey, []byte{catalogcache.MarkKey[0] + 1}}}
}

// KeepCatalog deletes every catalog row whose key is not among those that another shard has sent.
func (s *Shard) KeepCatalog(ctx context.Context, sent map[string]struct{}) error {
	d := &unitDrop{s: s, common: true, limit: throttle.New(0)}
	rows, _ := CatalogRanges()
	it := s.ExportUnits(rows[0][0], rows[0][1])
	defer it.Close()
	var last []byte
	for it.Next() {
		key := it.Version().Key
		if _, ok := sent[string(key)]; ok || bytes.Equal(key, last) {
			continue
		}
		last = append(last[:0], key...)
		d.b.DeleteRange(last, append(slices.Clone(last), 0))
	}
	if err := it.Err(); err != nil {
		return err
	}
	return d.flush(ctx)
}

// ReferenceTables returns, for each reference table, the unit that stands for its rows and the timestamp of
// its current definition. Former storage, whose rows a pin or a snapshot may still need, has hlc.Max.
func (s *Shard) ReferenceTables() (map[placement.Unit]hlc.Timestamp, error) {
	out := map[placement.Unit]hlc.Timestamp{}
	cat := s.Catalog()
	if cat == nil {
		return out, nil
	}
	sn := s.store().Snapshot(s.Visible(), skipIntents)
	defer sn.Close()
	for rel := range cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Virtual || rel.Placement.Strategy != catalog.Reference {
			continue
		}
		row, _, err := sn.Get(append([]byte{tablecodec.CatalogTag}, catalog.RelationKey(rel.OID)...))
		if err != nil {
			return nil, err
		}
		out[placement.Unit{Space: rel.Space()}] = row.Time
	}
	dropped, err := formerTables(s)
	for _, rel := range dropped {
		if rel.Placement.Strategy == catalog.Reference {
			out[placement.Unit{Space: rel.Space()}] = hlc.Max
		}
	}
	return out, err
}

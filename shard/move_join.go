package shard

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/throttle"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// The catalog and the rows of reference tables are on every shard. One that joins takes both
// from another one, in the place of what it has: its own first catalog, and what it was sent
// before, of which the other one may have removed something since and forgotten that.

// errJoined refuses to remove what others read and write here.
var errJoined = types.Errorf("55000", "the shard has joined the cluster already")

// CatalogRanges are the keys of the catalog, and the one that has it read anew.
func CatalogRanges() (rows, mark [][2][]byte) {
	return [][2][]byte{{[]byte{tablecodec.CatalogTag}, []byte{tablecodec.CatalogTag + 1}}}, [][2][]byte{{catalogcache.MarkKey, []byte{catalogcache.MarkKey[0] + 1}}}
}

// KeepCatalog removes the catalog's rows but those whose keys another shard has sent.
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

// ReferenceTables gives the unit that stands for the rows of each reference table, and since when
// the table is defined as it is. Former storage, whose rows a pin or a snapshot may need, has hlc.Max.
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

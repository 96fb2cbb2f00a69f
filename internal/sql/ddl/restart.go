package ddl

import (
	"maps"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// renewCounters gives each sequence that a statement restarts a new storage id, under which its
// position is kept from then on. The former position stays, so a rollback returns to it, and what
// routers have cached of it is not used after the commit.
func renewCounters(before *catalog.Catalog, edit *catalog.Edit, fills []Fill) error {
	for _, f := range fills {
		if f.Kind != SetSequence {
			continue
		}
		_, existed := before.ByOID(f.Table)
		seq, ok := edit.Catalog().ByOID(f.Table)
		if !existed || !ok {
			continue
		}
		next := seq.Clone()
		next.Storage = catalog.StorageID(edit.NextOID())
		if err := edit.ReplaceRelation(next); err != nil {
			return err
		}
		for _, sharer := range edit.Catalog().Sharers(types.OID(seq.StorageID())) {
			d := edit.Catalog().In(sharer.Database).Database()
			branch := *d.Branch
			branch.Sequences = maps.Clone(branch.Sequences)
			branch.Sequences[sharer.OID], d.Branch = types.OID(next.Storage), &branch
			edit.PutDatabase(d)
		}
	}
	return nil
}

package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/conform"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// repairBranchTable repairs a table of a branch whose creation this shard has lost, and does nothing for other
// tables. Such a table reads its parent's rows and index entries as of the branch point, and on this shard those
// lack every lost schema change. If the table cannot read them as they are stored, it gets its own converted copy
// of the rows, and the repair reports that as damage.
func (c *catalogRepair) repairBranchTable(ctx context.Context, rel *catalog.Relation) error {
	parent, inherits := c.before.ByOID(c.after.BaseOf(rel))
	if _, known := c.before.ByOID(rel.OID); known || !inherits || !stored(rel) || rel.Hidden || rel.Partitioned() || c.truncated(parent, rel) {
		return nil
	}
	from, err := c.t.e.table(ctx, c.before, parent)
	if err != nil {
		return err
	}
	to, err := c.t.e.table(ctx, c.after, rel)
	if err != nil {
		return err
	}
	branch := c.after.BranchOf(rel)
	now, _ := c.after.ByOID(parent.OID)
	convert := conform.New(ctx, c.after, typesInBranch(from.Types, now, branch.Tables[rel.OID]), to.Table, c.t.e.o.NextRowID)
	if !convert.Retypes() && len(convert.Computed()) == 0 && sharesStorage(branch, parent, rel) {
		return nil
	}
	c.noteDamage(rel, shardproto.RebuiltBranch, "the table was rebuilt from the parent's rows, so the branch cannot be compared or merged")
	if err := c.hideInherited(ctx, branch, rel); err != nil {
		return err
	}
	err = c.rewrite(ctx, from, to, convert)
	c.damage = append(c.damage, convert.Damage()...)
	return err
}

// typesInBranch returns the column types with which a branch decodes its parent's stored rows. A branch has
// its own copy of each user-defined type, with the same stored form, and that copy replaces the original.
// now is the parent's present definition, or nil if it was dropped.
func typesInBranch(stored []types.Type, now *catalog.Relation, inherited catalog.BranchTable) []types.Type {
	own := slices.Clone(stored)
	for i, t := range own {
		if types.IsUserDefined(t.OID) && i < len(inherited.Columns) && (now == nil || now.Columns[i].Type == t) {
			own[i] = inherited.Columns[i].Type
		}
	}
	return own
}

// truncated reports whether a lost TRUNCATE emptied a branch's table, or its parent before the branch point.
// Storage ids and OIDs come from one counter, so comparing them shows the order.
func (c *catalogRepair) truncated(parent, rel *catalog.Relation) bool {
	forked := catalog.StorageID(rel.OID)
	now, kept := c.after.ByOID(parent.OID)
	return rel.Emptied > forked || kept && now.Emptied != parent.Emptied && now.Emptied < forked
}

// sharesStorage reports whether a branch's table can read its rows and all its index entries from where this
// shard stores those of parent.
func sharesStorage(branch *catalog.Branch, parent, rel *catalog.Relation) bool {
	lacking := func(x *catalog.Index) bool {
		base := catalog.StorageID(branch.Indexes[types.OID(x.StorageID())])
		serves := func(y *catalog.Index) bool { return y.StorageID() == base && hasEntriesOf(y, x) }
		return !x.IsVector() && !slices.ContainsFunc(parent.StoredIndexes(), serves)
	}
	return rel.StorageID() == catalog.StorageID(rel.OID) && branch.Tables[rel.OID].BaseStorage() == parent.StorageID() &&
		samePlace(parent, rel) && parent.Placement.Generation == rel.Placement.Generation && !slices.ContainsFunc(rel.StoredIndexes(), lacking)
}

// hideInherited writes a tombstone over each row and index entry that a branch's table inherits. The store
// has no overlay for the branch until the catalog commits, so the keys are read from the parent.
func (c *catalogRepair) hideInherited(ctx context.Context, branch *catalog.Branch, rel *catalog.Relation) error {
	prefixes := [][2][]byte{{tablecodec.TablePrefix(branch.Tables[rel.OID].BaseStorage()), tablecodec.TablePrefix(catalog.StorageID(rel.OID))}}
	for _, x := range rel.StoredIndexes() {
		if base, ok := branch.Indexes[types.OID(x.StorageID())]; ok {
			prefixes = append(prefixes, [2][]byte{tablecodec.IndexPrefix(catalog.StorageID(base)), tablecodec.IndexPrefix(x.StorageID())})
		}
	}
	for _, p := range prefixes {
		if err := c.hide(ctx, p[0], p[1]); err != nil {
			return err
		}
	}
	return nil
}

func (c *catalogRepair) hide(ctx context.Context, base, own []byte) error {
	s, err := c.t.newestSource(ctx)
	if err != nil {
		return err
	}
	defer s.r.close()
	it := s.view().Scan(base, tablecodec.PrefixEnd(base), false)
	defer it.Close()
	for it.Next() {
		if err := c.t.admitDelete(); err != nil {
			return err
		}
		if err := c.t.tx.DeleteMoved(slices.Concat(own, it.Row().Key[len(base):]), it.Row().Written); err != nil {
			return err
		}
	}
	return it.Err()
}

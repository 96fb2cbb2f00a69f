package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// SpreadWrites are the written relations whose writes need a router: a key that must be
// unique over all shards, or a foreign key whose other rows may be on another shard. Where
// one of a statement's foreign keys needs the router, it looks after all of them, so that
// each is looked after in one place.
func SpreadWrites(env binder.Env, root ir.Node) map[*catalog.Relation]bool {
	out := make(map[*catalog.Relation]bool)
	var watched []*catalog.Relation
	ir.EachNode(root, func(n ir.Node) bool {
		rel, _ := ir.WrittenRelation(n)
		if rel == nil {
			return true
		}
		if len(ir.WatchesOf(n)) > 0 {
			watched = append(watched, rel)
		}
		if isChanging(env, rel) {
			out[rel] = true
		}
		// Shards enforce the keys of writes that are not spread, whatever the replication role.
		if ir.TriggersOf(n) != nil || rel.Kind == catalog.KindView || rel.Partitioned() || env.Replica && hasForeignKeys(rel) || !keysStayLocal(rel, n) || !watchesStayLocal(env, rel, n) {
			out[rel] = true
		}
		return true
	})
	if len(out) > 0 || len(watched) > 1 { // all are checked together when the statement ends
		for _, rel := range watched {
			out[rel] = true
		}
	}
	return out
}

// isChanging reports whether the session must see each row of a table that is changed.
func isChanging(env binder.Env, rel *catalog.Relation) bool {
	return slices.Contains(env.Changing, rel.OID) || rel.Partition != nil && len(env.Changing) > 0
}

// hasForeignKeys reports whether a table can be on either side of a foreign key.
func hasForeignKeys(rel *catalog.Relation) bool {
	return rel.Partition != nil || len(rel.Referenced) > 0 || slices.ContainsFunc(rel.Constraints, func(k catalog.Constraint) bool { return k.Kind == 'f' })
}

// keysStayLocal tells whether a change leaves the unique keys alone that are held up over all
// shards: there are none, or an UPDATE changes neither them nor the row's place. n nil is any
// change.
func keysStayLocal(rel *catalog.Relation, n ir.Node) bool {
	if rel.Placement.Strategy == catalog.Vector || rel.Placement.Shadow != 0 { // a router writes the shadow
		return false
	}
	u, _ := n.(*ir.Update)
	if u != nil && ir.MovesRow(u) {
		u = nil
	}
	for _, x := range rel.AllIndexes() {
		if x.Global != 0 && (u == nil || touches(u, rel, x)) {
			return false
		}
	}
	return true
}

// touches tells whether an UPDATE sets what an index's entry, or the row's primary key, is
// made of.
func touches(u *ir.Update, rel *catalog.Relation, x *catalog.Index) bool {
	pk, _ := rel.PrimaryKey.Columns()
	nums, plain := x.Columns()
	return !plain || x.Where != "" || slices.ContainsFunc(u.Set, func(a ir.Assign) bool {
		num := int16(a.Attr + 1)
		return slices.Contains(nums, num) || slices.Contains(pk, num)
	})
}

// watchesStayLocal tells whether the shard of each changed row can look after all foreign
// keys that the change concerns.
func watchesStayLocal(env binder.Env, rel *catalog.Relation, n ir.Node) bool {
	if u, ok := n.(*ir.Update); ok && ir.MovesRow(u) { // on its way a row is deleted and inserted
		return rel.Partition == nil && len(rel.Referenced) == 0 && !slices.ContainsFunc(rel.Constraints, func(k catalog.Constraint) bool { return k.Followed() })
	}
	seen := map[*catalog.Constraint]bool{}
	for _, w := range ir.WatchesOf(n) {
		change := ir.Change{Kind: 'd'}
		if u, ok := n.(*ir.Update); ok {
			change = ir.UpdateOf(u.Set)
		}
		if w.Child.OID == w.Parent.OID || !staysLocal(env, w.ForeignKey, w.Side, change, seen) {
			return false
		}
	}
	return true
}

// staysLocal tells whether a shard can look after a foreign key: the rows of the other side
// are there and can be changed there. seen are the keys that were looked at on the way.
func staysLocal(env binder.Env, k *ir.ForeignKey, side ir.Side, w ir.Change, seen map[*catalog.Constraint]bool) bool {
	if k.Deferrable || k.Child.Partitioned() || k.Parent.Partitioned() || !ReferenceOnOneShard(k.Child, k.Columns, k.Parent, k.RefColumns) {
		return false
	}
	if side == ir.ChildSide || seen[k.Constraint] {
		return true
	}
	seen[k.Constraint] = true
	action := k.OnUpdate
	if w.Kind == 'd' {
		action = k.OnDelete
	}
	var next ir.Change
	switch {
	case action == "cascade" && w.Kind == 'd':
		next = ir.Change{Kind: 'd'}
	case action == "cascade":
		next = ir.Change{Kind: 'u', Set: k.Columns}
	case action == "set null", action == "set default":
		next = ir.Change{Kind: 'u', Set: k.Columns}
	default:
		return true
	}
	if len(k.Child.Triggers) > 0 || isChanging(env, k.Child) || !keysStayLocal(k.Child, nil) || next.Kind == 'u' && (ir.MovesColumns(k.Child, next.Set) || binder.ChecksNeedSession(env, k.Child)) {
		return false
	}
	ok := true
	binder.ForeignKeys(env.Catalog, k.Child, func(further *ir.ForeignKey, side ir.Side) {
		if next.Concerns(k.Child, further, side) && (further.Child.OID == further.Parent.OID || !staysLocal(env, further, side, next, seen)) {
			ok = false
		}
	})
	return ok
}

// ReferenceOnOneShard tells whether the row that a foreign key points at is on the shard of
// the row that points: in a table that every shard has, in the same slot, or by equal shard keys. A row of the
// first kind goes on every shard, and each looks after the rows there that point to it.
func ReferenceOnOneShard(child *catalog.Relation, columns []int16, parent *catalog.Relation, refs []int16) bool {
	switch {
	case parent.Placement.Strategy == catalog.Reference:
		return true
	case parent.Home() != 0 && parent.Home() == child.Home():
		return true
	case !ir.HashPlaced(child) || !ir.HashPlaced(parent) || child.Placement.ColocationGroup() != parent.Placement.ColocationGroup():
		return false
	}
	for i, num := range child.Placement.KeyColumns {
		at := slices.Index(columns, num)
		if at < 0 || at >= len(refs) || i >= len(parent.Placement.KeyColumns) || refs[at] != parent.Placement.KeyColumns[i] {
			return false
		}
	}
	return true
}

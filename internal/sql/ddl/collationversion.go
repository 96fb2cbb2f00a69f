package ddl

import (
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/types"
)

// collationVersions gives new collations the corrected order of their locale, and refreshes those
// that have an earlier one.
type collationVersions struct{ *applier }

// newestOrder returns the order for a new collation or database.
func newestOrder(order collation.Order) collation.Order {
	if !order.Outdated() {
		return order
	}
	return order.Corrected()
}

// markCorrected records that the predefined collations of some tags have version 2.
func (v collationVersions) markCorrected(tags ...string) {
	database := v.cat().Database()
	for _, tag := range tags {
		if !slices.Contains(database.Corrected, tag) {
			database.Corrected = append(slices.Clip(database.Corrected), tag)
			v.edit.PutDatabase(database)
		}
	}
}

// markFirstUses gives version 2 to the predefined collations that the statement is the first to use. An
// import keeps the versions of its source instead.
func (v collationVersions) markFirstUses(stmt sql.Statement) {
	if _, imports := stmt.(*sql.ImportCatalog); imports {
		return
	}
	changed, domains := v.edit.Relations(), v.edit.Domains()
	for _, tag := range slices.Sorted(maps.Keys(collation.Outdated())) {
		names := collation.Outdated()[tag]
		if !slices.Contains(v.cat().Database().Corrected, tag) &&
			(slices.ContainsFunc(changed, func(r *catalog.Relation) bool { return r.NamesCollation(names...) }) ||
				slices.ContainsFunc(domains, func(d *catalog.Domain) bool { return d.NamesCollation(names...) })) &&
			!v.before.NamesCollation(names...) {
			v.markCorrected(tag)
		}
	}
}

// adopt takes over the versions of an import's source, unless the target's objects have version 1.
func (v collationVersions) adopt(source catalog.Database) {
	for _, tag := range source.Corrected {
		if !v.cat().NamesCollation(collation.Outdated()[tag]...) {
			v.markCorrected(tag)
		}
	}
}

// refreshCollation is ALTER COLLATION … REFRESH VERSION. It also covers the collations that must have
// the same order: those of the same name, and the predefined ones of the same locale.
func (v collationVersions) refreshCollation(name sql.Name) error {
	d, bare := collationDefiner(v), name[len(name)-1]
	predefined, isPredefined := collation.Find(bare)
	i, own := d.find(name)
	owner := catalog.SuperuserOID
	switch {
	case own:
		owner = d.all()[i].Owner
	case !isPredefined || len(name) > 1 && name[len(name)-2] != "pg_catalog":
		return types.Errorf("42704", "collation %q for encoding \"UTF8\" does not exist", name.String())
	case bare == "default":
		return types.Errorf("0A000", "cannot refresh version of default collation").WithHint("Use ALTER DATABASE ... REFRESH COLLATION VERSION instead.")
	}
	order, _ := v.cat().OrderOf(bare)
	if err := v.owns(owner, "collation", bare); err != nil || !v.announce(order) {
		return err
	}
	names := []string{bare}
	if isPredefined && predefined.Order == order {
		if err := v.owns(catalog.SuperuserOID, "collation", bare); err != nil {
			return err
		}
		names = collation.Outdated()[order.Tag]
		v.markCorrected(order.Tag)
	}
	all := d.all()
	for i := range all {
		if slices.Contains(names, all[i].Name) {
			all[i].Order = all[i].Order.Corrected()
			d.store(all)
		}
	}
	return v.rebuild(func(r *catalog.Relation) bool { return r.NamesCollation(names...) })
}

// refreshDatabase is ALTER DATABASE … REFRESH COLLATION VERSION.
func (v collationVersions) refreshDatabase(name string) error {
	database, err := v.ownDatabase(name)
	if err == nil && database.Locale.Order.Outdated() && database.OID != v.cat().Database().OID {
		return notYet("refreshing the collation of another database", "Connect to that database: the statement rebuilds its indexes.")
	}
	if err != nil || !v.announce(database.Locale.Order) {
		return err
	}
	database.Locale.Order = database.Locale.Order.Corrected()
	v.edit.PutDatabase(database)
	return v.rebuild(func(r *catalog.Relation) bool { return !r.Local() })
}

// announce tells the client whether a refresh changes an order, and returns that.
func (v collationVersions) announce(order collation.Order) (changes bool) {
	if !order.Outdated() {
		v.notice("00000", "version has not changed")
		return false
	}
	v.notice("00000", "changing version from 1 to 2")
	return true
}

// rebuild renews, in the same transaction, the index entries that an order may have decided. It drops
// the companions, which settleOrders makes again with the new keys.
func (v collationVersions) rebuild(affected func(*catalog.Relation) bool) error {
	for _, r := range slices.Collect(v.cat().Relations()) {
		if r.Kind != catalog.KindTable || r.Hidden || r.RegionState() || r.Partitioned() || !affected(r) {
			continue
		}
		next := r.Clone()
		for _, x := range slices.Clone(next.Indexes) {
			computed := x.Where != "" || slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Expr != "" })
			switch {
			case x.Sorts != "":
				v.dropIndexOf(next, x.OID)
			case computed && x.Backfilled() && !x.Filling:
				v.fill(Fill{Kind: DropIndex, Table: r.OID, Index: x.OID})
				v.fill(Fill{Kind: FillIndex, Table: r.OID, Index: x.OID})
				if x.Global != 0 {
					v.fill(Fill{Kind: FillEmpty, Table: x.Global})
					v.fill(Fill{Kind: FillKeys, Table: r.OID, Index: x.OID})
				}
			}
		}
		if err := v.edit.ReplaceRelation(next); err != nil {
			return err
		}
	}
	return nil
}

package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Replicable refuses a statement that updates or deletes rows of a published table if subscribers
// could not find those rows.
func Replicable(cat *catalog.Catalog, permissions []*Permission) error {
	for _, pub := range cat.Database().Publications {
		for _, p := range permissions {
			member, published := cat.Publishes(pub, p.Rel)
			if pub.ByName { // a new table's key may have an omitted name: that stops the subscriber, not the writer
				member.Columns = nil
			}
			var err error
			switch {
			case !published:
			case len(p.updated) > 0 && strings.Contains(pub.Actions, "U"):
				err = checkIdentity(p.Rel, member, "update", "updates")
			case strings.Contains(p.Letters, "d") && strings.Contains(pub.Actions, "D"):
				err = checkIdentity(p.Rel, member, "delete from", "deletes")
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func checkIdentity(rel *catalog.Relation, member catalog.PublishedTable, verb, changes string) error {
	kind, key := rel.Identity()
	if kind == catalog.IdentityNothing {
		return types.Errorf("55000", "cannot %s table %q because it does not have a replica identity and publishes %s", verb, rel.Name, changes).
			WithHint("Set REPLICA IDENTITY with ALTER TABLE.")
	}
	if key != nil && member.Columns != nil && slices.ContainsFunc(key.Keys, func(k catalog.IndexKey) bool { return !slices.Contains(member.Columns, k.Column) }) {
		return types.Errorf("42P10", "cannot %s table %q", verb, rel.Name).
			WithDetail("Column list used by the publication does not cover the replica identity.")
	}
	return nil
}

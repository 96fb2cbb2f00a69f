package backup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/types"
)

// omittedIndexes has the unique indexes that a restore leaves out, by their OIDs in the backup. Rows can share the key
// of an outdated index, and would not load with it. A restore that meets such rows begins again without the index.
type omittedIndexes map[types.OID]bool

// removeFrom takes the indexes out of a database's definitions.
func (o omittedIndexes) removeFrom(objects *catalogcopy.Objects) {
	for _, rel := range objects.Relations {
		rel.Indexes = slices.DeleteFunc(rel.Indexes, func(x *catalog.Index) bool { return o[x.OID] })
	}
}

// addViolated adds the outdated index that has refused a row of a database, and returns a notice for the user. It
// returns false if err is any other error.
func (o omittedIndexes) addViolated(cat *catalog.Catalog, err error) (notice string, added bool) {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || refusal.Code != "23505" {
		return "", false
	}
	for rel := range cat.Relations() {
		// A table that is loaded in parts is in another schema meanwhile.
		_, schemaExists := cat.Schema(refusal.SchemaName)
		inSchema := rel.Schema == refusal.SchemaName || !schemaExists
		if rel.Name != refusal.TableName || !inSchema {
			continue
		}
		for _, x := range rel.Indexes {
			if x.Name == refusal.ConstraintName && mayBeOutdated(x) && !o[x.OID] {
				o.addWithPartitions(cat, rel, x)
				return fmt.Sprintf("the unique index %q of table %s.%s is left out, because rows share a key: %s Change them, and create it again on %s",
					x.Name, rel.Schema, rel.Name, refusal.Detail, describeKeys(rel, x)), true
			}
		}
	}
	return "", false
}

// addWithPartitions adds an index, and those like it in the other tables of its partition tree.
func (o omittedIndexes) addWithPartitions(cat *catalog.Catalog, rel *catalog.Relation, x *catalog.Index) {
	root := rel
	if ancestors := cat.Ancestors(rel); len(ancestors) > 0 {
		root = ancestors[len(ancestors)-1]
	}
	for _, member := range append(cat.Descendants(root), root) {
		for _, y := range member.Indexes {
			if y.Unique && describeKeys(member, y) == describeKeys(rel, x) {
				o[y.OID] = true
			}
		}
	}
}

func mayBeOutdated(x *catalog.Index) bool {
	_, plain := x.Columns()
	computed := !plain || x.Where != ""
	return computed && !x.FixedRounding
}

func describeKeys(rel *catalog.Relation, x *catalog.Index) string {
	var keys []string
	for _, key := range x.Keys {
		if key.Column != 0 {
			keys = append(keys, rel.Columns[key.Column-1].Name)
		} else {
			keys = append(keys, key.Shown())
		}
	}
	text := "(" + strings.Join(keys, ", ") + ")"
	if x.Where != "" {
		text += " WHERE " + x.Where
	}
	return text
}

package feed

import (
	"reflect"
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// A reader that replays definitions runs them before the commit's rows. These functions tell whether the definitions
// may refuse a state that the table has had only during the transaction.

// addsUniqueness reports whether a commit has given a table an index by which one row excludes another.
func addsUniqueness(c *Commit, rel *catalog.Relation) bool {
	before, existed := c.Before.ByOID(rel.OID)
	return !existed || addsIndex(before, rel, func(x *catalog.Index) bool { return x.Unique || x.Excludes != nil })
}

// addsRowRules reports whether a commit has given a table anything but NOT NULL that may fail for a single row.
func addsRowRules(c *Commit, rel *catalog.Relation) bool {
	before, existed := c.Before.ByOID(rel.OID)
	if !existed || !reflect.DeepEqual(before.Partition, rel.Partition) {
		return true
	}
	isNewCheck := func(k catalog.Constraint) bool {
		return k.Kind == 'c' && !slices.ContainsFunc(before.Constraints, func(old catalog.Constraint) bool { return old.OID == k.OID })
	}
	hasNewRules := func(column catalog.Column) bool {
		if int(column.Num) > len(before.Columns) {
			return column.Domain != 0 || column.Generated != 0
		}
		old := before.Columns[column.Num-1]
		return old.Domain != column.Domain || old.DomainAt != column.DomainAt
	}
	computes := func(x *catalog.Index) bool {
		_, plain := x.Columns()
		return !plain || x.Where != ""
	}
	return slices.ContainsFunc(rel.Constraints, isNewCheck) || slices.ContainsFunc(rel.Columns, hasNewRules) ||
		addsIndex(before, rel, computes)
}

func addsIndex(before, after *catalog.Relation, chosen func(*catalog.Index) bool) bool {
	return slices.ContainsFunc(after.Indexes, func(x *catalog.Index) bool {
		return chosen(x) && !slices.ContainsFunc(before.Indexes, func(old *catalog.Index) bool { return old.OID == x.OID })
	})
}

// violatesNotNull reports whether a stored row lacks a value that its table requires.
func violatesNotNull(t *tablecodec.Table, stored []byte) (bool, error) {
	row, err := t.Decode(stored, nil)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(t.Rel.Columns, func(c catalog.Column) bool { return c.NotNull && !c.Dropped && row[c.Num-1].IsNull() }), nil
}

package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// changeRanges adds or removes one split point without moving a row. Every range that has rows
// keeps its unit; shards verify that under the table's lock (FillRange).
func (a *applier) changeRanges(rel *catalog.Relation, step Step) error {
	if rel.Placement.Shadow != 0 {
		return errChanging(rel)
	}
	at, err := placement.FindRange(rel, step.Value, nil)
	if err != nil {
		return err
	}
	next := rel.Clone()
	p := &next.Placement
	if p.RangeUnits == nil {
		for i := range len(p.SplitAt) + 1 {
			p.RangeUnits = append(p.RangeUnits, uint32(i))
		}
		p.NextRange = uint32(len(p.RangeUnits))
	}
	i, fill := at.Index, Fill{Kind: FillRange, Table: rel.OID}
	switch step.Kind {
	case SplitRange:
		if at.IsBound {
			return types.Errorf("42710", "table %q is already split at %s", rel.Name, at.Value)
		}
		fill.Value, p.SplitAt = int64(p.RangeUnits[i]), slices.Insert(p.SplitAt, i, at.Value)
		if !step.KeepUpper {
			i++
		}
		p.RangeUnits = slices.Insert(p.RangeUnits, i, p.NextRange)
		p.NextRange++
	case MergeRanges:
		if !at.IsBound {
			return types.Errorf("42704", "table %q is not split at %s", rel.Name, at.Value).WithHint("helios.ranges lists the bounds.")
		}
		p.SplitAt = slices.Delete(p.SplitAt, i-1, i)
		if step.KeepUpper {
			i--
		}
		fill.Value = int64(p.RangeUnits[i])
		p.RangeUnits = slices.Delete(p.RangeUnits, i, i+1)
	default:
		if err := mayDropRanges(rel); err != nil {
			return err
		}
		i = max(i-1, 0) // the range below the bound; the next one takes over its values
		if lower, upper := p.RangeBounds(i); !at.IsBound || step.Bounds != [2]string{lower, upper} {
			return types.Errorf("55000", "the ranges of table %q were changed concurrently", rel.Name)
		}
		fill.Kind, p.DroppedRanges = LockTable, append(p.DroppedRanges, p.RangeUnits[i])
		p.SplitAt, p.RangeUnits = slices.Delete(p.SplitAt, i, i+1), slices.Delete(p.RangeUnits, i, i+1)
	}
	a.fill(fill)
	return a.edit.ReplaceRelation(withStrategy(next))
}

// withStrategy returns a copy of a relation. If that is placed by range, its options name the
// strategy, which then survives the last split point, and list the present split points.
func withStrategy(rel *catalog.Relation) *catalog.Relation {
	next := rel.Clone()
	if rel.Placement.Strategy == catalog.Range {
		rest := slices.DeleteFunc(next.Options, func(o sql.Option) bool { return o.Name == "split_at" || o.Name == "strategy" })
		next.Options = append(RangeOptions(rel.Placement.SplitAt), rest...)
	}
	return next
}

// RangeOptions returns the table options for range placement with these split points.
func RangeOptions(splitAt []string) []sql.Option {
	options := []sql.Option{{Namespace: "helios", Name: "strategy", Value: new(string(catalog.Range))}}
	if len(splitAt) == 0 {
		return options
	}
	items := slices.Clone(splitAt)
	for i, item := range items {
		if strings.ContainsAny(item, `,"`) || item != strings.TrimSpace(item) {
			items[i] = `"` + strings.ReplaceAll(item, `"`, `""`) + `"`
		}
	}
	return append(options, sql.Option{Namespace: "helios", Name: "split_at", Value: new(strings.Join(items, ", "))})
}

// mayDropRanges refuses a table for which dropping a range would have to visit the range's rows.
func mayDropRanges(rel *catalog.Relation) error {
	if len(rel.Referenced) > 0 {
		return types.Errorf("0A000", "cannot drop ranges of table %q: a foreign key references it", rel.Name).
			WithHint("Drop the foreign key, or use DELETE.")
	}
	for _, x := range rel.AllIndexes() {
		if x.Global != 0 {
			return types.Errorf("0A000", "cannot drop ranges of table %q: %q is a global unique index", rel.Name, x.Name).
				WithHint("Add the shard key to that index, or use DELETE.")
		}
	}
	return nil
}

// checkPolicies validates the range policies of the tables that a statement has changed. It also
// refuses a key or a column type that would keep routers from applying an existing policy.
func (a *applier) checkPolicies() error {
	for _, rel := range a.edit.Relations() {
		policy := rel.RangePolicy()
		if policy.IsZero() {
			continue
		}
		switch key := rel.Columns[rel.Placement.KeyColumns[0]-1]; {
		case !slices.Contains([]types.OID{types.DateOID, types.TimestampOID, types.TimestampTZOID}, key.Type.OID):
			return types.Errorf("22023", "helios.range_interval and helios.retention need a shard key of type date, timestamp or timestamptz")
		case key.Type.OID == types.DateOID && !policy.WholeDays():
			return types.Errorf("22023", "helios.range_interval must be whole days for column %q of type date", key.Name)
		}
		if policy.Retention != (types.Interval{}) {
			if err := mayDropRanges(rel); err != nil {
				return types.AsError(err).WithDetail("The table has the option helios.retention.")
			}
		}
		old, existed := a.before.ByOID(rel.OID)
		if !existed || old.RangePolicy() != policy {
			a.change.SetsPolicy = true
		}
	}
	return nil
}

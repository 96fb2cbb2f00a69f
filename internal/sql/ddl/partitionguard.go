package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// guard refuses a statement that would make a partition differ from its parent, or would change a
// partition key. It also notes ONLY and CASCADE for the partitions.
func (d partitioner) guard(stmt sql.Statement) error {
	find := func(name sql.Name) *catalog.Relation {
		if r, err := d.resolve(name); err == nil {
			return r
		}
		return &catalog.Relation{} // the statement reports it
	}
	switch s := stmt.(type) {
	case *sql.AlterTable:
		r := find(s.Name)
		if s.Only {
			d.partitions.only = r.OID
		}
		for i := 0; i < len(s.Cmds) && s.Kind == "table"; i++ {
			d.partitions.cascade = d.partitions.cascade || s.Cmds[i].Cascade
			if err := d.guardCommand(r, &s.Cmds[i]); err != nil {
				return err
			}
		}
	case *sql.CreateIndex:
		r := find(s.Table)
		if s.Only {
			d.partitions.only = r.OID
		}
		if s.Concurrently && r.Partitioned() {
			return types.Errorf("0A000", "cannot create index on partitioned table %q concurrently", r.Name).
				WithHint("Create it ON ONLY the table and concurrently on each partition, and attach those.")
		}
	case *sql.Rename:
		r := find(s.Name)
		if _, ok := r.Column(s.Column); ok && r.Partition != nil {
			return types.Errorf("42P16", "cannot rename inherited column %q", s.Column)
		}
		if k := constraintNamed(r, s.Constraint); k != nil && k.Kind == 'c' && k.Parent != 0 {
			return types.Errorf("42P16", "cannot rename inherited constraint %q", k.Name)
		}
	case *sql.Drop:
		d.partitions.cascade = s.Cascade
		for i := 0; i < len(s.Names) && s.Kind == "index"; i++ {
			if err := d.guardIndex(find(s.Names[i]), s.Concurrently); err != nil {
				return err
			}
		}
	case *sql.DropTrigger:
		if t, ok := find(s.Table).Trigger(s.Name); ok && t.Parent != 0 {
			return types.Errorf("2BP01", "cannot drop trigger %s because the trigger of the partitioned table requires it", t.Name)
		}
	case *sql.RenameTrigger:
		if t, ok := find(s.Table).Trigger(s.Name); ok && t.Parent != 0 {
			return types.Errorf("0A000", "cannot rename trigger %q of a partition", t.Name).WithHint("Rename the trigger on the partitioned table instead.")
		}
	}
	return nil
}

func (d partitioner) guardIndex(r *catalog.Relation, concurrently bool) error {
	if r.Kind != catalog.KindIndex {
		return nil
	}
	table, _ := d.cat().ByOID(r.Parent)
	x, _ := table.IndexByOID(r.OID)
	if above, ok := d.cat().ByOID(x.Parent); ok {
		return types.Errorf("2BP01", "cannot drop index %s because index %s requires it", x.Name, above.Name).
			WithHint("You can drop index %s instead.", above.Name)
	}
	if concurrently && table.Partitioned() {
		return types.Errorf("0A000", "cannot drop partitioned index %q concurrently", x.Name).WithHint("Omit CONCURRENTLY.")
	}
	return nil
}

func (d partitioner) guardCommand(r *catalog.Relation, c *sql.AlterCmd) error {
	col, isColumn := r.Column(c.Name)
	if verb := map[string]string{"drop column": "drop", "alter type": "alter"}[c.Kind]; verb != "" && isColumn {
		if r.Partition != nil {
			return types.Errorf("42P16", "cannot %s inherited column %q", verb, c.Name)
		}
		return checkNotInPartitionKey(r, col, verb)
	}
	if r.Partition == nil {
		return nil
	}
	parent := d.cat().Ancestors(r)[0]
	switch above, _ := parent.Column(c.Name); c.Kind {
	case "add column":
		return types.Errorf("42809", "cannot add column to a partition")
	case "drop expression":
		return types.Errorf("42P16", "cannot drop generation expression from inherited column")
	case "drop not null":
		if above != nil && above.NotNull {
			return types.Errorf("42P16", "column %q is marked NOT NULL in parent table", c.Name)
		}
	case "drop constraint":
		k := constraintNamed(r, c.Name)
		if k == nil {
			return nil
		}
		if x, ok := r.IndexByOID(k.Index); k.Parent != 0 || ok && k.Unique() && x.Parent != 0 {
			return types.Errorf("42P16", "cannot drop inherited constraint %q of relation %q", k.Name, r.Name)
		}
	}
	return nil
}

func checkNotInPartitionKey(r *catalog.Relation, c *catalog.Column, verb string) error {
	if r.Partitioned() && slices.ContainsFunc(r.Partitioning.Keys, func(k catalog.IndexKey) bool {
		return k.Column == c.Num || slices.Contains(columnNums(r, k.Expr), c.Num)
	}) {
		return types.Errorf("42P16", "cannot %s column %q because it is part of the partition key of relation %q", verb, c.Name, r.Name)
	}
	return nil
}

package branch

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// enumChanges records how a branch has altered enumerated types, by its own OIDs. Rows are merged as
// text, and a transaction cannot use the labels that it has added or renamed, so the parent must
// already have the labels of the merged rows.
type enumChanges struct {
	added   map[types.OID][]string // labels that stood for no other value before
	renamed map[types.OID]bool     // the parent has not repeated the renaming
}

const labelHint = "Run the same ALTER TYPE statements in both the branch and its parent, and merge again."

// reconcileEnums returns the definitions to replay, without the changes of labels that the parent has repeated.
func reconcileEnums(branch, parent *catalog.Catalog, definitions []catalog.BranchDefinition) (replay []catalog.BranchDefinition, c enumChanges) {
	c = enumChanges{added: map[types.OID][]string{}, renamed: map[types.OID]bool{}}
	for _, d := range definitions {
		stmt, _ := sql.ParseOne(d.Statement) // the replay reports an error
		if alter, ok := stmt.(*sql.AlterEnum); ok {
			if own, ok := branch.Enum(d.SearchPath, alter.Name); ok {
				other, ok := parent.Enum(nil, sql.Name{own.Schema, own.Name})
				if ok && slices.EqualFunc(own.Labels, other.Labels, func(a, b *types.EnumLabel) bool { return a.Name == b.Name }) {
					continue
				}
				if alter.Old != "" {
					c.renamed[own.OID] = true
				} else {
					c.added[own.OID], alter.IfNotExists = append(c.added[own.OID], alter.New), true
					d.Statement = sql.Print(alter)
				}
			}
		}
		replay = append(replay, d)
	}
	return replay, c
}

// enumsIn returns the enumerated types that values of a type contain.
func enumsIn(t types.Type) (found []*types.Enum) {
	if elem := types.ElemOf(t.OID); elem != 0 {
		return enumsIn(types.T(elem))
	}
	if e := types.EnumOf(t.OID); e != nil {
		return []*types.Enum{e}
	}
	if c := types.CompositeOf(t.OID); c != nil {
		for _, field := range c.Types {
			found = append(found, enumsIn(field)...)
		}
	}
	return found
}

// checkInherited refuses an inherited column whose stored values have other labels in the parent.
func (c enumChanges) checkInherited(own, parent types.Type) error {
	ours, theirs := enumsIn(own), enumsIn(parent)
	for i, e := range ours[:min(len(ours), len(theirs))] {
		names := map[int64]string{}
		for _, l := range theirs[i].Labels {
			names[l.Order] = l.Name
		}
		for _, l := range e.Labels {
			if name, ok := names[l.Order]; ok && name != l.Name && !slices.Contains(c.added[e.OID], l.Name) {
				return errRenamedLabel(e)
			}
		}
	}
	return nil
}

// checkTable refuses a table with a type whose labels only the branch has renamed.
func (c enumChanges) checkTable(rel *catalog.Relation) error {
	for _, column := range rel.Visible() {
		for _, e := range enumsIn(column.Type) {
			if c.renamed[e.OID] {
				return errRenamedLabel(e)
			}
		}
	}
	return nil
}

// explain replaces the error of a row or definition that uses a label that the merge adds.
func (c enumChanges) explain(err error) error {
	if code := types.CodeOf(err); code != "22P02" && code != "55P04" || len(c.added)+len(c.renamed) == 0 {
		return err
	}
	return types.Errorf("0A000", "a merge cannot use a label that it adds to a type: %s", types.AsError(err).Message).WithHint(labelHint)
}

func errRenamedLabel(e *types.Enum) error {
	return types.Errorf("0A000", "merging rows with type %q is not supported, because only one side has renamed a label", e.Name).WithHint(labelHint)
}

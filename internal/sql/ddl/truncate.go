package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

func (a *applier) truncate(s *sql.Truncate) error {
	var list []*catalog.Relation
	for _, name := range s.Tables {
		r, err := a.resolve(name)
		if err != nil {
			return err
		}
		if kindOf(r) != catalog.KindTable {
			return types.Errorf("42809", "%q is not a table", r.Name)
		}
		if r.Partitioned() && s.NamesOnly(name) {
			return types.Errorf("42809", "cannot truncate only a partitioned table").
				WithHint("Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly.")
		}
		list = append(list, r)
	}
	list, err := a.truncated(list, s.Cascade)
	if err != nil {
		return err
	}
	for _, r := range list {
		covered := slices.ContainsFunc(a.cat().Ancestors(r), func(parent *catalog.Relation) bool { return slices.Contains(list, parent) })
		if r.Virtual || r.Hidden || !covered && !a.cat().May(a.user.OID, a.cat().Access(r), "D") {
			return types.Errorf("42501", "permission denied for table %s", r.Name)
		}
		a.fill(Fill{Kind: FillEmpty, Table: r.OID})
		for _, x := range r.AllIndexes() {
			if x.Global != 0 {
				a.fill(Fill{Kind: FillEmpty, Table: x.Global})
			}
		}
		if s.RestartIdentity {
			for _, seq := range ownedSequences(a.cat(), r.OID, 0) {
				a.fill(Fill{Kind: SetSequence, Table: seq.OID, Value: seq.Sequence.Start})
			}
		}
	}
	return nil
}

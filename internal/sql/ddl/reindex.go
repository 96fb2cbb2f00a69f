package ddl

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// reindex is REINDEX: the entries of indexes are written anew, under the table's lock or,
// with CONCURRENTLY, while others write. An index that was left half built comes into use.
func (a *applier) reindex(s *sql.Reindex) error {
	tables, only, err := a.reindexed(s)
	if err != nil {
		return err
	}
	for _, t := range tables {
		next := t.Clone()
		if key := t.PrimaryKey.OID; (only == nil || only[key]) && !s.Concurrently && !t.Hidden && t.Placement.Shadow == 0 && wantsOrder(a.env, t) {
			next.Placement.Ordered = true // a table of an earlier release gets the entries now
			a.fill(Fill{Kind: DropIndex, Table: t.OID, Index: key})
			a.fill(Fill{Kind: FillIndex, Table: t.OID, Index: key})
		}
		for _, x := range next.Indexes {
			withDeclared := !s.Concurrently && only[next.Declared(x).OID] // sort keys go out of date too
			if only != nil && !only[x.OID] && !withDeclared {
				continue
			}
			gained, err := (&builder{applier: a, rel: next}).invertRanges(x)
			if err != nil {
				return err
			}
			if x.Unbuilt, x.Filling = false, x.Filling || gained; !x.Backfilled() {
				a.invertSparse(x) // earlier releases kept it in the catalog only
				if x.Filling = x.Inverted; !x.Inverted {
					continue
				}
			}
			if s.Verbose {
				a.notice("00000", "index %q was reindexed", x.Name).Severity = "INFO"
			}
			if s.Concurrently {
				a.change.Online = append(a.change.Online, x.OID)
				continue
			}
			storedValues{a}.markRounding(next, x)
			a.fill(Fill{Kind: DropIndex, Table: t.OID, Index: x.OID})
			a.fill(Fill{Kind: FillIndex, Table: t.OID, Index: x.OID})
			if x.Filling && x.Global != 0 || rebuildsGlobal(t, x) { // a concurrent build may have left it incomplete
				a.change.Fills = append(a.change.Fills, refill(t, x)...)
			}
			x.Filling, x.GlobalDamaged = false, false
		}
		if key := t.PrimaryKey; (only == nil || only[key.OID]) && rebuildsGlobal(t, key) {
			if s.Concurrently {
				a.change.Online = append(a.change.Online, key.OID)
			} else {
				a.change.Fills = append(a.change.Fills, refill(t, key)...)
				next.PrimaryKey.GlobalDamaged = false
			}
		}
		if err := a.edit.ReplaceRelation(next); err != nil {
			return err
		}
	}
	return nil
}

// rebuildsGlobal reports whether REINDEX writes the global index of x anew.
func rebuildsGlobal(t *catalog.Relation, x *catalog.Index) bool {
	return x.Gathered() && !t.Hidden
}

// refill returns the work of writing a global index anew. The table's lock comes first, as for writers.
func refill(t *catalog.Relation, x *catalog.Index) []Fill {
	return []Fill{{Kind: LockTable, Table: t.OID}, {Kind: FillEmpty, Table: x.Global}, {Kind: FillKeys, Table: t.OID, Index: x.OID}}
}

// reindexed finds the tables whose indexes are meant, and those indexes unless all are.
func (a *applier) reindexed(s *sql.Reindex) (tables []*catalog.Relation, only map[types.OID]bool, err error) {
	switch s.Kind {
	case "index":
		x, err := a.relation(s.Name, false, catalog.KindIndex)
		if err != nil {
			return nil, nil, err
		}
		t, _ := a.cat().ByOID(x.Parent)
		tables, only = append([]*catalog.Relation{t}, a.cat().Descendants(t)...), map[types.OID]bool{x.OID: true}
		for _, partition := range tables[1:] {
			for _, attached := range partition.AllIndexes() {
				only[attached.OID] = only[attached.Parent]
			}
		}
		return tables, only, nil
	case "table":
		t, err := a.relation(s.Name, false, catalog.KindTable, materialized)
		if err != nil {
			return nil, nil, err
		}
		return append(a.cat().Descendants(t), t), nil, nil
	case "schema":
		schema, ok := a.cat().Schema(s.Name[0])
		if !ok {
			return nil, nil, types.Errorf("3F000", "schema %q does not exist", s.Name[0])
		}
		if err := a.owns(schema.Owner, "schema", schema.Name); err != nil {
			return nil, nil, err
		}
	default:
		d := a.cat().Database()
		if s.Name[0] != "" && s.Name[0] != d.Name {
			return nil, nil, types.Errorf("0A000", "can only reindex the currently open database")
		}
		if err := a.owns(d.Owner, "database", d.Name); err != nil {
			return nil, nil, err
		}
	}
	if s.Kind == "system" { // system catalogs have no indexes to build
		return nil, nil, nil
	}
	for r := range a.cat().Relations() {
		if r.Kind == catalog.KindTable && !r.Virtual && (s.Kind != "schema" || r.Schema == s.Name[0]) {
			tables = append(tables, r)
		}
	}
	return tables, nil, nil
}

package logical

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/sql"
)

// TableFilter selects the tables of a Pipeline. The zero value selects all.
type TableFilter struct {
	tables []string // nil for all
}

// Include returns a filter that selects the named tables too, and no others. Names are written as
// in SQL: TABLE or SCHEMA.TABLE, in double quotes to keep capitals. The default schema is public.
func (f TableFilter) Include(tables ...string) TableFilter {
	return TableFilter{append(append([]string{}, f.tables...), tables...)}
}

// ColumnMapping renames and excludes the columns of a Pipeline. The zero value changes nothing.
//
// A column is written as in SQL: TABLE.COLUMN or SCHEMA.TABLE.COLUMN. COLUMN alone means that
// column of each selected table, also of those that get it later.
type ColumnMapping struct {
	entries []mappingEntry
}

type mappingEntry struct {
	column, name string
	exclude      bool
}

// Rename returns a mapping in which a column has another name at the destination.
func (m ColumnMapping) Rename(column, name string) ColumnMapping {
	return ColumnMapping{append(slices.Clip(m.entries), mappingEntry{column: column, name: name})}
}

// Exclude returns a mapping without a column. The source never sends its values. A column of the
// primary key or the replica identity cannot be excluded.
func (m ColumnMapping) Exclude(column string) ColumnMapping {
	return ColumnMapping{append(slices.Clip(m.entries), mappingEntry{column: column, exclude: true})}
}

// general returns the rules of the valid entries that name no table.
func (m ColumnMapping) general() (rules []schemacopy.ColumnRule) {
	for _, e := range m.entries {
		from, err := parseName(e.column, 1)
		to := []string{""}
		if err == nil && !e.exclude {
			to, err = parseName(e.name, 1)
		}
		if err == nil {
			rules = append(rules, schemacopy.ColumnRule{From: from[0], To: to[0]})
		}
	}
	return rules
}

// describe returns a text that is equal for equal filters and mappings, in whatever order.
func describe(f TableFilter, m ColumnMapping) string {
	var items []string
	for _, t := range f.tables {
		items = append(items, "include "+t)
	}
	for _, e := range m.entries {
		if e.exclude {
			items = append(items, "exclude "+e.column)
		} else {
			items = append(items, "rename "+e.column+"="+e.name)
		}
	}
	slices.Sort(items)
	return cmp.Or(strings.Join(slices.Compact(items), ", "), "all tables")
}

// parseName splits a dotted name of at most that many parts.
func parseName(text string, most int) ([]string, error) {
	e, _ := sql.ParseExpr("x." + text) // after a dot, keywords are names too
	if ref, ok := e.(*sql.ColumnRef); ok && !ref.Star && len(ref.Parts) <= most+1 {
		return ref.Parts[1:], nil
	}
	return nil, fmt.Errorf("invalid name %q", text)
}

func tableName(parts []string) pgclient.Name {
	if len(parts) == 1 {
		return pgclient.Name{Schema: "public", Name: parts[0]}
	}
	return pgclient.Name{Schema: parts[0], Name: parts[1]}
}

// resolve returns the selected tables, or nil for all.
func (f TableFilter) resolve() (names []pgclient.Name, err error) {
	if f.tables != nil && len(f.tables) == 0 {
		return nil, fmt.Errorf("the table filter includes no table")
	}
	for _, text := range f.tables {
		parts, err := parseName(text, 2)
		if err != nil {
			return nil, err
		}
		if name := tableName(parts); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, nil
}

// resolve adds the entry to the rules. An entry that matches nothing is an error, because a
// misspelled exclusion would send the column.
func (e mappingEntry) resolve(rules *schemacopy.Rules, tables []*pgclient.Table) error {
	parts, err := parseName(e.column, 3)
	to := []string{""}
	if err == nil && !e.exclude {
		to, err = parseName(e.name, 1)
	}
	if err != nil {
		return err
	}
	qualifier, column, before := parts[:len(parts)-1], parts[len(parts)-1], len(rules.Columns)
	for _, t := range tables {
		if _, has := t.Column(column); !has || len(qualifier) > 0 && tableName(qualifier) != t.Name {
			continue
		}
		if e.exclude && (slices.Contains(t.Key, column) || slices.Contains(t.Identity, column)) {
			return fmt.Errorf("cannot exclude %s: it is a key column of %s", column, t)
		}
		if mapped := rules.Column(t.Name, column); mapped != column && mapped != to[0] {
			return fmt.Errorf("column %s of %s is mapped twice", column, t)
		}
		rules.Columns = append(rules.Columns, schemacopy.ColumnRule{Table: t.Name, From: column, To: to[0]})
	}
	if len(rules.Columns) == before {
		return fmt.Errorf("no selected table of the source has the column %s", e.column)
	}
	return nil
}

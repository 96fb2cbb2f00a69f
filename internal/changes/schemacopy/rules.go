// Package schemacopy carries definitions from one database to another. It reads a schema with
// pg_dump, and rewrites statements for a table filter and a column mapping.
package schemacopy

import (
	"slices"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Rules select tables and map columns, by their names at the source. The zero value copies
// everything unchanged.
type Rules struct {
	Tables  []pgclient.Name `json:"tables,omitempty"` // nil for all
	Columns []ColumnRule    `json:"columns,omitempty"`
}

// ColumnRule renames or excludes a column.
type ColumnRule struct {
	Table pgclient.Name `json:"table"` // zero for each table that has no rule of its own for the column
	From  string        `json:"from"`
	To    string        `json:"to,omitempty"` // "" excludes the column
}

// Includes reports whether a table is copied.
func (r *Rules) Includes(table pgclient.Name) bool {
	return table.Schema != catalog.ReplicationSchema && (r.Tables == nil || slices.Contains(r.Tables, table))
}

// Column returns a column's name at the destination, or "" if it is excluded.
func (r *Rules) Column(table pgclient.Name, name string) string {
	for _, of := range []pgclient.Name{table, {}} {
		for _, c := range r.Columns {
			if c.Table == of && c.From == name && table.Name != "" {
				return c.To
			}
		}
	}
	return name
}

// Map returns the columns that are not excluded, under their names on each side.
func (r *Rules) Map(table pgclient.Name, columns []string) (from, to []string) {
	for _, name := range columns {
		if mapped := r.Column(table, name); mapped != "" {
			from, to = append(from, name), append(to, mapped)
		}
	}
	return from, to
}

// Partial reports whether the destination may lack objects of the source.
func (r *Rules) Partial() bool { return r.Tables != nil || r.Columns != nil }

// follow extends the rules to the new names of tables. The old names keep their rules, as they do
// in the source's publication.
func (r *Rules) follow(rename func(pgclient.Name) pgclient.Name) {
	for _, t := range r.Tables {
		if t = rename(t); !slices.Contains(r.Tables, t) {
			r.Tables = append(r.Tables, t)
		}
	}
	for _, c := range r.Columns {
		if c.Table = rename(c.Table); !slices.Contains(r.Columns, c) {
			r.Columns = append(r.Columns, c)
		}
	}
}

func (r *Rules) followTable(from, to pgclient.Name) {
	r.follow(func(t pgclient.Name) pgclient.Name {
		if t == from {
			return to
		}
		return t
	})
}

// followColumn moves a column's rule to its new name. An excluded name stays excluded.
func (r *Rules) followColumn(table pgclient.Name, from, to string) {
	rule := ColumnRule{table, from, r.Column(table, from)}
	if rule.To != "" {
		r.Columns = slices.DeleteFunc(r.Columns, func(c ColumnRule) bool { return c == rule })
	}
	rule.From = to
	r.Columns = append(r.Columns, rule)
}

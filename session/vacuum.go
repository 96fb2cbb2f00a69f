package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// analyzeBeforeErasing commits new statistics for the tables of a VACUUM FULL, since the former ones may quote deleted rows.
// It leaves out tables without statistics, unless the statement asks for them. It returns what is left of the statement.
func analyzeBeforeErasing(ctx context.Context, s *Session, x *sql.Analyze) (sql.Statement, error) {
	cat := s.catalog()
	tables, err := ddl.Analyzed(cat, x, s.info.User(), s.info.SearchPath(), func(*types.Error) {}) // the rest gives the warnings
	if err != nil {
		return nil, err
	}
	first, rest := &sql.Analyze{}, *x
	for _, rel := range tables {
		if !rel.Hidden && (x.Samples() || cat.Statistics(rel.OID) != nil) {
			first.Tables = append(first.Tables, sql.Name{rel.Schema, rel.Name})
		}
	}
	if first.Tables != nil {
		_, err = s.defineOnline(ctx, first)
	}
	rest.Options = slices.DeleteFunc(slices.Clone(x.Options), func(o sql.Option) bool { return o.Name == "analyze" })
	return &rest, err
}

package session

import (
	"math"
	"slices"
	"weak"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A router surrounds each definition with calls such as SELECT set_config($1, $2, true). It means the
// built-in functions whatever users have defined, so one plan serves all versions of the catalog. Without
// it, a migration parses and plans these calls again for each of its statements.

// anyCatalog is the planKey.version of such a plan.
const anyCatalog = math.MaxUint64

// putCalls keeps a router's plan for all catalogs, if it only passes parameters to built-in functions.
func (c *planCache) putCalls(e *planEntry, cat *catalog.Catalog) {
	if e.query == nil || len(e.parsed) != 1 || !onlyCalls(e.parsed[0].Statement, cat) {
		return
	}
	if slices.ContainsFunc(e.query.ParamTypes, func(oid types.OID) bool { return oid >= types.FirstUserOID }) {
		return
	}
	key := e.key
	key.version = anyCatalog
	c.put(&planEntry{key: key, parsed: e.parsed, query: e.query})
}

// getCalls returns a plan of putCalls as one that was made of cat, which may be a transaction's draft.
func (c *planCache) getCalls(key planKey, cat *catalog.Catalog, draft bool) (*planEntry, bool) {
	general := key
	general.version = anyCatalog
	kept, ok := c.get(general)
	if !ok {
		return nil, false
	}
	query := *kept.query
	query.CatalogVersion = cat.Version()
	e := &planEntry{key: key, parsed: kept.parsed, query: &query}
	if draft {
		e.draft = weak.Make(cat)
	}
	return e, true
}

// onlyCalls reports whether a statement is a list of calls of built-in functions whose arguments are parameters
// or booleans. A router qualifies the functions of users, so a later one cannot take their place.
func onlyCalls(stmt sql.Statement, cat *catalog.Catalog) bool {
	q, ok := stmt.(*sql.Select)
	if !ok || len(q.Targets) == 0 || len(q.From) > 0 {
		return false
	}
	for _, t := range q.Targets {
		call, ok := t.Expr.(*sql.FuncCall)
		if !ok || len(call.Name) > 1 && call.Name[0] != "helios" || slices.ContainsFunc(call.Args, isComputed) {
			return false
		}
		if len(cat.FunctionsNamed(call.Name[len(call.Name)-1])) > 0 {
			return false
		}
	}
	return sql.Equal(q, &sql.Select{Targets: q.Targets})
}

func isComputed(e sql.Expr) bool {
	switch e := e.(type) {
	case *sql.Param:
		return false
	case *sql.Literal:
		return e.Kind != 'b'
	}
	return true
}

package node

import (
	"context"
	"strings"

	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
	"github.com/heliosdb/helios/types"
)

// checkDefinitions lists the stored expressions of all databases that cannot be bound, which a DROP or
// RENAME of an earlier release could leave, and those whose value depended on their reader.
func checkDefinitions(ctx context.Context, whole *catalog.Catalog, process pgcatalog.Node) (out []admin.Checked, err error) {
	for _, d := range whole.Databases() {
		cat := whole.In(d.OID)
		names := &builtin.Context{Ctx: ctx, Catalog: pgcatalog.New(cat, process).Lookup(checkSession{}, nil)}
		g := depend.New(binder.Env{Catalog: cat, Functions: process.Functions(), Builtin: names})
		report := func(owner depend.Object, result, detail string) {
			out = append(out, admin.Checked{
				Database: d.Name, Table: strings.Join(depend.Name(cat, owner.Definition()), "."), Index: depend.Describe(cat, nil, owner),
				Result: result, Detail: detail,
			})
		}
		for _, fault := range g.Faults(g.Definitions()...) {
			report(fault.Owner, admin.Different, "its definition is invalid: "+types.AsError(fault.Err).Message+"; drop or replace it")
		}
		for _, doubt := range g.Doubts(g.Definitions()...) {
			result := admin.Different
			if doubt.Mild {
				result = admin.Noted
			}
			report(doubt.Owner, result, doubt.Advice)
		}
		if err := g.Err(); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// checkSession is the session in which checkDefinitions reads constants such as 'integer'::regtype.
type checkSession struct{}

func (checkSession) User() string                    { return "" }
func (checkSession) SearchPath() []string            { return []string{"public"} }
func (checkSession) Rows(string) ([]types.Row, bool) { return nil, false }

package advisor

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// planner derives the catalogs of placements that do not exist, and plans statements against them. These catalogs
// stay drafts: finishing one would register its types for the whole process.
type planner struct {
	ctx     context.Context
	base    *catalog.Catalog
	shards  float64
	reserve func(bytes int64) error
}

// newPlanner starts from the catalog as it would be on several shards, and without the changes under way.
func newPlanner(ctx context.Context, cat *catalog.Catalog, shards int, reserve func(int64) error) (planner, error) {
	p := planner{ctx: ctx, base: cat, shards: float64(shards)}
	if reserve != nil {
		p.ctx, p.reserve = endOnRefusal(ctx, reserve)
	}
	edit := catalog.NewEdit(cat)
	edit.SetOneShard(false)
	for rel := range cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Local() || rel.Hidden || rel.Placement.Shadow == 0 && shards > 1 {
			continue
		}
		next := rel.Clone()
		next.Placement.Shadow, next.Placement.OneSlot = 0, false
		if err := edit.ReplaceRelation(next); err != nil {
			return p, err
		}
	}
	if p.base = edit.Catalog(); shards > 1 {
		return p, nil
	}
	p.shards = assumedShards
	change, err := ddl.SpreadKeys(p.base, p.definer())
	if err != nil {
		return p, fmt.Errorf("add the global indexes: %w", err)
	}
	edit = catalog.NewEdit(change.Edit.Catalog().In(cat.Database().OID))
	for rel := range edit.Catalog().Relations() {
		if rel.Kind == catalog.KindTable && !rel.Local() && !rel.Hidden {
			next := rel.Clone()
			for _, x := range next.AllIndexes() {
				x.GlobalFilling = false
			}
			if err := edit.ReplaceRelation(next); err != nil {
				return p, err
			}
		}
	}
	p.base = edit.Catalog()
	return p, nil
}

// endOnRefusal returns a context that ends when reserve refuses memory. A refusal says nothing about a statement or
// a placement, so no choice may rest on the remaining plans.
func endOnRefusal(ctx context.Context, reserve func(int64) error) (context.Context, func(int64) error) {
	ctx, stop := context.WithCancelCause(ctx)
	return ctx, func(bytes int64) error {
		err := reserve(bytes)
		if err != nil {
			stop(err)
		}
		return err
	}
}

// functions is the context of constant folding, which has no session behind it.
func (p *planner) functions() *builtin.Context {
	return &builtin.Context{Ctx: p.ctx, Labels: p.base, Reserve: p.reserve}
}

func (p *planner) definer() ddl.Env {
	first, _ := p.base.RoleByOID(catalog.SuperuserOID)
	return ddl.Env{User: first.Name, Bind: binder.Env{Builtin: p.functions()}}
}

// placed returns the definitions that stored tables would have with other options.
func (p *planner) placed(leaves []*catalog.Relation, options string) (out []*catalog.Relation, err error) {
	for _, leaf := range leaves {
		stmt, err := sql.ParseOne("ALTER TABLE " + qualified(leaf) + " SET (" + options + ", managed = true)") // which drops the former options
		if err != nil {
			return nil, err
		}
		change, err := ddl.Apply(p.base, stmt, p.definer())
		if err != nil {
			return nil, err
		}
		next, _ := change.Edit.Catalog().ByOID(leaf.OID)
		out = append(out, next)
	}
	return out, nil
}

// catalogOf returns a catalog in which some tables are placed as in a layout. It lacks their key tables, of
// which plans know only that they exist.
func (p *planner) catalogOf(tables []*table, l layout) (*catalog.Catalog, error) {
	edit := catalog.NewEdit(p.base)
	for _, t := range tables {
		for _, leaf := range l.of(t).leaves {
			if err := edit.ReplaceRelation(leaf); err != nil {
				return nil, err
			}
		}
	}
	return edit.Catalog(), nil
}

// bind plans a statement for a router, as its own role did. It parses the text each time, because the trees of all
// statements would take many times the memory of their texts.
func (p *planner) bind(s *statement, cat *catalog.Catalog) (q *plan.Query, err error) {
	tree, err := sql.ParseOne(s.Text)
	if err != nil {
		return nil, err
	}
	if !isQuery(tree) {
		return nil, errors.New("the statement has no plan")
	}
	env := binder.Env{
		Catalog: cat, SearchPath: cat.UsablePath(s.Role, strings.Split(s.Path, "\x00")), Role: s.Role, ParamTypes: s.Params,
		Policies: true, Spread: true, Fires: true, Builtin: p.functions(),
	}
	if s.Variables != nil {
		env.Variables, env.ParamTypes = s.Variables, nil
	}
	err = types.Guarded(func() (err error) {
		q, err = plan.Bind(tree, env)
		return err
	})
	return q, err
}

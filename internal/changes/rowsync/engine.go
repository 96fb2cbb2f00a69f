package rowsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Engine returns the merge rules that the table's options give. Strategy is empty if they name none.
// functions are the Go functions to which helios.resolve may refer.
func (t *Table) Engine(ctx context.Context, cat *catalog.Catalog, functions map[string]conflict.Func) (*conflict.MergeEngine, error) {
	o, err := catalog.ParseConflictOptions(t.Rel.Options)
	if err != nil {
		return nil, err
	}
	e := &conflict.MergeEngine{Strategy: conflict.Strategy(o.Strategy), Columns: make([]conflict.Kind, len(t.Rel.Columns))}
	for i, c := range t.Rel.Columns {
		switch {
		case slices.Contains(o.Home, c.Name):
			e.Columns[i] = conflict.Home
		case c.Generated != 0:
			e.Columns[i] = conflict.Generated
		case slices.Contains(o.Counters, c.Name):
			e.Columns[i] = conflict.Counter
		case slices.Contains(o.Sets, c.Name):
			e.Columns[i] = conflict.Set
		case c.Type.OID == types.JSONBOID:
			e.Columns[i] = conflict.JSON
		}
	}
	if name, ok := strings.CutPrefix(o.Resolve, "go:"); ok {
		e.Resolve = t.goRule(name, functions[name])
	} else if o.Resolve != "" {
		e.Resolve = t.sqlRule(ctx, cat, o.Resolve)
	}
	return e, nil
}

func (t *Table) goRule(name string, f conflict.Func) conflict.Func {
	return func(base, earlier, later conflict.Row) (conflict.Row, error) {
		if f == nil {
			return nil, fmt.Errorf("this process has no Go function %q", name)
		}
		row, err := f(base, earlier, later)
		if err == nil && len(row) == len(later) && t.Key(row) != t.Key(later) {
			return nil, errors.New("the rule changed the primary key")
		}
		return row, err
	}
}

// sqlRule evaluates a SET list. Columns that it does not assign keep the later row's values.
func (t *Table) sqlRule(ctx context.Context, cat *catalog.Catalog, rule string) conflict.Func {
	bind := sync.OnceValues(func() (map[int]ir.Expr, error) { return ddl.BindResolve(cat, t.Rel, rule) })
	return func(base, earlier, later conflict.Row) (conflict.Row, error) {
		assignments, err := bind()
		if err != nil {
			return nil, err
		}
		width := len(later)
		input, out := make(types.Row, 3*width), slices.Clone(later)
		for i, text := range slices.Concat(Either(base, make(conflict.Row, width)), earlier, later) {
			if text == nil {
				continue
			}
			if input[i], err = t.names.ParseText(t.Rel.Columns[i%width].Type, *text); err != nil {
				return nil, err
			}
		}
		for at, e := range assignments {
			eval, err := exec.CompileExpr(ctx, e, &exec.Env{})
			if err != nil {
				return nil, err
			}
			v, err := eval(input)
			if err != nil {
				return nil, err
			}
			if out[at] = nil; !v.IsNull() {
				out[at] = new(t.print(t.Rel.Columns[at].Type, v))
			}
		}
		return out, nil
	}
}

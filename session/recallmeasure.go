package session

import (
	"cmp"
	"context"
	"fmt"
	"iter"

	"github.com/heliosdb/helios/internal/monitor/recall"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

const measureRecall = "helios.measure_recall"

// MeasureRecallFunction returns helios.measure_recall, for an engine's functions.
func MeasureRecallFunction() *builtin.Func {
	float := types.Float8OID
	return &builtin.Func{
		Name: measureRecall, Ret: types.RecordOID, Strict: true, Volatility: 'v', SRF: true, Kind: 'f',
		Args: []types.OID{types.TextOID, types.ArrayOf(types.VectorOID), types.Int4OID}, ArgNames: []string{"relation", "queries", "k"},
		Columns: []builtin.Column{
			{Name: "recall_target", Type: float},
			{Name: "effective_target", Type: float},
			{Name: "samples", Type: types.Int4OID},
			{Name: "observed_recall", Type: float},
			{Name: "recall_low", Type: float},
			{Name: "recall_high", Type: float},
		},
		EvalSet: func(c *builtin.Context, args []types.Value) (iter.Seq2[types.Row, error], error) {
			rows, ok, err := c.Catalog.Call(cmp.Or(c.Ctx, context.Background()), measureRecall, args)
			if err == nil && !ok {
				err = types.Errorf("0A000", "%s needs a client's session", measureRecall)
			}
			return func(yield func(types.Row, error) bool) { yield(rows[0], nil) }, err
		},
	}
}

// measuredSearch is the search that helios.measure_recall runs.
type measuredSearch struct {
	table   *catalog.Relation
	index   *catalog.Index // nil for a table that is only placed by vector
	key, op string
}

// usesExpressions reports whether the search contains code that the table's owner has written, and the caller has not.
func (m measuredSearch) usesExpressions() bool {
	return m.index != nil && (m.index.Where != "" || m.index.Keys[0].Expr != "")
}

// measureRecallOf implements helios.measure_recall for a session and its catalog.
func measureRecallOf(ctx context.Context, i *Info, cat *catalog.Catalog, args []types.Value) ([]types.Row, error) {
	k := args[2].AsInt()
	if k < 1 || k > sampledRowsMax {
		return nil, types.Errorf("22023", "k must be between 1 and %d", sampledRowsMax)
	}
	m, err := findSearch(i, cat, args[0].AsText())
	if err != nil {
		return nil, err
	}
	where := ""
	if m.index != nil && m.index.Where != "" {
		where = " WHERE " + m.index.Where
	}
	text := fmt.Sprintf("SELECT (%s) %s $1 FROM %s%s ORDER BY 1 LIMIT %d", m.key, m.op, sql.Name{m.table.Schema, m.table.Name}, where, k)
	var searches [][]*string
	for _, q := range args[1].AsArray().Elems {
		if !q.IsNull() {
			searches = append(searches, []*string{new(types.ToText(types.T(types.VectorOID), q))})
		}
	}
	r := searchesOf(i)
	if owner, ok := cat.RoleByOID(m.table.Owner); ok && m.usesExpressions() && cat.Acts(cat.RoleOID(r.user), owner.OID) {
		r.user = owner.Name
	}
	var e recall.Estimate
	if err := r.measure(ctx, &e, text, searches...); err != nil {
		return nil, err
	}
	aim, err := r.aim(ctx, text, i.Recall(m.index))
	return []types.Row{estimateColumns(i.Recall(m.index), aim, e)}, err
}

// aim returns the recall that the search of a query plans for, or target if it has none.
func (r searcher) aim(ctx context.Context, text string, target float64) (float64, error) {
	stmt, err := sql.ParseOne(text)
	if err != nil {
		return 0, err
	}
	l, err := r.open(ctx)
	if err != nil {
		return 0, err
	}
	defer l.Close()
	q, err := plan.Bind(stmt, l.s.bindEnv(nil))
	if err != nil {
		return 0, err
	}
	ir.EachNode(q.Root, func(n ir.Node) bool {
		if scan, ok := n.(*ir.Scan); ok && scan.Approximate() {
			target = max(target, l.s.info.SearchAim(scan))
		}
		return true
	})
	return target, nil
}

// findSearch resolves the name of a vector index, or of a table with one such index or placed by vector.
func findSearch(i *Info, cat *catalog.Catalog, name string) (m measuredSearch, err error) {
	e, err := sql.ParseExpr(name)
	ref, ok := e.(*sql.ColumnRef)
	if err != nil || !ok || ref.Star {
		return m, types.Errorf("42602", "invalid name syntax")
	}
	role := cat.RoleOID(i.User())
	if err := cat.MayLookIn(role, ref.Parts); err != nil {
		return m, err
	}
	named, err := cat.ResolveVisible(cat.UsablePath(role, i.SearchPath()), ref.Parts)
	if err != nil {
		return m, err
	}
	if m.table = named; named.Kind == catalog.KindIndex {
		m.table, _ = cat.ByOID(named.Parent)
	}
	for _, x := range m.table.Indexes {
		op, ok := x.Nearest()
		if !ok || named != m.table && x.OID != named.OID {
			continue
		}
		if m.index != nil {
			return m, types.Errorf("42725", "table %q has several vector indexes", m.table.Name).WithHint("Name the index instead.")
		}
		if m.index, m.op, m.key = x, op, x.Keys[0].Expr; m.key == "" {
			m.key = sql.QuoteIdent(m.table.Columns[x.Keys[0].Column-1].Name)
		}
	}
	if p := named.Placement; m.index == nil && p.Strategy == catalog.Vector {
		m.key, m.op = sql.QuoteIdent(named.Columns[p.VectorColumn-1].Name), cmp.Or(map[string]string{"cosine": "<=>", "ip": "<#>"}[p.Metric], "<->")
	}
	if m.op == "" {
		return m, types.Errorf("42809", "%q is not an index over single vectors, and neither has one nor is placed by vector", named.Name)
	}
	return m, nil
}

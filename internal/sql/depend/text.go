package depend

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/types"
)

// Text is a stored text with the object that it belongs to.
type Text struct {
	catalog.TextID
	Owner Object // what is dropped if the text can no longer be bound
	SQL   string

	known    [][]int16 // of a view; see catalog.Relation.Known
	relation *catalog.Relation
	domain   *catalog.Domain
	routine  *catalog.Function
}

var partKinds = map[catalog.TextKind]Kind{
	catalog.CheckText: Constraint, catalog.IndexText: Index, catalog.TriggerText: Trigger, catalog.PolicyText: Policy,
	catalog.FilterText: Membership, catalog.DomainCheckText: DomainCheck,
}

// Texts returns the stored texts of a definition and its parts.
func Texts(cat *catalog.Catalog, definition Object) (texts []Text) {
	var of Text
	var stored []catalog.Text
	var ok bool
	switch definition.Kind {
	case Relation:
		if of.relation, ok = cat.ByOID(definition.OID); ok && !of.relation.Virtual {
			stored, of.known = of.relation.Texts(), of.relation.Known
		}
	case Domain:
		if of.domain, ok = cat.DomainByOID(definition.OID); ok {
			stored = of.domain.Texts()
		}
	case Routine:
		if of.routine, ok = cat.FunctionByOID(definition.OID); ok {
			stored = of.routine.Texts()
		}
	}
	for _, s := range stored {
		t := of
		switch t.TextID, t.Owner, t.SQL = s.TextID, definition, *s.SQL; s.Kind {
		case catalog.DefaultText:
			t.Owner.Kind, t.Owner.Column = Default, int16(s.Position)
		case catalog.GeneratedText, catalog.MissingText:
			t.Owner = ColumnOf(definition.OID, int16(s.Position))
		default:
			t.Owner.Kind, t.Owner.Part = cmp.Or(partKinds[s.Kind], definition.Kind), s.Part
		}
		texts = append(texts, t)
	}
	return texts
}

// In returns the text as another catalog has it.
func (t Text) In(cat *catalog.Catalog) (Text, bool) {
	return find(Texts(cat, t.Owner.Definition()), func(o Text) bool { return o.TextID == t.TextID })
}

var withoutQuoting = strings.NewReplacer(`'`, "", `"`, "", `\`, "")

// Contains reports whether the text may have a word, however it is quoted.
func (t Text) Contains(word string) bool {
	return strings.Contains(withoutQuoting.Replace(t.SQL), withoutQuoting.Replace(word))
}

// mayName reports whether the text has a name with its schema, or without it as a constant or a type.
func (t Text) mayName(name sql.Name) bool {
	bare := strings.ReplaceAll(t.SQL, `"`, "")
	return t.Contains(name[0]+"."+name[1]) || strings.Contains(bare, "'"+name[1]) || strings.Contains(bare, "::"+name[1])
}

// searchPath is that under which the text is bound. It matters only for the names that earlier releases
// stored without their schemas.
func (t Text) searchPath() []string {
	switch {
	case t.relation != nil:
		return []string{t.relation.Schema, "public"}
	case t.domain != nil:
		return []string{t.domain.Schema, "public"}
	}
	return []string{t.routine.Schema, "public"}
}

// Trees are the syntax trees of a text: an expression, a view's query, or the statements of a body.
type Trees struct {
	Expr       sql.Expr
	Statements []sql.Statement
}

// Bound is a text with its syntax trees, which are its own to change, and what their names resolve to.
type Bound struct {
	Text
	Trees      *Trees
	Meanings   *binder.Meanings
	References []Reference // in the order of the text
	Err        error       // why it does not bind

	value ir.Expr // of a check, a generated column, an index or a partition key
}

// Bind binds a text, without regard to privileges.
func (g *Graph) Bind(t Text) *Bound { return g.bindUnder(t, t.searchPath()) }

func (g *Graph) bindUnder(t Text, path []string) *Bound {
	b := &Bound{Text: t, Trees: &Trees{}, Meanings: &binder.Meanings{Trace: binder.NewTrace()}}
	env := g.env
	env.Catalog, env.SearchPath, env.Meanings, env.Kept, env.Defines = g.cat, path, b.Meanings, true, true
	if b.Err = b.parse(); b.Err == nil {
		b.Err = b.bind(env)
	}
	if b.Err != nil && (isInterruption(b.Err) || env.Builtin != nil && env.Builtin.Ctx != nil && env.Builtin.Ctx.Err() != nil) {
		*g.interrupted = b.Err
	}
	b.References = collect(resolver{g, path}, b)
	return b
}

func isInterruption(err error) bool {
	code := types.CodeOf(err)
	return strings.HasPrefix(code, "53") || strings.HasPrefix(code, "57")
}

func (b *Bound) parse() error {
	if b.Kind != catalog.QueryText && b.Kind != catalog.BodyText {
		e, err := sql.ParseExpr(b.SQL)
		if err == nil {
			b.Trees.Expr = e
		}
		return err
	}
	parsed, err := sql.Parse(b.SQL)
	for _, p := range parsed {
		b.Trees.Statements = append(b.Trees.Statements, p.Statement)
	}
	for i, t := range nodesOf[*sql.Table](b.Trees) {
		if i < len(b.known) {
			t.Known = b.known[i]
		}
	}
	return err
}

// bind binds each kind of text in its scope.
func (b *Bound) bind(env binder.Env) (err error) {
	if b.Kind == catalog.QueryText || b.Kind == catalog.BodyText {
		return b.bindStatements(env)
	}
	switch e := b.Trees.Expr; b.Kind {
	case catalog.DefaultText, catalog.MissingText:
		_, err = binder.BindExpr(e, nil, b.relation.Columns[b.Position-1].Type, env)
	case catalog.GeneratedText:
		b.value, err = binder.BindExpr(e, b.relation, b.relation.Columns[b.Position-1].Type, env)
	case catalog.TriggerText:
		_, err = binder.BindWhen(e, b.relation, env)
	case catalog.PolicyText:
		_, err = binder.BindPolicy(e, b.relation, catalog.PolicyRow, env)
	case catalog.DomainDefaultText:
		_, err = binder.BindExpr(e, nil, b.domain.Type, env)
	case catalog.DomainCheckText:
		b.value, err = binder.BindExpr(e, b.domain.Row(), types.Type{}, env)
	case catalog.ParameterText:
		want := b.routine.Params[b.Position].Type
		if builtin.IsPolymorphic(want.OID) {
			want = types.Type{}
		}
		_, err = binder.BindExpr(e, nil, want, env)
	default:
		b.value, err = binder.BindExpr(e, b.relation, types.Type{}, env)
	}
	return err
}

func (b *Bound) bindStatements(env binder.Env) (first error) {
	for _, stmt := range b.Trees.Statements {
		if b.routine != nil {
			env.Variables, env.Fires = plpgsql.Arguments(env.Catalog, b.routine), true
		}
		budget := ir.SharedBudget(env.Builtin)
		_, err := binder.Bind(stmt, env, budget)
		budget.Release()
		first = cmp.Or(first, err)
	}
	return first
}

// nodesOf returns the nodes of one type in some trees, in the order of sql.Inspect.
func nodesOf[Node, Tree any](tree Tree) (nodes []Node) {
	sql.Inspect(tree, func(n any) bool {
		if node, ok := n.(Node); ok {
			nodes = append(nodes, node)
		}
		return true
	})
	return nodes
}

// Printed returns the text that the trees give by now.
func (b *Bound) Printed() Text {
	t, texts := b.Text, []string{}
	if b.Trees.Expr != nil {
		texts = append(texts, sql.PrintExpr(b.Trees.Expr))
	}
	for _, stmt := range b.Trees.Statements {
		texts = append(texts, sql.Print(stmt))
	}
	if t.SQL = strings.Join(texts, ";\n "); t.Kind == catalog.QueryText {
		t.known = nil
		for _, table := range nodesOf[*sql.Table](b.Trees) {
			t.known = append(t.known, table.Known)
		}
	}
	return t
}

func (t Text) equal(other Text) bool {
	return t.SQL == other.SQL && (t.Kind != catalog.QueryText || t.known == nil || other.known == nil ||
		slices.EqualFunc(t.known, other.known, slices.Equal))
}

// Store puts a text into its definition, unless the edit has removed it from there.
func Store(edit *catalog.Edit, t Text) error {
	now, ok := t.In(edit.Catalog())
	if !ok {
		return nil
	}
	replace := func(stored []catalog.Text) {
		field, _ := find(stored, func(s catalog.Text) bool { return s.TextID == t.TextID })
		*field.SQL = t.SQL
	}
	switch {
	case now.relation != nil:
		next := now.relation.Clone()
		if replace(next.Texts()); t.Kind == catalog.QueryText {
			next.Known = t.known
		}
		return edit.ReplaceRelation(next)
	case now.domain != nil:
		next := *now.domain
		next.Checks = slices.Clone(next.Checks)
		replace(next.Texts())
		edit.PutDomain(&next)
	default:
		next := *now.routine
		next.Params = slices.Clone(next.Params)
		if replace(next.Texts()); t.Kind == catalog.BodyText && next.Constructs == 0 {
			if analysis, err := plpgsql.Analyze(&next); err == nil {
				next.Calls = analysis.Calls
			}
		}
		edit.PutFunction(&next)
	}
	return nil
}

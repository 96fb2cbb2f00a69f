package depend

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Form says how a text refers to an object.
type Form uint8

// The forms of a reference.
const (
	InFrom     Form = iota + 1 // a relation in FROM, or the target of a write
	AsType                     // a type in a cast or a column definition list
	InCall                     // a user's routine
	AsRegclass                 // a relation or an index in a string that is cast to regclass
	InString                   // any other constant of regclass or its kin
	InClause                   // after COLLATE or ON CONSTRAINT
	AsColumn                   // a column of a relation in FROM or of the text's own, also by a star or USING
	AsField                    // a column as a field of its relation's row type
	Qualifier                  // the text's own table or routine before one of its columns or parameters
	Unsettled                  // a name that only the search path resolves, or an extension's member with its schema
	Implied                    // the text has no name for it, or one that never changes
)

// Reference is one occurrence of an object in a text.
type Reference struct {
	To             Object // zero for a name that the text defines itself
	Form           Form
	Type, Function types.OID // as in Edge

	name sql.Name // that To had when the text was bound
	// write puts a new name into the tree. It is nil if the text has none to change. cat is nil for
	// a name that no object has.
	write func(now sql.Name, cat *catalog.Catalog)
	call  *sql.FuncCall
	use   *columnUse // nil unless it is a column or a variable
}

// collector finds the references in the trees of a bound text. Where binding has not reached a name, it
// goes by the name alone.
type collector struct {
	resolver
	*Bound
	trace *binder.Trace
	found []Reference
	casts map[*sql.Literal]types.OID // the strings that are cast to regclass or its kin
}

func collect(names resolver, b *Bound) []Reference {
	c := &collector{resolver: names, Bound: b, trace: b.Meanings.Trace, casts: map[*sql.Literal]types.OID{}}
	sql.Inspect(b.Trees, c.visit)
	return c.found
}

func (c *collector) add(ref Reference) {
	if ref.write != nil || ref.To.Kind == Column {
		ref.name = Name(c.cat, ref.To)
	}
	c.found = append(c.found, ref)
}

func (c *collector) visit(node any) bool {
	switch n := node.(type) {
	case *sql.Table:
		c.table(n)
	case *sql.TypeName:
		c.typeName(n)
	case *sql.Cast:
		if lit, ok := n.Arg.(*sql.Literal); ok && lit.Kind == 's' && n.Type.Dims == 0 {
			if info := types.LookupName(n.Type.Name[len(n.Type.Name)-1]); info != nil && strings.HasPrefix(info.Name, "reg") {
				c.casts[lit] = info.OID
			}
		}
	case *sql.Literal:
		c.literal(n)
	case *sql.FuncCall:
		c.call(n)
	case *sql.Collate:
		c.collation(&n.Name)
	case *sql.ColumnDef:
		c.collation(&n.Collation)
	default:
		c.visitColumns(node)
	}
	if e, ok := node.(sql.Expr); ok {
		if fn := c.Meanings.Calls[e]; fn != nil && fn.Routine == nil && !slices.Contains(c.env.Functions, fn) {
			if to, ok := c.extensionObject(fn.OID); ok {
				c.member(Reference{To: to, Function: fn.OID}, node)
			}
		}
	}
	return true
}

// member adds a type, function or operator of an extension. Its name resolves without a schema wherever the
// extension moves, so a text is to have none.
func (c *collector) member(ref Reference, node any) {
	schema := Name(c.cat, ref.To)[0]
	inName := func(name *sql.Name) {
		if last := len(*name) - 1; last > 0 && (*name)[last-1] == schema {
			ref.Form, ref.write = Unsettled, func(sql.Name, *catalog.Catalog) { *name = (*name)[last:] }
		}
	}
	inOperator := func(qualifier *string) {
		if *qualifier == schema {
			ref.Form, ref.write = Unsettled, func(sql.Name, *catalog.Catalog) { *qualifier = "" }
		}
	}
	ref.Form = Implied
	switch n := node.(type) {
	case *sql.TypeName:
		inName(&n.Name)
	case *sql.FuncCall:
		inName(&n.Name)
	case *sql.Op:
		inOperator(&n.Schema)
	case *sql.AnyAll:
		inOperator(&n.Schema)
	}
	c.add(ref)
}

// relationOf returns nil for a common table expression, and for a system catalog.
func (c *collector) relationOf(t *sql.Table) *catalog.Relation {
	r := c.trace.Tables[t]
	if r == nil && len(t.Name) > 1 {
		r, _ = c.cat.Resolve(nil, t.Name)
	}
	if r == nil || r.Virtual {
		return nil
	}
	return r
}

func qualifiedForm(form Form, name sql.Name) Form {
	if len(name) == 1 {
		return Unsettled
	}
	return form
}

func (c *collector) table(t *sql.Table) {
	if r := c.relationOf(t); r != nil {
		c.add(Reference{To: OfRelation(r), Form: qualifiedForm(InFrom, t.Name), write: func(now sql.Name, _ *catalog.Catalog) {
			if t.Name = now; t.Alias == nil { // the text goes on using the old name
				t.Alias = &sql.Alias{Name: r.Name}
			}
		}})
	}
}

func (c *collector) typeName(t *sql.TypeName) {
	ref, ok := c.declared(*t)
	if !ok {
		return
	}
	to, oid, ok := c.typeObject(ref)
	if ok && to.Kind == Extension {
		c.member(Reference{To: to, Type: oid}, t)
	} else if ok {
		c.add(Reference{To: to, Form: qualifiedForm(AsType, t.Name), Type: oid, write: func(now sql.Name, _ *catalog.Catalog) { t.Name = now }})
	}
}

func (c *collector) call(f *sql.FuncCall) {
	var routines []*catalog.Function
	if fn := c.Meanings.Calls[f]; fn != nil && fn.Routine != nil {
		routines = append(routines, ir.RoutineOf(fn).Function)
	} else if fn == nil && len(f.Name) > 1 {
		routines = c.cat.Overloads(nil, f.Name)
	} else if len(f.Args) == 1 {
		c.field(f, f.Args[0], &f.Name[len(f.Name)-1])
	}
	for _, routine := range routines {
		c.add(Reference{To: Of(Routine, routine.OID), Form: InCall, call: f, write: func(now sql.Name, _ *catalog.Catalog) { f.Name = now }})
	}
}

func (c *collector) collation(name *sql.Name) {
	if len(*name) == 0 {
		return
	}
	to, ok := c.collationObject((*name)[len(*name)-1])
	if ref := (Reference{To: to, Form: InClause}); ok {
		if len(*name) > 1 {
			ref.write = func(now sql.Name, _ *catalog.Catalog) { *name = now }
		}
		c.add(ref)
	}
}

// arbiter adds the constraint of ON CONFLICT ON CONSTRAINT.
func (c *collector) arbiter(r *catalog.Relation, o *sql.OnConflict) {
	if k, ok := find(r.Constraints, func(k catalog.Constraint) bool { return k.Name == o.Constraint }); ok {
		write := func(now sql.Name, _ *catalog.Catalog) { o.Constraint = now[0] }
		c.add(Reference{To: PartOf(Constraint, r.OID, k.OID), Form: InClause, write: write})
	}
}

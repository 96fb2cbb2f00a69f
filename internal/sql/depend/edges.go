package depend

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// Mode says what becomes of a dependent when the object that it needs is dropped. The values are those of
// pg_depend.deptype.
type Mode byte

// The modes of an edge.
const (
	Normal   Mode = 'n' // it is dropped only with CASCADE
	Auto     Mode = 'a' // it is dropped silently
	Internal Mode = 'i' // the same, and it exists only for that object
)

// Edge says that From cannot exist without To.
type Edge struct {
	From, To Object
	Mode     Mode
	// Type and Function are what From uses of To, if that is a type, its array or a member of an extension.
	Type, Function types.OID
	// Text is the kind of text that has the reference, and Form how it is written; both are 0 for one by OID.
	Text catalog.TextKind
	Form Form
}

// Edges returns what a definition and its parts depend on, possibly some of it twice.
func (g *Graph) Edges(definition Object) []Edge {
	if edges, known := g.out[definition]; known {
		return edges
	}
	l := edgeList{Graph: g}
	l.declare(definition)
	for _, t := range Texts(g.cat, definition) {
		l.addText(g.Bind(t))
	}
	g.out[definition] = l.edges
	for _, e := range l.edges {
		g.in[e.To] = append(g.in[e.To], e)
	}
	return l.edges
}

// edgeList collects the edges of one definition.
type edgeList struct {
	*Graph
	edges []Edge
}

// declare adds the references by OID. Each kind of definition lists them here.
func (l *edgeList) declare(o Object) {
	switch o.Kind {
	case Relation:
		if r, ok := l.cat.ByOID(o.OID); ok && r.Hidden {
			l.addHidden(r)
		} else if ok && !r.Virtual {
			l.addRelation(r)
		}
	case Routine:
		if f, ok := l.cat.FunctionByOID(o.OID); ok {
			l.addRoutine(o, f)
		}
	case Domain:
		if d, ok := l.cat.DomainByOID(o.OID); ok {
			l.addDomain(o, d)
		}
	case Enum:
		if e, ok := l.cat.EnumByOID(o.OID); ok {
			l.onSchema(o, e.Schema)
			l.onFunction(o, e.Difference.User)
		}
	case TextSearch:
		if d, ok := l.cat.TextSearch().ByOID(o.OID); ok {
			l.addTextSearch(o, d)
		}
	case Collation:
		if c, ok := collationByOID(l.cat, o.OID); ok {
			l.add(o, Of(Schema, c.Schema), Normal)
		}
	case Extension:
		if x, ok := extensionByOID(l.cat, o.OID); ok && !x.Builtin() {
			if l.onSchema(o, x.Schema); x.Name == "earthdistance" {
				l.onExtension(o, "cube", Normal)
			}
		}
	}
}

func (l *edgeList) add(from, to Object, mode Mode) {
	l.edges = append(l.edges, Edge{From: from, To: to, Mode: mode})
}

func (l *edgeList) onSchema(from Object, name string) {
	if s, ok := l.cat.Schema(name); ok {
		l.add(from, Of(Schema, s.OID), Normal)
	}
}

func (l *edgeList) onExtension(from Object, name string, mode Mode) {
	if x, ok := l.cat.Extension(name); ok {
		l.add(from, Of(Extension, x.OID), mode)
	}
}

func (l *edgeList) onFunction(from Object, oid types.OID) {
	if _, ok := l.cat.FunctionByOID(oid); ok {
		l.add(from, Of(Routine, oid), Normal)
	}
}

func (l *edgeList) onType(from Object, t catalog.TypeRef, mode Mode) {
	if to, oid, ok := l.typeObject(t); ok {
		l.edges = append(l.edges, Edge{From: from, To: to, Mode: mode, Type: oid})
	}
}

func (l *edgeList) onCollation(from Object, name string) {
	if to, ok := l.collationObject(name); ok {
		l.add(from, to, Normal)
	}
}

func (l *edgeList) onColumns(from Object, relation types.OID, mode Mode, nums ...int16) {
	for _, num := range nums {
		if num > 0 {
			l.add(from, ColumnOf(relation, num), mode)
		}
	}
}

// typeObject returns what defines a type, and the type's OID. ok is false for one of PostgreSQL's own.
func (g *Graph) typeObject(t catalog.TypeRef) (o Object, oid types.OID, ok bool) {
	oid = t.Type.OID
	switch {
	case t.Domain != 0:
		return Of(Domain, t.Domain), t.Domain, true
	case types.IsUserDefined(oid):
		if r, ok := g.cat.CompositeByOID(oid); ok {
			return Of(Relation, r.OID), oid, true
		}
		return Of(Enum, oid&^1), oid, true
	case t.Row != 0:
		if r, ok := g.cat.ByOID(t.Row); ok {
			return Of(Relation, r.OID), r.RowType, true
		}
	}
	o, ok = g.extensionObject(oid)
	return o, oid, ok
}

// extensionObject returns the installed extension that has a built-in type, function or operator class.
func (g *Graph) extensionObject(member types.OID) (Object, bool) {
	if x, ok := g.cat.Extension(extension.Of(member)); ok {
		return Of(Extension, x.OID), true
	}
	return Object{}, false
}

// collationObject returns the collation without which a name would mean nothing. Definitions store the
// name alone, so there is none while it has a namesake.
func (g *Graph) collationObject(name string) (o Object, ok bool) {
	if name == "" {
		return o, false
	}
	namesakes := 0
	for _, c := range g.cat.Database().Collations {
		if c.Name == name {
			o, namesakes = Of(Collation, c.OID), namesakes+1
		}
	}
	_, predefined := collation.Find(name)
	return o, namesakes == 1 && !predefined
}

func (l *edgeList) addRelation(r *catalog.Relation) {
	self := Of(Relation, r.OID)
	l.onSchema(self, r.Schema)
	if r.Partition != nil {
		l.add(self, Of(Relation, r.Partition.Parent), Auto)
	}
	if r.Partitioned() {
		for _, k := range r.Partitioning.Keys {
			l.onColumns(self, r.OID, Normal, k.Column)
			l.onCollation(self, k.CollationName())
		}
	}
	if s := r.Sequence; s != nil && s.OwnerTable != 0 {
		mode := Auto
		if s.Identity {
			mode = Internal
		}
		l.onColumns(self, s.OwnerTable, mode, s.OwnerColumn)
	}
	for _, c := range r.Visible() {
		l.addColumn(r, c)
	}
	for i := range r.Constraints {
		l.addConstraint(r, &r.Constraints[i])
	}
	for _, x := range r.AllIndexes() {
		l.addIndex(r, x)
	}
	for _, t := range r.Triggers {
		trigger := l.addPart(Trigger, r, t.OID)
		l.onFunction(trigger, t.Function)
		if l.onColumns(trigger, r.OID, Normal, t.Columns...); t.From != 0 {
			l.add(trigger, Of(Relation, t.From), Auto)
		}
	}
	for _, p := range r.Policies {
		l.addPart(Policy, r, p.OID)
	}
	for _, m := range r.Published {
		l.onColumns(l.addPart(Membership, r, m.OID), r.OID, Normal, m.Columns...)
	}
}

// addHidden lets the retired storage of a table go with the types without which it cannot be read.
func (l *edgeList) addHidden(r *catalog.Relation) {
	for _, c := range r.Visible() {
		if types.IsUserDefined(c.Type.OID) {
			l.onType(Of(Relation, r.OID), catalog.TypeRef{Type: c.Type}, Auto)
		}
	}
}

func (l *edgeList) addPart(kind Kind, r *catalog.Relation, oid types.OID) Object {
	part := PartOf(kind, r.OID, oid)
	l.add(part, Of(Relation, r.OID), Auto)
	return part
}

func (l *edgeList) addColumn(r *catalog.Relation, c *catalog.Column) {
	column := ColumnOf(r.OID, c.Num)
	l.add(column, Of(Relation, r.OID), Internal)
	l.onType(column, catalog.TypeRef{Type: c.Type, Domain: c.Domain}, Normal)
	if l.onCollation(column, c.Collation); c.Default != "" {
		l.add(Object{Kind: Default, OID: r.OID, Column: c.Num}, column, Auto)
	}
}

func (l *edgeList) addConstraint(r *catalog.Relation, c *catalog.Constraint) {
	self := l.addPart(Constraint, r, c.OID)
	l.onColumns(self, r.OID, Auto, c.Columns...)
	if x, ok := r.IndexByOID(c.Index); ok && c.OwnsIndex() {
		l.onColumns(self, r.OID, Auto, x.Include...)
		l.add(PartOf(Index, r.OID, x.OID), self, Internal)
	}
	if c.Kind == 'f' {
		l.add(self, Of(Relation, c.RefTable), Normal)
		if l.onColumns(self, c.RefTable, Normal, c.RefColumns...); c.Index != 0 {
			l.add(self, PartOf(Index, c.RefTable, c.Index), Normal)
		}
	}
}

func (l *edgeList) addIndex(r *catalog.Relation, x *catalog.Index) {
	if x == r.PrimaryKey && x.Hidden { // it changes with the table's columns
		return
	}
	self := l.addPart(Index, r, x.OID)
	l.onColumns(self, r.OID, Auto, x.Include...)
	l.onExtension(self, x.Method, Normal)
	for _, k := range x.Keys {
		l.onColumns(self, r.OID, Auto, k.Column)
		l.onCollation(self, k.CollationName())
		for _, class := range inverted.Classes {
			if class.Method == x.Method && strings.HasSuffix("."+k.OpClass, "."+class.Name) {
				l.onExtension(self, extension.Of(class.OID), Normal)
			}
		}
	}
}

func (l *edgeList) addRoutine(self Object, f *catalog.Function) {
	if f.Constructs != 0 {
		l.edges = append(l.edges, Edge{From: self, To: Of(Enum, f.Constructs), Mode: Internal, Type: f.Constructs})
	}
	l.onSchema(self, f.Schema)
	for _, support := range f.Aggregate.Support() {
		l.onFunction(self, support.User)
	}
	f.Uses(func(t catalog.TypeRef) bool {
		l.onType(self, t, Normal)
		return false
	})
}

func (l *edgeList) addDomain(self Object, d *catalog.Domain) {
	l.onSchema(self, d.Schema)
	l.onExtension(self, d.Extension, Internal)
	l.onType(self, catalog.TypeRef{Type: d.Type, Domain: d.Base}, Normal)
	l.onCollation(self, d.Collation)
	for _, c := range d.Checks {
		l.add(PartOf(DomainCheck, d.OID, c.OID), self, Auto)
	}
}

func (l *edgeList) addTextSearch(self Object, d tsearch.Definition) {
	l.add(self, Of(Schema, d.Schema), Normal)
	if d.Template == tsearch.UnaccentTemplate {
		l.onExtension(self, "unaccent", Normal)
	}
	for _, m := range d.Mappings {
		for _, oid := range m.Dictionaries {
			if oid >= types.FirstUserOID {
				l.add(self, Of(TextSearch, oid), Normal)
			} else {
				l.onExtension(self, extension.Of(oid), Normal)
			}
		}
	}
}

// addText adds the references of a stored text.
func (l *edgeList) addText(b *Bound) {
	self := b.Owner.Definition()
	for _, ref := range append(b.References, l.groupingKeys(b)...) {
		if ref.To.Kind == 0 || ref.To == self || ref.To == b.Owner || ref.Form == Qualifier {
			continue
		}
		own, mode := ref.To.Kind == Column && ref.To.OID == self.OID, Normal
		if own && (b.Owner.Kind == Index || b.Owner.Kind == Constraint) || b.relation != nil && b.relation.Hidden {
			mode = Auto
		}
		l.edges = append(l.edges, Edge{b.Owner, ref.To, mode, ref.Type, ref.Function, b.Kind, ref.Form})
		if !own || b.Owner.Kind != Index {
			continue
		}
		if k, ok := find(b.relation.Constraints, func(k catalog.Constraint) bool { return k.OwnsIndex() && k.Index == b.Owner.Part }); ok {
			l.edges = append(l.edges, Edge{From: PartOf(Constraint, self.OID, k.OID), To: ref.To, Mode: Normal, Text: b.Kind, Form: ref.Form})
		}
	}
}

// groupingKeys returns the primary keys without which a text would show columns that it does not group by.
func (g *Graph) groupingKeys(b *Bound) (keys []Reference) {
	for _, table := range b.Meanings.Trace.Grouped {
		key, ok := find(table.Constraints, func(c catalog.Constraint) bool { return c.Kind == 'p' })
		if !ok || !slices.ContainsFunc(b.References, func(r Reference) bool { return r.To == Of(Relation, table.OID) }) {
			continue
		}
		keyless, edit := table.Clone(), catalog.NewEdit(g.cat)
		if keyless.PrimaryKey.Hidden = true; edit.ReplaceRelation(keyless) != nil {
			continue
		}
		text := b.Text
		if b.relation != nil && b.relation.OID == table.OID {
			text.relation = keyless
		}
		if types.CodeOf(g.on(edit.Catalog()).Bind(text).Err) == "42803" {
			keys = append(keys, Reference{To: PartOf(Constraint, table.OID, key.OID), Form: Implied})
		}
	}
	return keys
}

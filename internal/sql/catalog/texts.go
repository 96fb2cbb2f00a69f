package catalog

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// TextKind says what a stored text is for, and so in which scope it is bound.
type TextKind uint8

// The kinds of stored texts, with what Text.Part and Text.Position mean for each.
const (
	DefaultText       TextKind = iota + 1 // Position is the column's number
	GeneratedText                         // the same
	MissingText                           // the same
	CheckText                             // Part is the constraint
	IndexText                             // Part is the index; Position counts its keys from 1, and is 0 for the predicate
	TriggerText                           // Part is the trigger
	PartitionKeyText                      // Position counts the keys from 0
	PolicyText                            // Part is the policy; Position is 0 for USING and 1 for WITH CHECK
	FilterText                            // Part is the table's membership in a publication
	QueryText                             // of a view or materialized view
	DomainDefaultText                     // of a domain
	DomainCheckText                       // Part is the constraint
	ParameterText                         // a default; Position counts the parameters from 0
	BodyText                              // in the standard's form; a quoted body is resolved when it runs
)

// TextID identifies a text among those of its relation, domain or routine, also across versions.
type TextID struct {
	Kind     TextKind
	Part     types.OID
	Position int
}

// Text is a piece of SQL that the catalog stores.
type Text struct {
	TextID
	SQL *string // the field that holds it; only that of a copy may be changed

	parsed *sql.Expr // the field that holds its tree, if there is one
}

// Texts returns the relation's stored texts. It is the only list of them: parsing, the catalog's
// index and the dependency graph all follow it.
func (r *Relation) Texts() []Text { return withoutEmpty(r.textFields()) }

// textFields is Texts with the fields that are empty.
func (r *Relation) textFields() []Text {
	all := make([]Text, 0, 2*len(r.Columns)+8)
	add := func(kind TextKind, part types.OID, position int, text *string, parsed *sql.Expr) {
		all = append(all, Text{TextID{kind, part, position}, text, parsed})
	}
	for i := range r.Columns {
		c, kind := &r.Columns[i], DefaultText
		if c.Generated != 0 {
			kind = GeneratedText
		}
		add(kind, 0, i+1, &c.Default, &c.defaultExpr)
		add(MissingText, 0, i+1, &c.Missing, &c.missingExpr)
	}
	for i := range r.Constraints {
		c := &r.Constraints[i]
		add(CheckText, c.OID, 0, &c.Expr, &c.parsed)
	}
	for _, x := range r.AllIndexes() {
		add(IndexText, x.OID, 0, &x.Where, &x.whereExpr)
		for i := range x.Keys {
			add(IndexText, x.OID, i+1, &x.Keys[i].Expr, &x.Keys[i].parsed)
		}
	}
	for i := range r.Triggers {
		t := &r.Triggers[i]
		add(TriggerText, t.OID, 0, &t.When, &t.when)
	}
	if r.Partitioned() {
		for i := range r.Partitioning.Keys {
			k := &r.Partitioning.Keys[i]
			add(PartitionKeyText, 0, i, &k.Expr, &k.parsed)
		}
	}
	for i := range r.Policies {
		p := &r.Policies[i]
		add(PolicyText, p.OID, 0, &p.Using, &p.using)
		add(PolicyText, p.OID, 1, &p.Check, &p.check)
	}
	for i := range r.Published {
		add(FilterText, r.Published[i].OID, 0, &r.Published[i].Where, nil)
	}
	add(QueryText, 0, 0, &r.View, nil)
	return all
}

// Texts returns the domain's stored texts.
func (d *Domain) Texts() []Text {
	all := []Text{{TextID: TextID{Kind: DomainDefaultText}, SQL: &d.Default}}
	for i := range d.Checks {
		all = append(all, Text{TextID: TextID{Kind: DomainCheckText, Part: d.Checks[i].OID}, SQL: &d.Checks[i].Expr})
	}
	return withoutEmpty(all)
}

// Texts returns the routine's stored texts.
func (f *Function) Texts() (all []Text) {
	for i := range f.Params {
		all = append(all, Text{TextID: TextID{Kind: ParameterText, Position: i}, SQL: &f.Params[i].Default})
	}
	if f.Standard != "" {
		all = append(all, Text{TextID: TextID{Kind: BodyText}, SQL: &f.Source})
	}
	return withoutEmpty(all)
}

func withoutEmpty(all []Text) []Text {
	return slices.DeleteFunc(all, func(t Text) bool { return *t.SQL == "" })
}

// inspectTexts calls sql.Inspect with the tree of each text of a parsed relation.
func (r *Relation) inspectTexts(visit func(node any) bool) {
	for _, t := range r.Texts() {
		switch {
		case t.parsed != nil:
			sql.Inspect(*t.parsed, visit)
		case t.Kind == QueryText:
			sql.Inspect(r.viewQuery, visit)
		default:
			e, _ := parsedExprs.get(*t.SQL, sql.ParseExpr) // Relation.parse has reported an error
			sql.Inspect(e, visit)
		}
	}
}

// Changed returns the OIDs of the relations, types, domains and routines that the edit has added,
// replaced or dropped.
func (e *Edit) Changed() (oids []types.OID) {
	for _, key := range slices.Sorted(maps.Keys(e.changed)) {
		if kind := key[0]; kind == relationRow || kind == enumRow || kind == domainRow || kind == functionRow {
			oids = append(oids, keyOID([]byte(key)))
		}
	}
	return oids
}

// quotedNames calls found with each string in r's texts that may be a constant of regclass or its kin:
// with its last name if it has no schema, and else with both. Definitions qualify such constants. Those
// of earlier releases did not, so a bare name counts too: in a cast, as an argument, and as a default.
func (r *Relation) quotedNames(found func(name string)) {
	note := func(e sql.Expr, parts int) {
		if lit, ok := e.(*sql.Literal); ok && lit.Kind == 's' && len(lit.Text) <= quotedNameMax {
			if name := quotedName(lit.Text); len(name) == parts {
				found(strings.Join(name, "."))
			}
		}
	}
	for i := range r.Columns {
		if c := &r.Columns[i]; c.Type.OID == types.RegclassOID || c.Type.OID == types.RegtypeOID {
			note(c.defaultExpr, 1)
		}
	}
	r.inspectTexts(func(node any) bool {
		switch n := node.(type) {
		case *sql.Literal:
			note(n, 2)
		case *sql.Cast:
			if name := n.Type.Name; len(name) > 0 && strings.HasPrefix(name[len(name)-1], "reg") {
				note(n.Arg, 1)
			}
		case *sql.FuncCall:
			for _, arg := range n.Args {
				note(arg, 1)
			}
		case *sql.TypeName:
			if len(n.Name) == 1 && types.LookupName(n.Name[0]) == nil {
				found(n.Name[0])
			}
		}
		return true
	})
}

// quotedNameMax bounds the strings that are taken for names, with a routine's argument types.
const quotedNameMax = 1024

// quotedName returns the name with which a string begins if at most brackets follow it, and else nil.
func quotedName(text string) (name []string) {
	for text = strings.TrimSpace(text); ; text = text[1:] {
		part := quotedPart.FindString(text)
		if text = text[len(part):]; part == "" {
			return nil
		} else if part[0] == '"' {
			name = append(name, strings.ReplaceAll(part[1:len(part)-1], `""`, `"`))
		} else {
			name = append(name, strings.ToLower(part))
		}
		if text == "" || text[0] == '(' || text[0] == '[' {
			return name
		} else if text[0] != '.' {
			return nil
		}
	}
}

var quotedPart = regexp.MustCompile(`^(?:"(?:[^"]|"")+"|[\pL_][\pL\pN_$]*)`)

// Naming returns the database's relations whose texts may name an object of a schema, in order of OID.
func (c *Catalog) Naming(schema, name string) []*Relation {
	qualified := sql.Name{schema, name}.String()
	found := slices.Concat(
		c.find(searchKey{property: mentions, database: c.number, text: qualified}),
		c.find(searchKey{property: calls, database: c.number, text: qualified}),
		c.find(searchKey{property: quotes, database: c.number, text: schema + "." + name}),
		c.find(searchKey{property: quotes, database: c.number, text: name}))
	slices.SortFunc(found, func(a, b *Relation) int { return cmp.Compare(a.OID, b.OID) })
	return slices.Compact(found)
}

// Referring returns the database's relations that have a column of a type or domain, or a trigger
// with a function or FROM a table, in order of OID. The column may be dropped or hidden.
func (c *Catalog) Referring(oid types.OID) []*Relation {
	return append(c.WithColumnOf(oid), c.find(searchKey{property: refersTo, database: c.number, number: uint32(oid)})...)
}

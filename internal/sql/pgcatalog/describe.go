package pgcatalog

import (
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// describe names an object and what it is, as pg_describe_object does, given the catalog
// that it is in and, for a column, its number.
func (l *lookup) describe(class, oid types.OID, sub int16) (string, bool) {
	v := l.view
	switch class {
	case pgClass:
		return l.describeRelation(oid, sub)
	case pgConstraint:
		if r, c, ok := l.constraint(oid); ok {
			return "constraint " + sql.QuoteIdent(c.Name) + " on " + l.relationWords(r), true
		}
	case pgNamespace:
		name, ok := l.Name(builtin.ClassNamespace, oid)
		return "schema " + name, ok
	case pgType:
		name, ok := l.typeName(oid)
		return "type " + name, ok
	case pgProc:
		if f, ok := v.functionByOID(oid); ok {
			_, name := v.funcSchema(f)
			return "function " + name + "(" + typeList(f.Args) + ")", true
		}
	case pgOperator:
		if o := builtin.OperatorByOID(oid); o != nil {
			return "operator " + o.Name + "(" + typeList([]types.OID{o.Left, o.Right}) + ")", true
		}
	case pgCast:
		if all := builtin.Casts(); oid >= castBase && int(oid-castBase) < len(all) {
			c := all[oid-castBase]
			return "cast from " + c.From.Name() + " to " + c.To.Name(), true
		}
	case pgExtension:
		for _, x := range v.cat.Extensions() {
			if x.OID == oid {
				return "extension " + sql.QuoteIdent(x.Name), true
			}
		}
	}
	return describeIndexing(class, oid)
}

func typeList(list []types.OID) string {
	names := make([]string, len(list))
	for i, t := range list {
		if names[i] = t.Name(); t == 0 {
			names[i] = "NONE"
		}
	}
	return strings.Join(names, ",")
}

func relationWord(r *catalog.Relation) string {
	if r.Materialized() {
		return "materialized view"
	}
	return map[byte]string{
		catalog.KindTable: "table", catalog.KindIndex: "index", catalog.KindSequence: "sequence", catalog.KindView: "view",
		catalog.KindComposite: "composite type",
	}[r.Kind]
}

func (l *lookup) relationWords(r *catalog.Relation) string {
	return relationWord(r) + " " + l.view.relationName(r.Schema, r.Name, l.session.SearchPath())
}

func (l *lookup) describeRelation(oid types.OID, sub int16) (string, bool) {
	r, ok := l.view.cat.ByOID(oid)
	if !ok {
		return "", false
	}
	words := l.relationWords(r)
	if sub == 0 {
		return words, true
	}
	for _, c := range r.Columns {
		if int(c.Num) == r.StoredNum(int(sub)) {
			return "column " + sql.QuoteIdent(c.Name) + " of " + words, true
		}
	}
	return "", false
}

// describeIndexing describes access methods and their operator classes and families.
func describeIndexing(class, oid types.OID) (string, bool) {
	method := func(number types.OID) string {
		for _, m := range methods {
			if m.oid == number {
				return "access method " + m.name
			}
		}
		return ""
	}
	if class == pgAm {
		text := method(oid)
		return text, text != ""
	}
	for _, c := range opclassList {
		switch {
		case class == pgOpclass && c.oid == oid:
			return "operator class " + c.name + " for " + method(c.method), true
		case class == pgOpfamily && c.family == oid:
			return "operator family " + c.familyName + " for " + method(c.method), true
		}
	}
	return "", false
}

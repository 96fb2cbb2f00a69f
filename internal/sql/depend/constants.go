package depend

import (
	"cmp"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// resolver resolves the names in a text that the binder does not keep: those of types, and those in strings.
type resolver struct {
	*Graph
	path []string
}

// declared resolves the name of a type, which may be a domain or the row type of a table.
func (r resolver) declared(t sql.TypeName) (catalog.TypeRef, bool) {
	if len(t.Name) == 0 {
		return catalog.TypeRef{}, false
	}
	ref, err := binder.ResolveDeclared(t, false, r.cat, r.path)
	if rel, ok := r.cat.ByOID(ref.Row); ok && rel.Virtual {
		return ref, false
	}
	return ref, err == nil
}

// constant is what a string of regclass or its kin names.
type constant struct {
	to    Object
	value types.OID // 0 if it names no object of a user
	// print returns the string for the object's name in a catalog.
	print func(now sql.Name, cat *catalog.Catalog) string
}

func printName(now sql.Name, _ *catalog.Catalog) string { return now.String() }

func (r resolver) resolve(text string, regType types.OID) constant {
	oid := binder.ResolveName(text, regType, r.cat, r.path)
	if oid == 0 {
		return constant{}
	}
	switch regType {
	case types.RegclassOID:
		rel, _ := r.cat.ByOID(oid)
		return constant{OfRelation(rel), oid, printName}
	case types.RegnamespaceOID:
		return constant{Of(Schema, oid), oid, printName}
	case types.RegprocOID:
		return constant{Of(Routine, oid), oid, printName}
	case types.RegprocedureOID:
		return constant{Of(Routine, oid), oid, func(_ sql.Name, cat *catalog.Catalog) string {
			f, _ := cat.FunctionByOID(oid)
			return cat.Signature(f, nil)
		}}
	case types.RegtypeOID:
		e, _ := sql.ParseExpr("NULL::" + text) // as ResolveName has
		name := e.(*sql.Cast).Type
		t, _ := r.declared(name)
		to, _, _ := r.typeObject(t)
		return constant{to, oid, func(now sql.Name, _ *catalog.Catalog) string { return now.String() + strings.Repeat("[]", name.Dims) }}
	}
	return constant{Of(TextSearch, oid), oid, printName}
}

// literal adds the object that a string names, or the type of its value.
func (c *collector) literal(lit *sql.Literal) {
	if value := c.Meanings.Literals[lit]; value != nil {
		if to, oid, ok := c.typeObject(catalog.TypeRef{Type: value.Typ}); ok {
			c.add(Reference{To: to, Form: Implied, Type: oid})
		}
	}
	regType := cmp.Or(c.trace.Constants[lit], c.casts[lit])
	if regType == 0 {
		return
	}
	named := c.resolve(lit.Text, regType)
	if named.value == 0 {
		return
	}
	ref := Reference{To: named.to, Form: InString}
	ref.write = func(now sql.Name, cat *catalog.Catalog) {
		if cat == nil {
			lit.Text = now.String()
			return
		}
		lit.Text = named.print(Name(cat, named.to), cat)
	}
	if lit.Text != named.print(Name(c.cat, named.to), c.cat) {
		ref.Form = Unsettled
	} else if c.casts[lit] == types.RegclassOID {
		ref.Form = AsRegclass
	}
	if regType == types.RegtypeOID {
		ref.Type = named.value
	}
	c.add(ref)
	if f, ok := c.cat.FunctionByOID(named.to.OID); ok && regType == types.RegprocedureOID {
		for _, p := range f.Inputs() { // the string has their names too
			if to, oid, ok := c.typeObject(p.TypeRef); ok {
				c.add(Reference{To: to, Form: InString, Type: oid, write: ref.write})
			}
		}
	}
}

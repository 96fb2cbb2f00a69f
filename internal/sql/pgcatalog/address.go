package pgcatalog

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// address names an object without OIDs, as pg_identify_object_as_address does. names is nil for a missing object.
type address struct {
	kind        string
	names, args []string
}

func (a address) row() types.Row {
	if a.names == nil {
		return types.Row{types.Text(a.kind), types.Null, types.Null}
	}
	array := func(list []string) types.Value {
		values := make([]types.Value, len(list))
		for i, s := range list {
			values[i] = types.Text(s)
		}
		return types.NewArray(types.TextOID, values)
	}
	return types.Row{types.Text(a.kind), array(a.names), array(a.args)}
}

// addresses translates between objects and their addresses.
type addresses struct{ *lookup }

// namedClasses are the catalogs whose objects have one name, by their kinds.
var namedClasses = map[string]struct {
	class types.OID
	name  string
}{
	"schema": {pgNamespace, builtin.ClassNamespace}, "role": {pgAuthID, builtin.ClassRole}, "database": {pgDatabase, builtin.ClassDatabase},
}

var partKinds = map[types.OID]string{pgConstraint: "table constraint", pgTrigger: "trigger", pgPolicy: "policy", pgAttrdef: "default value"}

func errAddress(what string) error {
	return types.Errorf("0A000", "addresses of %s are not supported", what).
		WithHint("Relations and their parts, types, routines, schemas, extensions, roles and databases have addresses.")
}

// qualified returns a lookup that prints every name with its schema.
func (l addresses) qualified() *lookup { return &lookup{view: l.view, session: onPath{}} }

func (l addresses) of(o object) (address, error) {
	for kind, named := range namedClasses {
		if named.class == o.class {
			name, _ := l.Name(named.name, o.oid)
			parts, _ := splitName(name)
			return address{kind: kind, names: slices.DeleteFunc(parts, func(s string) bool { return s == "" })}.orMissing(), nil
		}
	}
	switch o.class {
	case pgClass:
		return l.ofRelation(o), nil
	case pgProc:
		return l.ofRoutine(o.oid), nil
	case pgType:
		if name, ok := l.qualified().typeName(o.oid); ok {
			return address{kind: "type", names: []string{name}}, nil
		}
		return address{kind: "type"}, nil
	case pgExtension:
		all := l.view.cat.Extensions()
		if i := slices.IndexFunc(all, func(x *catalog.Extension) bool { return x.OID == o.oid }); i >= 0 {
			return address{kind: "extension", names: []string{all[i].Name}}, nil
		}
		return address{kind: "extension"}, nil
	}
	kind, ok := partKinds[o.class]
	if !ok {
		return address{}, errAddress("objects in the catalog " + text(int64(o.class)))
	}
	for r := range l.view.cat.Relations() {
		for name, oid := range partsOf(r, o.class) {
			if oid == o.oid {
				return address{kind: kind, names: []string{r.Schema, r.Name, name}}, nil
			}
		}
	}
	if o.class == pgConstraint {
		return address{}, errAddress("constraints that belong to no table")
	}
	return address{kind: kind}, nil
}

func (a address) orMissing() address {
	if len(a.names) == 0 {
		a.names = nil
	}
	return a
}

// partsOf returns the OIDs of a relation's parts in one catalog, by their names.
func partsOf(r *catalog.Relation, class types.OID) map[string]types.OID {
	parts := map[string]types.OID{}
	switch class {
	case pgConstraint:
		for _, c := range r.Constraints {
			parts[c.Name] = c.OID
		}
	case pgTrigger:
		for _, t := range r.Triggers {
			parts[t.Name] = t.OID
		}
	case pgPolicy:
		for _, p := range r.Policies {
			parts[p.Name] = p.OID
		}
	case pgAttrdef:
		for _, c := range r.Visible() {
			if c.Default != "" {
				parts[c.Name] = derivedOID(r.OID, c.Num)
			}
		}
	}
	return parts
}

func (l addresses) ofRelation(o object) address {
	r, ok := l.view.cat.ByOID(o.oid)
	if !ok || r.Hidden {
		return address{kind: "relation"}
	}
	a := address{kind: relationWord(r), names: []string{r.Schema, r.Name}}
	if o.column == 0 {
		return a
	}
	for _, c := range r.Visible() {
		if r.AttNum(c.Num) == o.column {
			return address{kind: a.kind + " column", names: append(a.names, c.Name)}
		}
	}
	return address{kind: a.kind + " column"}
}

func (l addresses) ofRoutine(oid types.OID) (a address) {
	var args []types.OID
	if f, ok := l.view.cat.FunctionByOID(oid); ok {
		if a = (address{kind: f.Kind(), names: []string{f.Schema, f.Name}}); f.Aggregate != nil {
			a.kind = "aggregate"
		}
		for _, p := range f.Inputs() {
			a.args = append(a.args, l.view.typeText(p.TypeRef, nil))
		}
	} else if f, ok := l.view.functionByOID(oid); ok {
		schema, name := l.view.funcSchema(f)
		if a, args = (address{kind: "function", names: []string{schema, name}}), f.Args; f.Kind == 'a' {
			a.kind = "aggregate"
		}
	} else {
		return address{kind: "routine"}
	}
	for _, t := range args {
		a.args = append(a.args, t.Name())
	}
	for i, name := range a.args { // all but the standard's types have their schema
		element := strings.TrimSuffix(name, "[]")
		if info := types.LookupName(element); info != nil && info.Name == element && !sqlTypeNames[element] {
			a.args[i] = "pg_catalog." + name
		}
	}
	return a
}

var sqlTypeNames = map[string]bool{"bit": true, "interval": true, "numeric": true}

// resolve is pg_get_object_address.
func (l addresses) resolve(args []types.Value) (types.Row, error) {
	a := address{kind: args[0].AsText()}
	for i, list := range []*[]string{&a.names, &a.args} {
		for _, e := range args[i+1].AsArray().Elems {
			if e.IsNull() {
				return nil, types.Errorf("22023", "name or argument lists may not contain nulls")
			}
			*list = append(*list, e.AsText())
		}
	}
	if len(a.names) == 0 {
		return nil, types.Errorf("22023", "name list length must be at least 1")
	}
	o, missing, err := l.find(a)
	if err != nil {
		return nil, err
	}
	name := strings.Join(a.names, ".")
	if o.oid == 0 {
		return nil, types.Errorf(missing, "%s %q does not exist", a.kind, name)
	}
	if found, err := l.of(o); err != nil || found.kind != a.kind && o.column == 0 && found.kind != "aggregate" {
		return nil, types.Errorf("42809", "%q is not of the kind %s", name, a.kind)
	}
	return types.Row{types.Int(int64(o.class)), types.Int(int64(o.oid)), types.Int(int64(o.column))}, nil
}

// find returns the object at an address. If its OID is 0, there is none, and missing is the SQLSTATE for that.
func (l addresses) find(a address) (o object, missing string, err error) {
	in := func(class types.OID, catalogName, name string) object {
		oid, _ := l.Lookup(catalogName, name)
		return object{class, oid, 0}
	}
	name := sql.Name(a.names).String()
	switch a.kind {
	case "table", "index", "sequence", "view", "materialized view":
		return in(pgClass, builtin.ClassRelation, name), "42P01", nil
	case "function", "procedure", "aggregate":
		return in(pgProc, builtin.ClassFunction, name+"("+strings.Join(a.args, ",")+")"), "42883", nil
	case "type":
		return in(pgType, builtin.ClassType, a.names[0]), "42704", nil
	case "schema":
		return in(pgNamespace, builtin.ClassNamespace, name), "3F000", nil
	case "database":
		return in(pgDatabase, builtin.ClassDatabase, name), "3D000", nil
	case "role":
		return in(pgAuthID, builtin.ClassRole, name), "42704", nil
	case "extension":
		if x, ok := l.view.cat.Extension(a.names[0]); ok {
			o = object{pgExtension, x.OID, 0}
		}
		return o, "42704", nil
	}
	return l.findPart(a)
}

func (l addresses) findPart(a address) (o object, missing string, err error) {
	for class, kind := range partKinds {
		if kind == a.kind {
			o.class = class
		}
	}
	last := len(a.names) - 1
	switch {
	case o.class == 0 && a.kind != "table column":
		return o, "", errAddress("the kind " + sql.QuoteLiteral(a.kind))
	case last == 0:
		return o, "", types.Errorf("42601", "must specify relation and object name")
	}
	r, err := l.view.cat.ResolveVisible(l.session.SearchPath(), a.names[:last])
	if err != nil {
		return o, "", err
	}
	if o.class != 0 {
		o.oid = partsOf(r, o.class)[a.names[last]]
		return o, "42704", nil
	}
	if c, ok := r.Column(a.names[last]); ok && !c.Hidden {
		o = object{pgClass, r.OID, r.AttNum(c.Num)}
	}
	return o, "42703", nil
}

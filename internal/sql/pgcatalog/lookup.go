package pgcatalog

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/types"
)

// Sequences answers, for one session, what no catalog value can: sequences and sizes.
type Sequences interface {
	Nextval(sequence types.OID) (int64, error)
	Currval(sequence types.OID) (int64, error)
	Lastval() (int64, error)
	Setval(sequence types.OID, value int64, called bool) error
	StateOf(sequence types.OID) (value int64, called bool, err error)
	// NextID draws a number for a transaction: positive, given nowhere else, and mostly growing.
	NextID() int64

	// Size answers the size function of that name; ok is false for an unknown object.
	Size(function string, args []types.Value) (bytes int64, ok bool, err error)
}

// lookup answers the catalog questions of one session's functions.
type lookup struct {
	Sequences
	view    *View
	session Session
}

// Lookup gives what builtin's catalog functions ask for, over the view's catalog.
func (v *View) Lookup(s Session, q Sequences) builtin.Catalog {
	return &lookup{Sequences: q, view: v, session: s}
}

// Lookup finds an object by name.
func (l *lookup) Lookup(class, name string) (types.OID, bool) {
	if class == builtin.ClassType {
		return l.findType(name)
	}
	bare, arguments := name, ""
	if class == builtin.ClassFunction || class == builtin.ClassOperator {
		bare, arguments = cutArguments(name)
	}
	parts, ok := splitName(bare)
	if !ok {
		return 0, false
	}
	last := parts[len(parts)-1]
	switch class {
	case builtin.ClassRelation:
		r, err := l.view.cat.Resolve(l.session.SearchPath(), parts)
		if err != nil || r.Hidden {
			return 0, false
		}
		return r.OID, true
	case builtin.ClassNamespace:
		s, ok := l.view.cat.Schema(last)
		if !ok {
			return 0, false
		}
		return s.OID, true
	case builtin.ClassRole:
		r, ok := l.view.cat.Role(last)
		if !ok {
			return 0, false
		}
		return r.OID, true
	case builtin.ClassFunction:
		return l.findFunction(parts, arguments)
	case builtin.ClassOperator:
		return l.findOperator(parts, arguments)
	case builtin.ClassCollation:
		oid := l.view.collationOID(last)
		return oid, oid != 0
	case builtin.ClassDatabase:
		for _, d := range l.view.cat.Databases() {
			if d.Name == last {
				return d.OID, true
			}
		}
	}
	return 0, false
}

// cutArguments splits a signature before its first parenthesis outside quotes.
func cutArguments(signature string) (name, arguments string) {
	quoted := false
	for i, c := range signature {
		if quoted = quoted != (c == '"'); c == '(' && !quoted {
			return signature[:i], signature[i:]
		}
	}
	return signature, ""
}

// splitName splits a qualified name, folding what is not quoted.
func splitName(text string) (sql.Name, bool) {
	var out sql.Name
	rest := strings.TrimSpace(text)
	for {
		var part string
		if strings.HasPrefix(rest, `"`) {
			end := 1
			for end < len(rest) && (rest[end] != '"' || strings.HasPrefix(rest[end:], `""`)) {
				if rest[end] == '"' {
					end++
				}
				end++
			}
			if end >= len(rest) {
				return nil, false
			}
			part, rest = strings.ReplaceAll(rest[1:end], `""`, `"`), rest[end+1:]
		} else {
			end := strings.IndexByte(rest, '.')
			if end < 0 {
				end = len(rest)
			}
			part, rest = strings.ToLower(strings.TrimSpace(rest[:end])), rest[end:]
		}
		out = append(out, part)
		if rest = strings.TrimSpace(rest); rest == "" {
			return out, part != ""
		}
		if rest[0] != '.' {
			return nil, false
		}
		rest = strings.TrimSpace(rest[1:])
	}
}

// absentTypes are PostgreSQL's own types that no column of Helios can have. Tools compare the types
// of columns with them.
var absentTypes = map[string]types.OID{
	"xml": 142, "point": 600, "lseg": 601, "path": 602, "box": 603, "polygon": 604, "line": 628, "circle": 718, "money": 790,
	"int4multirange": 4451, "nummultirange": 4532, "tsmultirange": 4533, "tstzmultirange": 4534, "datemultirange": 4535, "int8multirange": 4536,
}

func (l *lookup) findType(name string) (types.OID, bool) {
	if t, err := types.ParseTypeName(name); err == nil {
		return t.OID, true
	}
	parts, ok := splitName(name)
	if !ok {
		return 0, false
	}
	if len(parts) == 2 {
		if t, err := types.ParseTypeName(parts[1]); err == nil && extension.Of(t.OID) != "" {
			if parts[0] == "public" || parts[0] == l.view.builtinSchemaName(t.OID) {
				return t.OID, true
			}
		}
	}
	bare, isArray := strings.CutSuffix(parts[len(parts)-1], "[]")
	if e, ok := l.view.cat.Enum(l.session.SearchPath(), append(slices.Clone(parts[:len(parts)-1]), bare)); ok {
		if isArray {
			return e.OID + 1, true
		}
		return e.OID, true
	}
	if d, ok := l.view.cat.Domain(l.session.SearchPath(), parts); ok {
		return d.OID, true
	}
	parts[len(parts)-1] = bare
	if d, ok := l.view.cat.Domain(l.session.SearchPath(), parts); ok {
		return catalog.DomainArray(d.OID), true
	}
	r, err := l.view.cat.Resolve(l.session.SearchPath(), parts)
	if oid, ok := absentTypes[bare]; ok && err != nil && !isArray && (len(parts) == 1 || parts[0] == "pg_catalog") {
		return oid, true
	}
	if err != nil || r.RowType == 0 {
		return 0, false
	}
	switch {
	case !isArray:
		return r.RowType, true
	case types.IsComposite(r.RowType):
		return r.RowType + 1, true
	}
	return catalog.DomainArray(r.RowType), true
}

// findFunction finds a function by its name, if there is one overload, or by its name and
// argument types.
func (l *lookup) findFunction(parts sql.Name, text string) (types.OID, bool) {
	name := parts[len(parts)-1]
	want, typed, ok := l.argumentTypes(text)
	if !ok {
		return 0, false
	}
	if oid, ok := l.findRoutine(parts, want, typed); ok {
		return oid, true
	}
	found := types.OID(0)
	for _, f := range l.view.functions() {
		schema, bare := l.view.funcSchema(f)
		if bare != name || len(parts) > 1 && parts[0] != schema {
			continue
		}
		if typed && !equalOIDs(f.Args, want) {
			continue
		}
		if found != 0 {
			return 0, false // more than one
		}
		found = f.OID
	}
	return found, found != 0
}

func equalOIDs(a, b []types.OID) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i] != b[i] {
			return false
		}
	}
	return true
}

// findOperator finds an operator by its name, if there is one overload, or by its name and
// operand types.
func (l *lookup) findOperator(parts sql.Name, text string) (types.OID, bool) {
	want, typed, ok := l.argumentTypes(text)
	found := types.OID(0)
	for _, o := range builtin.Operators() {
		if !ok || o.Name != parts[len(parts)-1] || len(parts) > 1 && parts[0] != l.view.builtinSchemaName(o.OID) {
			continue
		}
		if typed && !equalOIDs([]types.OID{o.Left, o.Right}, want) {
			continue
		}
		if found != 0 {
			return 0, false
		}
		found = o.OID
	}
	return found, found != 0
}

// argumentTypes reads the types in the parentheses after a name; typed is false without
// parentheses, and ok is false for an unknown type.
func (l *lookup) argumentTypes(text string) (list []types.OID, typed, ok bool) {
	_, args, typed := strings.Cut(text, "(")
	for arg := range strings.SplitSeq(strings.TrimSuffix(strings.TrimSpace(args), ")"), ",") {
		if arg = strings.TrimSpace(arg); arg == "" {
			continue
		}
		oid, ok := l.findType(arg)
		if !ok {
			return nil, typed, false
		}
		list = append(list, oid)
	}
	return list, typed, true
}

// Name prints the name of an object.
func (l *lookup) Name(class string, oid types.OID) (string, bool) {
	v, path := l.view, l.session.SearchPath()
	switch class {
	case builtin.ClassRelation:
		if r, ok := v.cat.ByOID(oid); ok {
			return v.relationName(r.Schema, r.Name, path), true
		}
	case builtin.ClassType:
		return l.typeName(oid)
	case builtin.ClassOperator: // builtin prints PostgreSQL's own operators and functions
		if o := builtin.OperatorByOID(oid); o != nil && extension.Of(oid) != "" {
			return v.memberName(oid, o.Name, path), true
		}
	case builtin.ClassFunction:
		if f, ok := v.cat.FunctionByOID(oid); ok {
			return l.routineName(f, false), true
		}
		if f := builtin.FuncByOID(oid); f != nil && extension.Of(oid) != "" {
			return v.memberName(oid, f.Name, path), true
		}
		if f, ok := v.functionByOID(oid); ok && builtin.FuncByOID(oid) == nil {
			schema, name := v.funcSchema(f)
			return sql.QuoteIdent(schema) + "." + sql.QuoteIdent(name), true
		}
	case builtin.ClassSignature:
		if f, ok := v.cat.FunctionByOID(oid); ok {
			return l.routineName(f, true), true
		}
	case builtin.ClassNamespace:
		for _, s := range v.cat.Schemas() {
			if s.OID == oid {
				return sql.QuoteIdent(s.Name), true
			}
		}
	case builtin.ClassRole:
		if r, ok := v.cat.RoleByOID(oid); ok {
			return sql.QuoteIdent(r.Name), true
		}
	case builtin.ClassCollation:
		name := v.visibleCollation(oid, l.session.SearchPath())
		return name.String(), name != nil
	case builtin.ClassDatabase:
		d, ok := v.databaseByOID(oid)
		return sql.QuoteIdent(d.Name), ok
	}
	return "", false
}

func (l *lookup) typeName(oid types.OID) (string, bool) {
	if e, ok := l.enum(oid); ok {
		name := sql.QuoteIdent(e.Name)
		if !l.enumVisible(e) {
			name = sql.Name{e.Schema, e.Name}.String()
		}
		if e.OID != oid {
			name += "[]"
		}
		return name, true
	}
	if element := catalog.DomainElement(oid); element != 0 {
		if name, ok := l.typeName(element); ok && types.Lookup(element) == nil {
			return name + "[]", true
		}
	}
	if d, ok := l.view.cat.DomainByOID(oid); ok {
		if l.domainVisible(d) {
			return sql.QuoteIdent(d.Name), true
		}
		return sql.Name{d.Schema, d.Name}.String(), true
	}
	if r, ok := l.view.cat.CompositeByOID(oid); ok {
		return l.view.relationName(r.Schema, r.Name, l.session.SearchPath()) + strings.Repeat("[]", int(oid&1)), true
	}
	if types.Lookup(oid) != nil {
		return l.view.memberName(oid, oid.Name(), l.session.SearchPath()), true
	}
	for r := range l.view.cat.Relations() {
		if r.RowType == oid && oid != 0 {
			return l.view.relationName(r.Schema, r.Name, l.session.SearchPath()), true
		}
	}
	for name, absent := range absentTypes {
		if absent == oid {
			return name, true
		}
	}
	return "", false
}

// enum finds an enumerated type by its number or that of its array type.
func (l *lookup) enum(oid types.OID) (*catalog.Enum, bool) {
	if elem := types.ElemOf(oid); types.IsUserDefined(elem) {
		oid = elem
	}
	return l.view.cat.EnumByOID(oid)
}

func (l *lookup) domainVisible(d *catalog.Domain) bool {
	found, ok := l.view.cat.Domain(l.session.SearchPath(), sql.Name{d.Name})
	return ok && found.OID == d.OID
}

func (l *lookup) enumVisible(e *catalog.Enum) bool {
	found, ok := l.view.cat.Enum(l.session.SearchPath(), sql.Name{e.Name})
	return ok && found.OID == e.OID
}

// Visible tells whether the search path finds an object.
func (l *lookup) Visible(class string, oid types.OID) (visible, ok bool) {
	if owner := extension.Of(oid); owner != "" && class != builtin.ClassRelation {
		return l.view.qualifier(owner, l.session.SearchPath()) == "", true
	}
	switch class {
	case builtin.ClassRelation:
		r, ok := l.view.cat.ByOID(oid)
		return ok && l.view.visible(r.Schema, r.Name, l.session.SearchPath()), ok
	case builtin.ClassType:
		if e, ok := l.enum(oid); ok {
			return l.enumVisible(e), true
		}
		if d, ok := l.view.cat.DomainByOID(oid); ok {
			return l.domainVisible(d), true
		}
		if r, ok := l.view.cat.CompositeByOID(oid); ok {
			return l.view.visible(r.Schema, r.Name, l.session.SearchPath()), true
		}
		if types.Lookup(oid) != nil {
			return true, true
		}
		for r := range l.view.cat.Relations() {
			if r.RowType == oid && oid != 0 {
				return l.view.visible(r.Schema, r.Name, l.session.SearchPath()), true
			}
		}
		return false, false
	case builtin.ClassFunction:
		if f, ok := l.view.cat.FunctionByOID(oid); ok {
			return l.inPath(f.Schema), true
		}
		f, ok := l.view.functionByOID(oid)
		if !ok {
			return false, false
		}
		schema, _ := l.view.funcSchema(f)
		return schema == "pg_catalog" || l.inPath(schema), true
	case builtin.ClassOperator:
		return true, builtin.OperatorByOID(oid) != nil
	case builtin.ClassCollation:
		name := l.view.visibleCollation(oid, l.session.SearchPath())
		return len(name) == 1, name != nil
	case "pg_ts_config", "pg_ts_dict":
		return searchObjectVisible(l.view.cat, l.session.SearchPath(), oid), true
	}
	return true, true // conversions, parsers …: users have none
}

func (l *lookup) inPath(schema string) bool {
	for _, s := range l.session.SearchPath() {
		if s == schema {
			return true
		}
	}
	return false
}

// Comment gives the comment on an object.
func (l *lookup) Comment(class string, oid types.OID, sub int) (string, bool) {
	text := ""
	switch class {
	case builtin.ClassRelation, "":
		text = l.relationComment(oid, sub)
	case builtin.ClassNamespace:
		for _, s := range l.view.cat.Schemas() {
			if s.OID == oid {
				text = s.Comment
			}
		}
	case builtin.ClassRole:
		if r, ok := l.view.cat.RoleByOID(oid); ok {
			text = r.Comment
		}
	case builtin.ClassDatabase:
		d, _ := l.view.databaseByOID(oid)
		text = d.Comment
	case "pg_type":
		if e, ok := l.enum(oid); ok {
			text = e.Comment
		} else if d, ok := l.view.cat.DomainByOID(oid); ok {
			text = d.Comment
		} else {
			text = compositeComment(l.view.cat, oid)
		}
	case builtin.ClassFunction:
		if f, ok := l.view.cat.FunctionByOID(oid); ok {
			text = f.Comment
		}
	case builtin.ClassCollation:
		for _, c := range l.view.cat.Database().Collations {
			if c.OID == oid {
				text = c.Comment
			}
		}
	case "pg_ts_config", "pg_ts_dict":
		d, _ := l.view.cat.TextSearch().ByOID(oid)
		text = d.Comment
	case "pg_publication", "pg_subscription":
		text = l.view.replicationComment(oid)
	case "pg_trigger":
		if t, ok := l.view.triggersByOID()[oid]; ok {
			text = t.Comment
		}
	case "pg_policy":
		l.view.eachPolicy(func(_ *catalog.Relation, p *catalog.Policy) {
			if p.OID == oid {
				text = p.Comment
			}
		})
	case "pg_constraint":
		if _, c, ok := l.constraint(oid); ok {
			text = c.Comment
		}
	case "pg_extension":
		for _, x := range l.view.cat.Extensions() {
			if x.OID == oid {
				known, _ := catalog.FindExtension(x.Name)
				text = known.Comment
			}
		}
	}
	return text, text != ""
}

func (l *lookup) relationComment(oid types.OID, sub int) string {
	r, ok := l.view.cat.ByOID(oid)
	switch {
	case !ok || sub < 0 || r.StoredNum(sub) > len(r.Columns):
		return ""
	case sub > 0:
		return r.Columns[r.StoredNum(sub)-1].Comment
	case r.Kind == catalog.KindComposite: // its comment is that of the type
		return ""
	}
	return r.Comment
}

func (l *lookup) constraint(oid types.OID) (*catalog.Relation, *catalog.Constraint, bool) {
	r, ok := l.view.constraintTables()[oid]
	if !ok {
		return nil, nil, false
	}
	c, ok := r.Constraint(oid)
	return r, c, ok
}

package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// searchDefiner applies the statements on text search configurations and dictionaries.
type searchDefiner struct{ *applier }

func regTypeOf(kind string) types.OID {
	if kind == sql.SearchDictionary {
		return types.RegdictionaryOID
	}
	return types.RegconfigOID
}

func (s searchDefiner) store(all *tsearch.Definitions) {
	d := s.cat().Database()
	d.TextSearch = all
	s.edit.PutDatabase(d)
}

func (s searchDefiner) put(d tsearch.Definition) { s.store(s.cat().TextSearch().With(d)) }

// resolve finds a built-in or a user's object.
func (s searchDefiner) resolve(kind string, name sql.Name) (types.OID, error) {
	if err := s.cat().MayLookIn(s.user.OID, name); err != nil {
		return 0, err
	}
	oid, ok := s.cat().ResolveTextSearch(regTypeOf(kind), s.env.SearchPath, name)
	if _, installed := s.cat().Extension("unaccent"); !ok || oid == unaccentOID() && !installed {
		return 0, types.Errorf("42704", "%s %q does not exist", kind, name.String())
	}
	return oid, nil
}

func unaccentOID() types.OID {
	v, _ := types.ParseText(types.T(types.RegdictionaryOID), "unaccent", nil) // built in
	return types.OID(v.AsInt())
}

// owned finds an object that the user may change.
func (s searchDefiner) owned(kind string, name sql.Name) (tsearch.Definition, error) {
	oid, err := s.resolve(kind, name)
	if err != nil {
		return tsearch.Definition{}, err
	}
	d, ok := s.cat().TextSearch().ByOID(oid)
	if !ok {
		return d, notYet("changing a built-in "+kind, "Create one of your own; a configuration can begin as a COPY.")
	}
	return d, s.owns(d.Owner, kind, d.Name)
}

func (s searchDefiner) apply(stmt *sql.TextSearch) error {
	if stmt.Action == "create" {
		return s.create(stmt)
	}
	d, err := s.owned(stmt.Kind, stmt.Name)
	if err != nil {
		return err
	}
	if stmt.Action == "options" {
		err = setDictionaryOptions(&d, stmt.Options)
	} else {
		err = s.changeMappings(&d, stmt)
	}
	if err != nil {
		return err
	}
	s.put(d)
	return s.renewUsers(d)
}

// named gives a definition a name that is free in a schema where the user may create it.
func (s searchDefiner) named(d *tsearch.Definition, schema, name string) error {
	if err := s.mayCreateIn(schema, name); err != nil {
		return err
	}
	if s.cat().IsTemp(schema) {
		return notYet("a temporary "+tsearch.Kind(d.RegType()), "Create it in a permanent schema.")
	}
	if oid, ok := s.cat().ResolveTextSearch(d.RegType(), nil, sql.Name{schema, name}); ok && oid != d.OID {
		code := "42710"
		if _, exists := s.cat().TextSearch().ByOID(d.OID); !exists {
			code = "23505" // PostgreSQL leaves CREATE to the catalog's unique index
		}
		return types.Errorf(code, "%s %q already exists in schema %q", tsearch.Kind(d.RegType()), name, schema)
	}
	in, _ := s.cat().Schema(schema)
	d.Schema, d.Name = in.OID, name
	return nil
}

func (s searchDefiner) create(stmt *sql.TextSearch) error {
	schema, name, err := s.cat().ResolveNew(s.env.SearchPath, stmt.Name)
	if err != nil {
		return err
	}
	d := tsearch.Definition{OID: s.edit.NextOID(), Owner: s.user.OID}
	if stmt.Kind == sql.SearchDictionary {
		err = s.newDictionary(&d, stmt.Options)
	} else {
		err = s.newConfiguration(&d, stmt.Options)
	}
	if err == nil {
		err = s.named(&d, schema, types.TruncateName(name))
	}
	if err == nil {
		s.put(d)
	}
	return err
}

// optionName reads an option that names an object.
func optionName(o sql.Option) (sql.Name, error) {
	switch {
	case o.List != nil:
		return o.List, nil
	case o.Value == nil:
		return nil, types.Errorf("42601", "%s requires a parameter", o.Name)
	}
	return sql.Name{*o.Value}, nil
}

func (s searchDefiner) newConfiguration(d *tsearch.Definition, options []sql.Option) error {
	given := map[string]sql.Name{}
	for _, o := range options {
		if o.Name != "parser" && o.Name != "copy" {
			return types.Errorf("42601", "text search configuration parameter %q not recognized", o.Name)
		}
		var err error
		if given[o.Name], err = optionName(o); err != nil {
			return err
		}
	}
	switch parser := given["parser"]; {
	case len(given) > 1:
		return types.Errorf("42601", "cannot specify both PARSER and COPY options")
	case parser == nil:
	case parser[len(parser)-1] != "default" || len(parser) > 1 && parser[0] != "pg_catalog":
		return types.Errorf("42704", "text search parser %q does not exist", parser.String()).
			WithHint("Only the default parser exists. The configuration cjk splits Chinese, Japanese and Korean text.")
	default:
		return nil
	}
	oid, err := s.resolve(sql.SearchConfiguration, given["copy"])
	if err != nil {
		return err
	}
	source, err := s.cat().TextSearch().Config(oid)
	if err == nil {
		d.Mappings = source.Mappings()
	}
	return err
}

func (s searchDefiner) newDictionary(d *tsearch.Definition, options []sql.Option) error {
	i := slices.IndexFunc(options, func(o sql.Option) bool { return o.Name == "template" })
	if i < 0 {
		return types.Errorf("42P17", "text search template is required")
	}
	name, err := optionName(options[i])
	if err != nil {
		return err
	}
	_, unaccent := s.cat().Extension("unaccent")
	switch d.Template = tsearch.Template(name[len(name)-1]); {
	case d.Template == "ispell", d.Template == "synonym", d.Template == "thesaurus":
		return notYet("the text search template "+string(d.Template), "It reads files of the server. Use simple, snowball or unaccent, and ts_rewrite for synonyms.")
	case d.Template == tsearch.UnaccentTemplate && unaccent:
	case d.Template != tsearch.SimpleTemplate && d.Template != tsearch.SnowballTemplate && d.Template != tsearch.BigramTemplate:
		return types.Errorf("42704", "text search template %q does not exist", name.String())
	}
	return setDictionaryOptions(d, slices.Delete(slices.Clone(options), i, i+1))
}

// setDictionaryOptions sets the options that have a value, and removes the others.
func setDictionaryOptions(d *tsearch.Definition, options []sql.Option) error {
	d.Options = slices.DeleteFunc(slices.Clone(d.Options), func(old tsearch.Option) bool {
		return slices.ContainsFunc(options, func(o sql.Option) bool { return o.Name == old.Name })
	})
	for _, o := range options {
		if o.Value != nil {
			d.Options = append(d.Options, tsearch.Option{Name: o.Name, Value: *o.Value})
		} else if o.List != nil {
			d.Options = append(d.Options, tsearch.Option{Name: o.Name, Value: sql.Name(o.List).String()})
		}
	}
	_, err := tsearch.NewDictionary(types.TSObject{}, d.Template, d.Options)
	return err
}

func (s searchDefiner) changeMappings(d *tsearch.Definition, stmt *sql.TextSearch) error {
	var dictionaries []types.OID
	for _, name := range stmt.Dictionaries {
		oid, err := s.resolve(sql.SearchDictionary, name)
		if err != nil {
			return err
		}
		dictionaries = append(dictionaries, oid)
	}
	tokens, err := tokenTypes(stmt.Tokens)
	if err != nil {
		return err
	}
	d.Mappings = slices.Clone(d.Mappings)
	for _, t := range tokens {
		at, mapped := slices.BinarySearchFunc(d.Mappings, t, func(m tsearch.Mapping, t tsearch.TokenType) int { return cmp.Compare(m.Token, t) })
		switch {
		case stmt.Action == "add" && mapped:
			return types.Errorf("23505", "mapping for token type %q already exists", tsearch.TokenTypes[t-1][0])
		case stmt.Action == "drop" && !mapped:
			if err := s.missing("mapping for token type", tsearch.TokenTypes[t-1][0], stmt.IfExists, "42704"); err != nil {
				return err
			}
		case stmt.Action == "drop":
			d.Mappings = slices.Delete(d.Mappings, at, at+1)
		case stmt.Action == "replace" && mapped:
			list := slices.Clone(d.Mappings[at].Dictionaries)
			for i := range list {
				if list[i] == dictionaries[0] {
					list[i] = dictionaries[1]
				}
			}
			d.Mappings[at].Dictionaries = list
		case stmt.Action == "replace":
		case mapped:
			d.Mappings[at].Dictionaries = dictionaries
		default:
			d.Mappings = slices.Insert(d.Mappings, at, tsearch.Mapping{Token: t, Dictionaries: dictionaries})
		}
	}
	return nil
}

// tokenTypes returns the distinct types of some aliases, or all types for none.
func tokenTypes(aliases []string) (out []tsearch.TokenType, err error) {
	for _, alias := range aliases {
		if !slices.ContainsFunc(tsearch.TokenTypes[:], func(t [2]string) bool { return t[0] == alias }) {
			return nil, types.Errorf("22023", "token type %q does not exist", alias)
		}
	}
	for i, t := range tsearch.TokenTypes {
		if len(aliases) == 0 || slices.Contains(aliases, t[0]) {
			out = append(out, tsearch.TokenType(i+1))
		}
	}
	return out, nil
}

// alter is OWNER TO and SET SCHEMA.
func (s searchDefiner) alter(stmt *sql.AlterTable) error {
	d, err := s.owned(stmt.Kind, stmt.Name)
	if err != nil {
		return err
	}
	if c := stmt.Cmds[0]; c.Kind == "set schema" {
		return s.move(d, c.Name, d.Name)
	}
	if d.Owner, err = s.newOwner(stmt.Cmds[0].Name); err == nil {
		s.put(d)
	}
	return err
}

func (s searchDefiner) rename(kind string, name sql.Name, to string) error {
	d, err := s.owned(kind, name)
	if err != nil {
		return err
	}
	return s.move(d, s.cat().TextSearchName(d)[0], to)
}

func (s searchDefiner) comment(kind string, name sql.Name, text string) error {
	d, err := s.owned(kind, name)
	if d.Comment = text; err == nil {
		s.put(d)
	}
	return err
}

// reassign gives the objects of some roles to another.
func (s searchDefiner) reassign(owned func(types.OID) bool, to types.OID) {
	for _, d := range s.cat().TextSearch().All() {
		if owned(d.Owner) {
			d.Owner = to
			s.put(d)
		}
	}
}

// match notes in known which objects of a copied database this one has already.
func (s searchDefiner) match(all *tsearch.Definitions, known map[types.OID]types.OID) {
	for _, d := range tsearch.Dictionaries() {
		known[d.OID] = d.OID
	}
	for _, d := range all.All() {
		for _, have := range s.cat().TextSearch().All() {
			if have.Schema == known[d.Schema] && have.Name == d.Name && have.RegType() == d.RegType() {
				known[d.OID] = have.OID
			}
		}
	}
}

// importAll adds the definitions of a copied database that this one lacks.
func (s searchDefiner) importAll(all *tsearch.Definitions) {
	for _, d := range all.All() {
		if _, ok := s.cat().TextSearch().ByOID(d.OID); !ok {
			s.put(d)
		}
	}
}

// renewUsers has stored expressions compiled again with a changed object. An index on one is refused:
// its entries could no longer be found from their rows.
func (s searchDefiner) renewUsers(d tsearch.Definition) error {
	g, changed := depend.New(s.bind()), depend.Of(depend.TextSearch, d.OID)
	edges := g.Dependents(changed)
	for _, e := range g.Dependents(changed) {
		if e.From.Kind == depend.TextSearch {
			edges = append(edges, g.Dependents(e.From)...)
		}
	}
	renewed := map[depend.Object]bool{}
	for _, e := range edges {
		if e.From.Kind == depend.Index {
			user := depend.Describe(s.cat(), s.env.SearchPath, e.From)
			return types.Errorf("0A000", "cannot change %s %s because %s depends on it", tsearch.Kind(d.RegType()), d.Name, user).
				WithHint("Drop the index, and create it again afterwards.")
		}
		if domain, ok := s.cat().DomainByOID(e.From.OID); ok && !renewed[e.From] {
			if err := s.renewDomain(domain, Fill{}); err != nil {
				return err
			}
		}
		renewed[e.From] = true
	}
	return g.Err()
}

// move gives an object another schema or name, which stored texts follow.
func (s searchDefiner) move(d tsearch.Definition, schema, name string) error {
	if err := s.named(&d, schema, name); err != nil {
		return err
	}
	return s.renaming(func() error { s.put(d); return nil }, depend.Of(depend.TextSearch, d.OID))
}

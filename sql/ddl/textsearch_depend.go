package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// Stored expressions name a user's configuration or dictionary by a string with its schema. They are
// found by binding them.

// searchUse is a stored text with its tree and the strings in it that name some objects.
type searchUse struct {
	storedText
	tree     sql.Tree
	literals map[*sql.Literal]sql.Name
}

// uses finds the stored texts that name any of some objects.
func (s searchDefiner) uses(objects ...tsearch.Definition) (out []searchUse) {
	if len(objects) == 0 {
		return nil
	}
	texts := s.textsOfTypes("")
	for _, r := range slices.Collect(s.cat().Relations()) {
		if !r.Virtual && r.Kind != catalog.KindIndex {
			texts = append(texts, s.textsOf(r)...)
		}
	}
	for _, t := range texts {
		bare := dropQuoting.Replace(*t.text)
		if !slices.ContainsFunc(objects, func(d tsearch.Definition) bool { return strings.Contains(bare, dropQuoting.Replace(d.Name)) }) {
			continue
		}
		env := s.bindKept()
		env.Role, env.Meanings = 0, &plan.Meanings{}
		use := searchUse{storedText: t, literals: map[*sql.Literal]sql.Name{}}
		use.tree, _ = t.bind(*t.text, env) // what has been bound until an error counts
		for literal, d := range env.Meanings.SearchObjects {
			if slices.ContainsFunc(objects, func(o tsearch.Definition) bool { return o.OID == d.OID }) {
				use.literals[literal] = d.Name
			}
		}
		if len(use.literals) > 0 {
			out = append(out, use)
		}
	}
	return out
}

// configurationsWith returns the configurations that map to a dictionary.
func (s searchDefiner) configurationsWith(dictionary types.OID) []tsearch.Definition {
	return s.where(func(d tsearch.Definition) bool { return d.Uses(dictionary) })
}

// renewUsers has stored expressions compiled again with a changed object. An index on one is refused:
// its entries could no longer be found from their rows.
func (s searchDefiner) renewUsers(d tsearch.Definition) error {
	for _, use := range s.uses(append(s.configurationsWith(d.OID), d)...) {
		if strings.HasPrefix(use.what, "index ") {
			return types.Errorf("0A000", "cannot change %s %s because %s depends on it", tsearch.Kind(d.RegType()), d.Name, use.what).
				WithHint("Drop the index, and create it again afterwards.")
		}
		if err := use.save(); err != nil {
			return err
		}
	}
	return nil
}

// follow rewrites the names in stored texts.
func follow(uses []searchUse, rename func(sql.Name) sql.Name) error {
	for _, use := range uses {
		for literal, name := range use.literals {
			literal.Text = rename(name).String()
		}
		*use.text = sql.Print(use.tree)
		if err := use.save(); err != nil {
			return err
		}
	}
	return nil
}

// move gives an object another schema or name, which stored texts follow.
func (s searchDefiner) move(d tsearch.Definition, schema, name string) error {
	uses := s.uses(d)
	if err := s.named(&d, schema, name); err != nil {
		return err
	}
	s.put(d)
	return follow(uses, func(sql.Name) sql.Name { return sql.Name{schema, name} })
}

// renameSchema renames a schema by calling rename, and has the texts that name its objects follow.
func (s searchDefiner) renameSchema(schema types.OID, to string, rename func()) error {
	uses := s.uses(s.where(func(d tsearch.Definition) bool { return d.Schema == schema })...)
	rename()
	return follow(uses, func(old sql.Name) sql.Name { return sql.Name{to, old[1]} })
}

func (s searchDefiner) where(wanted func(tsearch.Definition) bool) []tsearch.Definition {
	return slices.DeleteFunc(slices.Clone(s.cat().TextSearch().All()), func(d tsearch.Definition) bool { return !wanted(d) })
}

// dependents returns some objects as what a cascading DROP takes along.
func (s searchDefiner) dependents(wanted func(tsearch.Definition) bool) (deps []dependent) {
	for _, d := range s.where(wanted) {
		deps = append(deps, dependent{what: tsearch.Kind(d.RegType()) + " " + d.Name, drop: func() error { return s.drop(d, true) }})
	}
	return deps
}

// ofExtension returns what depends on an extension's dictionary or template.
func (s searchDefiner) ofExtension(name string) []dependent {
	return s.dependents(func(d tsearch.Definition) bool {
		return name == "unaccent" && (d.Template == tsearch.UnaccentTemplate || d.Uses(unaccentOID()))
	})
}

func (s searchDefiner) inSchema(schema types.OID) []dependent {
	return s.dependents(func(d tsearch.Definition) bool { return d.Schema == schema })
}

func (s searchDefiner) dropNamed(name sql.Name, stmt *sql.Drop) error {
	d, err := s.owned(stmt.Kind, name)
	if types.CodeOf(err) == "42704" {
		return s.missing(stmt.Kind, name.String(), stmt.IfExists, "42704")
	}
	if err != nil {
		return err
	}
	return s.drop(d, stmt.Cascade)
}

// dropOwned drops the objects of some roles, configurations first.
func (s searchDefiner) dropOwned(owned func(types.OID) bool, cascade bool) error {
	for _, regType := range []types.OID{types.RegconfigOID, types.RegdictionaryOID} {
		for _, d := range s.where(func(d tsearch.Definition) bool { return owned(d.Owner) && d.RegType() == regType }) {
			if err := s.drop(d, cascade); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s searchDefiner) drop(d tsearch.Definition, cascade bool) error {
	if _, ok := s.cat().TextSearch().ByOID(d.OID); !ok {
		return nil
	}
	deps := s.dependents(func(other tsearch.Definition) bool { return other.Uses(d.OID) })
	for _, use := range s.uses(d) {
		if use.drop != nil && !slices.ContainsFunc(deps, func(dep dependent) bool { return dep.what == use.what }) {
			deps = append(deps, use.dependent)
		}
	}
	if len(deps) > 0 && !cascade {
		return dependencyError(tsearch.Kind(d.RegType())+" "+d.Name, deps)
	}
	if err := s.dropAll(deps); err != nil {
		return err
	}
	s.store(s.cat().TextSearch().Without(d.OID))
	return nil
}

// needsForConstant keeps the configuration cjk out of definitions that an older node would have to compile.
func (s searchDefiner) needsForConstant(c *plan.Const) {
	if t := c.Typ.OID; (t == types.RegconfigOID || t == types.RegdictionaryOID) && !c.Value.IsNull() && strings.HasPrefix(types.ToText(c.Typ, c.Value), "cjk") {
		s.needs(protocol.Identity)
	}
}

package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// collationDefiner applies the statements about collations.
type collationDefiner struct{ *applier }

// declared checks a COLLATE clause of a type, which may be absent, and returns the name to store.
func (d collationDefiner) declared(name sql.Name, t types.Type) (string, error) {
	if len(name) == 0 {
		return "", nil
	}
	return binder.FindCollation(name, t, d.bind())
}

// ofColumn is declared for a column, which otherwise has the collation of its domain, if any.
func (d collationDefiner) ofColumn(name sql.Name, t types.Type, domain *catalog.Domain) (string, error) {
	if len(name) == 0 && domain != nil {
		return domain.Collation, nil
	}
	return d.declared(name, t)
}

func (d collationDefiner) all() []catalog.Collation {
	return slices.Clone(d.cat().Database().Collations)
}

func (d collationDefiner) store(all []catalog.Collation) {
	database := d.cat().Database()
	database.Collations = all
	d.edit.PutDatabase(database)
}

func (d collationDefiner) create(s *sql.Define) error {
	schema, name, err := d.cat().ResolveNew(d.env.SearchPath, s.Name)
	if name = types.TruncateName(name); err == nil {
		err = d.mayCreateIn(schema, name)
	}
	if err != nil {
		return err
	}
	if d.cat().IsTemp(schema) {
		return notYet("a temporary collation", "Create it in a permanent schema.")
	}
	all, err := attributesOf(s, "from locale lc_collate lc_ctype provider deterministic", "version rules")
	if err != nil {
		return err
	}
	var c catalog.Collation
	if all.has("from") {
		c, err = d.copyOf(all)
	} else {
		c, err = describedCollation(all)
		if other, _ := d.cat().OrderOf(name); other != c.Order { // else it shares the version of its namesake
			c.Order = newestOrder(c.Order)
		}
	}
	if err != nil {
		return err
	}
	if _, ok := d.find(sql.Name{schema, name}); ok && s.IfNotExists {
		d.notice("42710", "collation %q already exists, skipping", name)
		return nil
	} else if ok {
		return types.Errorf("42710", "collation %q already exists", name)
	}
	in, _ := d.cat().Schema(schema)
	c.OID, c.Schema, c.Name, c.Owner, c.Comment = d.edit.NextOID(), in.OID, name, d.user.OID, ""
	return d.add(c)
}

func (d collationDefiner) add(c catalog.Collation) error {
	if order, ok := d.cat().OrderOf(c.Name); ok && order != c.Order || c.Name == "default" {
		return notYet("a second collation named "+sql.QuoteIdent(c.Name)+" with another order", "Choose another name.")
	}
	d.store(append(d.all(), c))
	return nil
}

func (d collationDefiner) copyOf(all attributes) (catalog.Collation, error) {
	name, err := d.declared(all["from"].Object(), types.T(types.TextOID))
	switch {
	case len(all) > 1:
		return catalog.Collation{}, types.Errorf("42601", "conflicting or redundant options").WithDetail("FROM cannot be specified together with any other options.")
	case err == nil && name == "":
		err = types.Errorf("42P17", "collation \"default\" cannot be copied")
	}
	if c, ok := d.cat().Collation(name); ok || err != nil {
		return c, err
	}
	p, _ := collation.Find(name)
	return catalog.Collation{Provider: p.Provider, Locale: p.Locale, Order: d.copiedOrder(p)}, nil
}

// copiedOrder returns the version of a predefined collation that the database has, as far as all processes know it.
func (d collationDefiner) copiedOrder(p collation.Predefined) collation.Order {
	if d.cat().PredefinedOrder(p) == p.Order {
		return p.Order
	}
	return newestOrder(p.Order)
}

func describedCollation(all attributes) (c catalog.Collation, err error) {
	if c.Provider, err = providerOf(all["provider"].Text()); err != nil {
		return c, err
	}
	deterministic := true
	switch err := all.flag("deterministic", &deterministic); {
	case err != nil:
		return c, err
	case all.has("locale") && (all.has("lc_collate") || all.has("lc_ctype")):
		return c, types.Errorf("42601", "conflicting or redundant options").WithDetail("LOCALE cannot be specified together with LC_COLLATE or LC_CTYPE.")
	case !all.has("locale") && !(all.has("lc_collate") && all.has("lc_ctype")):
		return c, types.Errorf("42P17", "parameter \"locale\" must be specified")
	case !deterministic && c.Provider != collation.ICU:
		return c, types.Errorf("0A000", "nondeterministic collations not supported with this provider")
	}
	c.Locale, c.Ctype = all["locale"].Text()+all["lc_collate"].Text(), all["lc_ctype"].Text()
	c.Order, err = collation.Parse(c.Locale)
	c.Order.Nondeterministic = !deterministic && !c.Order.Bytewise()
	return c, err
}

func providerOf(name string) (byte, error) {
	switch strings.ToLower(name) {
	case "", "libc":
		return collation.Libc, nil
	case "icu":
		return collation.ICU, nil
	}
	return 0, types.Errorf("42P17", "unrecognized collation provider: %s", name)
}

// localeOf returns the locale of a new database, given that of its template.
func (d collationDefiner) localeOf(l catalog.Locale, options []sql.Option) (_ catalog.Locale, err error) {
	said := map[string]string{}
	for _, o := range options {
		if o.Value != nil {
			said[o.Name] = *o.Value
		}
	}
	l.Collate, l.Ctype = cmp.Or(said["lc_collate"], said["locale"], l.Collate), cmp.Or(said["lc_ctype"], said["locale"], l.Ctype)
	switch provider := strings.ToLower(said["locale_provider"]); {
	case provider == "icu", provider == "" && l.ICU != "":
		if l.ICU = cmp.Or(said["icu_locale"], said["locale"], l.ICU); l.ICU == "" {
			return l, types.Errorf("22023", "ICU locale must be specified")
		}
	case said["icu_locale"] != "":
		return l, types.Errorf("42P17", "ICU locale cannot be specified unless locale provider is ICU")
	case provider == "builtin": // its locales order by code point
		return catalog.Locale{}, nil
	default:
		l.ICU = ""
		if _, err := providerOf(provider); err != nil {
			return l, err
		}
	}
	if l.Order, err = collation.Parse(cmp.Or(l.ICU, l.Collate, "C")); err != nil || l.Order.Bytewise() {
		return catalog.Locale{}, err
	}
	l.Order = newestOrder(l.Order)
	return l, nil
}

// find returns the position of one of the database's own collations.
func (d collationDefiner) find(name sql.Name) (int, bool) {
	schemas := d.env.SearchPath
	if len(name) > 1 {
		schemas = name[len(name)-2 : len(name)-1]
	}
	for _, schema := range schemas {
		s, ok := d.cat().Schema(schema)
		if i := slices.IndexFunc(d.all(), func(c catalog.Collation) bool { return ok && c.Schema == s.OID && c.Name == name[len(name)-1] }); i >= 0 {
			return i, true
		}
	}
	return 0, false
}

// change applies f to a collation that the user owns.
func (d collationDefiner) change(name sql.Name, f func(*catalog.Collation) error) error {
	i, ok := d.find(name)
	if _, predefined := collation.Find(name[len(name)-1]); !ok && predefined {
		return notYet("changing a predefined collation", "Create one of your own with CREATE COLLATION … FROM.")
	} else if !ok {
		return types.Errorf("42704", "collation %q for encoding \"UTF8\" does not exist", name.String())
	}
	all := d.all()
	if err := cmp.Or(d.owns(all[i].Owner, "collation", all[i].Name), f(&all[i])); err != nil {
		return err
	}
	d.store(all)
	return nil
}

// alter is OWNER TO, SET SCHEMA and REFRESH VERSION.
func (d collationDefiner) alter(s *sql.AlterTable) error {
	if s.Cmds[0].Kind == "refresh version" {
		return collationVersions(d).refreshCollation(s.Name)
	}
	var moved []depend.Object
	if i, ok := d.find(s.Name); ok && s.Cmds[0].Kind != "owner" {
		moved = append(moved, depend.Of(depend.Collation, d.all()[i].OID))
	}
	alter := func(c *catalog.Collation) (err error) {
		to := s.Cmds[0].Name
		if s.Cmds[0].Kind == "owner" {
			c.Owner, err = d.newOwner(to)
			return err
		}
		if err := d.mayCreateIn(to, c.Name); err != nil {
			return err
		}
		schema, _ := d.cat().Schema(to)
		if _, taken := d.find(sql.Name{to, c.Name}); taken && schema.OID != c.Schema {
			return types.Errorf("42710", "collation %q already exists in schema %q", c.Name, to)
		}
		c.Schema = schema.OID
		return nil
	}
	return d.renaming(func() error { return d.change(s.Name, alter) }, moved...)
}

func (d collationDefiner) comment(name sql.Name, text string) error {
	return d.change(name, func(c *catalog.Collation) error { c.Comment = text; return nil })
}

func (d collationDefiner) reassign(owned func(types.OID) bool, to types.OID) {
	all := d.all()
	for i := range all {
		if owned(all[i].Owner) {
			all[i].Owner = to
			d.store(all)
		}
	}
}

func (d collationDefiner) dropped(name sql.Name, s *sql.Drop) (target depend.Object, err error) {
	err = d.change(name, func(c *catalog.Collation) error { target = depend.Of(depend.Collation, c.OID); return nil })
	if types.CodeOf(err) == "42704" {
		err = d.missing("collation", name.String(), s.IfExists, "42704")
	}
	return target, err
}

// importAll adds the collations of an import that the database lacks.
func (d collationDefiner) importAll(list []catalog.Collation) error {
	for _, c := range list {
		if !slices.ContainsFunc(d.all(), func(have catalog.Collation) bool {
			return have.Name == c.Name && have.Schema == c.Schema && have.Order == c.Order
		}) {
			if err := d.add(c); err != nil {
				return err
			}
		}
	}
	return nil
}

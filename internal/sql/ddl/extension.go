package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/types"
)

const (
	useVectorIndex = "Use the extension vector and CREATE INDEX … USING hnsw: Helios's vector index is stored on disk."
	useTextSearch  = "Use a GIN index on a tsvector, and rank with the built-in function bm25."
)

// alternatives says what to use in place of other products' extensions and index methods.
var alternatives = map[string]string{
	"pg_search": useTextSearch, "pg_textsearch": useTextSearch, "vchord_bm25": useTextSearch, "bm25": useTextSearch,
	"vectorscale": useVectorIndex, "pg_diskann": useVectorIndex, "diskann": useVectorIndex,
	"vchord": useVectorIndex, "vchordrq": useVectorIndex, "vchordg": useVectorIndex,
}

// createExtension accepts the extensions whose types and functions are always there.
func (a *applier) createExtension(s *sql.CreateExtension) error {
	if _, ok := a.cat().Extension(s.Name); ok {
		if s.IfNotExists {
			a.notice("42710", "extension %q already exists, skipping", s.Name)
			return nil
		}
		return types.Errorf("42710", "extension %q already exists", s.Name)
	}
	if s.Name == "citus" { // so that a schema written for Citus loads
		a.notice("00000", "extension \"citus\" is not installed: create_distributed_table and create_reference_table are built in")
		return nil
	}
	known, ok := catalog.FindExtension(s.Name)
	if !ok {
		return types.Errorf("0A000", "extension %q is not available", s.Name).
			WithHint("%s", cmp.Or(alternatives[s.Name], "pg_available_extensions lists the available extensions."))
	}
	x := &catalog.Extension{Name: s.Name, Version: known.Version, Schema: "public"}
	if first, _, err := a.cat().ResolveNew(a.env.SearchPath, sql.Name{s.Name}); err == nil && !a.cat().IsTemp(first) {
		x.Schema = first
	}
	for _, o := range s.Options {
		switch o.Name {
		case "schema":
			if _, ok := a.cat().Schema(*o.Value); !ok {
				return types.Errorf("3F000", "schema %q does not exist", *o.Value)
			}
			x.Schema = *o.Value
		case "new_version":
			if *o.Value != known.Version {
				return types.Errorf("22023", "extension %q has no installation script nor update path for version %q", s.Name, *o.Value)
			}
		}
	}
	d := a.cat().Database()
	if !a.cat().May(a.user.OID, d.Access(), "C") {
		return types.Errorf("42501", "permission denied to create extension %q", s.Name)
	}
	if s.Name == earthExtension {
		if err := (earthDefiner{a}).create(s, x.Schema); err != nil {
			return err
		}
	}
	x.OID = a.edit.NextOID()
	a.edit.PutExtension(x)
	return nil
}

// updateExtension takes an extension of an older data directory to the version there is.
func (a *applier) updateExtension(s *sql.AlterExtension) error {
	x, ok := a.cat().Extension(s.Name)
	if !ok {
		return types.Errorf("42704", "extension %q does not exist", s.Name)
	}
	d := a.cat().Database()
	if err := a.owns(d.Owner, "extension", s.Name); err != nil {
		return err
	}
	known, _ := catalog.FindExtension(s.Name)
	to := known.Version
	for _, o := range s.Options {
		to = *o.Value
	}
	switch to {
	case x.Version:
		a.notice("00000", "version %q of extension %q is already installed", to, s.Name)
		return nil
	case known.Version:
		next := *x
		next.Version = to
		a.edit.PutExtension(&next)
		return nil
	}
	return types.Errorf("22023", "extension %q has no update path from version %q to version %q", s.Name, x.Version, to)
}

// moveExtension is ALTER EXTENSION … SET SCHEMA.
func (a *applier) moveExtension(name, schema string) error {
	x, ok := a.cat().Extension(name)
	if !ok {
		return types.Errorf("42704", "extension %q does not exist", name)
	}
	to, ok := a.cat().Schema(schema)
	if !ok {
		return types.Errorf("3F000", "schema %q does not exist", schema)
	}
	if err := a.owns(a.cat().Database().Owner, "extension", name); err != nil {
		return err
	}
	switch {
	case !a.cat().May(a.user.OID, to.Access(), "C"):
		return types.Errorf("42501", "permission denied for schema %s", schema)
	case x.Schema == schema:
		return nil
	case x.Builtin():
		return types.Errorf("0A000", "extension %q does not support SET SCHEMA", name)
	}
	for _, d := range a.cat().Domains() {
		if d.Extension == name {
			if err := a.moveType(depend.Of(depend.Domain, d.OID), schema, d.Name); err != nil {
				return err
			}
		}
	}
	o := depend.Of(depend.Extension, x.OID)
	return a.renaming(func() error { return setName(a.edit, o, schema, name) }, o)
}

// extensionsOf returns the extensions that are installed in a schema.
func extensionsOf(cat *catalog.Catalog, schema string) []*catalog.Extension {
	return slices.DeleteFunc(cat.Extensions(), func(x *catalog.Extension) bool { return x.Schema != schema })
}

func (a *applier) droppedExtension(name string, s *sql.Drop) (none depend.Object, err error) {
	x, ok := a.cat().Extension(name)
	if !ok {
		return none, a.missing("extension", name, s.IfExists, "42704")
	}
	if x.Builtin() {
		return none, types.Errorf("2BP01", "cannot drop extension %s because it is required by the database system", name)
	}
	return depend.Of(depend.Extension, x.OID), a.owns(a.cat().Database().Owner, "extension", name)
}

// dropExtensionSchema removes from one node of a text to be stored the schema of an extension's
// member. The bare name resolves under every search path, wherever the extension moves later.
func (a *applier) dropExtensionSchema(node any) {
	installed := func(owners []string, schema string) bool {
		return schema != "pg_catalog" && slices.ContainsFunc(extensionsOf(a.cat(), schema), func(x *catalog.Extension) bool { return slices.Contains(owners, x.Name) })
	}
	switch n := node.(type) {
	case *sql.TypeName:
		if last := len(n.Name) - 1; last > 0 && installed([]string{extension.OfType(n.Name[last])}, n.Name[last-1]) {
			n.Name = n.Name[last:]
		}
	case *sql.FuncCall:
		if last := len(n.Name) - 1; last > 0 && installed(extension.OfFunction(n.Name[last]), n.Name[last-1]) {
			n.Name = n.Name[last:]
		}
	case *sql.Op:
		if n.Schema != "" && installed(extension.OfOperator(n.Name), n.Schema) {
			n.Schema = ""
		}
	case *sql.AnyAll:
		if n.Schema != "" && installed(extension.OfOperator(n.Op), n.Schema) {
			n.Schema = ""
		}
	}
}

// checkClassSchema refuses an operator class in a schema that is not that of an extension.
func (a *applier) checkClassSchema(class sql.Name, method string) error {
	if len(class) < 2 {
		return nil
	}
	schema := class[len(class)-2]
	_, created := a.cat().Extension(extension.Vector)
	if schema == "pg_catalog" || schema == "public" || !created || len(extensionsOf(a.cat(), schema)) > 0 {
		return nil
	}
	if _, ok := a.cat().Schema(schema); !ok {
		return types.Errorf("3F000", "schema %q does not exist", schema)
	}
	return types.Errorf("42704", "operator class %q does not exist for access method %q", class.String(), method)
}

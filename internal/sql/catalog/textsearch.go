package catalog

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// TextSearch returns the text search configurations and dictionaries of the catalog's database. c may be nil.
func (c *Catalog) TextSearch() *tsearch.Definitions {
	if c == nil {
		return nil
	}
	return c.database.TextSearch
}

// TextSearchName returns the qualified name of a definition.
func (c *Catalog) TextSearchName(d tsearch.Definition) sql.Name {
	for _, s := range c.Schemas() {
		if s.OID == d.Schema {
			return sql.Name{s.Name, d.Name}
		}
	}
	return sql.Name{d.Name}
}

// ResolveTextSearch finds the configuration or dictionary, as regType says, that a name means under a
// search path. Built-in ones come first.
func (c *Catalog) ResolveTextSearch(regType types.OID, searchPath []string, name sql.Name) (types.OID, bool) {
	if v, err := types.ParseText(types.T(regType), name.String(), nil); err == nil {
		return types.OID(v.AsInt()), true
	}
	schema, bare, err := c.splitName(name)
	if err != nil {
		return 0, false
	}
	if schema != "" {
		searchPath = []string{schema}
	}
	for _, in := range searchPath {
		s, ok := c.Schema(in)
		for _, d := range c.TextSearch().All() {
			if ok && d.Schema == s.OID && d.Name == bare && d.RegType() == regType {
				return d.OID, true
			}
		}
	}
	return 0, false
}

// ParseTextSearch is the input function of regconfig and regdictionary.
func (c *Catalog) ParseTextSearch(regType types.OID, searchPath []string, text string) (types.Value, error) {
	v, err := types.ParseText(types.T(regType), text, nil)
	if err == nil || c.TextSearch() == nil {
		return v, err
	}
	e, invalid := sql.ParseExpr("t." + text) // after a dot, keywords are names
	if ref, ok := e.(*sql.ColumnRef); ok && invalid == nil && !ref.Star {
		if oid, ok := c.ResolveTextSearch(regType, searchPath, ref.Parts[1:]); ok {
			return types.Int(int64(oid)), nil
		}
	}
	return v, err
}

// FormatTextSearch is their output function for an object outside pg_catalog. The name is qualified unless the
// search path finds it.
func (c *Catalog) FormatTextSearch(oid types.OID, searchPath []string) (string, bool) {
	d, ok := c.TextSearch().ByOID(oid)
	if !ok {
		return c.formatUnaccent(oid, searchPath)
	}
	if found, _ := c.ResolveTextSearch(d.RegType(), searchPath, sql.Name{d.Name}); found == oid {
		return sql.QuoteIdent(d.Name), true
	}
	return c.TextSearchName(d).String(), true
}

func (c *Catalog) formatUnaccent(oid types.OID, searchPath []string) (string, bool) {
	const name = "unaccent"
	if c == nil || types.ToText(types.T(types.RegdictionaryOID), types.Int(int64(oid))) != name {
		return "", false
	}
	x, ok := c.Extension(name)
	if !ok || slices.Contains(searchPath, x.Schema) {
		return "", false
	}
	return sql.Name{x.Schema, name}.String(), true
}

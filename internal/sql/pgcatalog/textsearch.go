package pgcatalog

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// PostgreSQL's OIDs of the default parser and of the catalogs of text search.
const (
	defaultParserOID types.OID = 3722
	pgTSDict         types.OID = 3600
	pgTSConfig       types.OID = 3602
	pgTSTemplate     types.OID = 3764
)

// searchTemplateOIDs has PostgreSQL's OIDs for its own templates.
var searchTemplateOIDs = map[tsearch.Template]types.OID{
	tsearch.SimpleTemplate: 3727, tsearch.SnowballTemplate: 13150, tsearch.BigramTemplate: 13300, tsearch.UnaccentTemplate: 14099,
}

func searchClass(d tsearch.Definition) types.OID {
	if d.Template != "" {
		return pgTSDict
	}
	return pgTSConfig
}

// eachSearchObject calls f with the built-in objects, those of installed extensions, and those of users.
func (v *View) eachSearchObject(f func(tsearch.Definition)) {
	for _, c := range tsearch.Configs() {
		f(tsearch.Definition{OID: c.OID, Name: c.Name, Schema: catalog.PgCatalogOID, Owner: catalog.SuperuserOID, Mappings: c.Mappings()})
	}
	for _, d := range tsearch.Dictionaries() {
		if schema, ok := v.templateSchema(d.Template); ok {
			f(tsearch.Definition{OID: d.OID, Name: d.Name, Schema: schema, Owner: catalog.SuperuserOID, Template: d.Template, Options: d.Options})
		}
	}
	for _, d := range v.cat.TextSearch().All() {
		f(d)
	}
}

// templateSchema returns false for the template of an extension that is not installed.
func (v *View) templateSchema(t tsearch.Template) (types.OID, bool) {
	if t != tsearch.UnaccentTemplate {
		return catalog.PgCatalogOID, true
	}
	if _, ok := v.cat.Extension("unaccent"); !ok {
		return 0, false
	}
	return v.namespaceOID(v.extensionSchema("unaccent")), true
}

func (v *View) searchConfigs(emit func(fields)) {
	v.eachSearchObject(func(d tsearch.Definition) {
		if d.Template == "" {
			emit(fields{"oid": d.OID, "cfgname": d.Name, "cfgnamespace": d.Schema, "cfgowner": d.Owner, "cfgparser": defaultParserOID})
		}
	})
}

func (v *View) searchMappings(emit func(fields)) {
	v.eachSearchObject(func(d tsearch.Definition) {
		for _, m := range d.Mappings {
			for i, dictionary := range m.Dictionaries {
				emit(fields{"mapcfg": d.OID, "maptokentype": int(m.Token), "mapseqno": i + 1, "mapdict": dictionary})
			}
		}
	})
}

func (v *View) searchDictionaries(emit func(fields)) {
	v.eachSearchObject(func(d tsearch.Definition) {
		if d.Template == "" {
			return
		}
		f := fields{"oid": d.OID, "dictname": d.Name, "dictnamespace": d.Schema, "dictowner": d.Owner, "dicttemplate": searchTemplateOIDs[d.Template]}
		if len(d.Options) > 0 {
			f["dictinitoption"] = tsearch.OptionText(d.Options)
		}
		emit(f)
	})
}

func (v *View) searchParsers(emit func(fields)) {
	emit(fields{"oid": defaultParserOID, "prsname": "default", "prsnamespace": catalog.PgCatalogOID})
}

func (v *View) searchTemplates(emit func(fields)) {
	for _, t := range []tsearch.Template{tsearch.SimpleTemplate, tsearch.SnowballTemplate, tsearch.BigramTemplate, tsearch.UnaccentTemplate} {
		if schema, ok := v.templateSchema(t); ok {
			emit(fields{"oid": searchTemplateOIDs[t], "tmplname": string(t), "tmplnamespace": schema})
		}
	}
}

// searchObjectVisible answers pg_ts_config_is_visible and pg_ts_dict_is_visible.
func searchObjectVisible(cat *catalog.Catalog, path []string, oid types.OID) bool {
	d, ok := cat.TextSearch().ByOID(oid)
	if !ok {
		return true
	}
	found, _ := cat.ResolveTextSearch(d.RegType(), path, sql.Name{d.Name})
	return found == oid
}

package pgcatalog

import (
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// PostgreSQL's OIDs of the default parser and of dictionary templates.
const (
	defaultParserOID    types.OID = 3722
	simpleTemplateOID   types.OID = 3727
	snowballTemplateOID types.OID = 13150
)

// invertedClasses are the classes of gin, gist, spgist and brin, and the B-tree classes of the
// types that came with them. Each has a family of its own.
func invertedClasses() []opclass {
	list := []opclass{
		{oid: 10520, method: btreeOID, name: "tsvector_ops", input: types.TSVectorOID, standard: true},
		{oid: 10521, method: btreeOID, name: "tsquery_ops", input: types.TSQueryOID, standard: true},
		{oid: 14202, method: btreeOID, name: "citext_ops", input: types.CITextOID, standard: true},
		{oid: 14203, method: btreeOID, name: "citext_pattern_ops", input: types.CITextOID},
		{oid: 14404, method: btreeOID, name: "btree_hstore_ops", input: types.HstoreOID, standard: true},
	}
	for _, c := range inverted.Classes {
		list = append(list, opclass{oid: c.OID, method: accessMethodOID(c.Method), name: c.Name, input: c.Input, standard: c.Default})
	}
	for i := range list {
		list[i].family, list[i].familyName = list[i].oid, list[i].name
	}
	return list
}

func (v *View) searchConfigs(emit func(fields)) {
	for _, c := range tsearch.Configs() {
		emit(fields{"oid": c.OID, "cfgname": c.Name, "cfgnamespace": catalog.PgCatalogOID, "cfgowner": catalog.SuperuserOID, "cfgparser": defaultParserOID})
	}
}

func (v *View) searchMappings(emit func(fields)) {
	for _, c := range tsearch.Configs() {
		for i := range tsearch.TokenTypes {
			if d := c.Dictionary(tsearch.TokenType(i + 1)); d != nil {
				emit(fields{"mapcfg": c.OID, "maptokentype": i + 1, "mapseqno": 1, "mapdict": d.OID})
			}
		}
	}
}

func (v *View) searchDictionaries(emit func(fields)) {
	for _, c := range tsearch.Configs() {
		d := c.Stemmer()
		f := fields{"oid": d.OID, "dictname": d.Name, "dictnamespace": catalog.PgCatalogOID, "dictowner": catalog.SuperuserOID, "dicttemplate": simpleTemplateOID}
		if d.Options() != "" {
			f["dicttemplate"], f["dictinitoption"] = snowballTemplateOID, d.Options()
		}
		emit(f)
	}
}

func (v *View) searchParsers(emit func(fields)) {
	emit(fields{"oid": defaultParserOID, "prsname": "default", "prsnamespace": catalog.PgCatalogOID})
}

func (v *View) searchTemplates(emit func(fields)) {
	emit(fields{"oid": simpleTemplateOID, "tmplname": "simple", "tmplnamespace": catalog.PgCatalogOID})
	emit(fields{"oid": snowballTemplateOID, "tmplname": "snowball", "tmplnamespace": catalog.PgCatalogOID})
}

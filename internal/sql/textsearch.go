package sql

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
)

// The kinds of text search objects, as DROP, COMMENT, RENAME and ALTER name them.
const (
	SearchConfiguration = "text search configuration"
	SearchDictionary    = "text search dictionary"
)

// TextSearch creates a text search configuration or dictionary, or changes its mappings or options.
type TextSearch struct {
	Kind   string // SearchConfiguration or SearchDictionary
	Name   Name
	Action string // "create", "options", or of a mapping "add", "alter", "replace" or "drop"

	Options      []Option // of "create" and "options"
	Tokens       []string // the token types of a mapping; "replace" may have none
	Dictionaries []Name   // for "replace" the old and the new one
	IfExists     bool
}

func (*TextSearch) statement() {}

// Tag is the command tag.
func (s *TextSearch) Tag() string {
	if s.Action == "create" {
		return "CREATE " + strings.ToUpper(s.Kind)
	}
	return "ALTER " + strings.ToUpper(s.Kind)
}

var mappingActions = map[pg.AlterTSConfigType]string{
	pg.AlterTSConfigType_ALTER_TSCONFIG_ADD_MAPPING: "add", pg.AlterTSConfigType_ALTER_TSCONFIG_ALTER_MAPPING_FOR_TOKEN: "alter",
	pg.AlterTSConfigType_ALTER_TSCONFIG_REPLACE_DICT: "replace", pg.AlterTSConfigType_ALTER_TSCONFIG_REPLACE_DICT_FOR_TOKEN: "replace",
	pg.AlterTSConfigType_ALTER_TSCONFIG_DROP_MAPPING: "drop",
}

// textSearch returns nil for any other statement.
func (c *converter) textSearch(n *pg.Node) Statement {
	switch x := n.Node.(type) {
	case *pg.Node_DefineStmt:
		s := x.DefineStmt
		if kind := objectKinds[s.Kind]; kind == SearchConfiguration || kind == SearchDictionary {
			return &TextSearch{Kind: kind, Name: strs(s.Defnames), Action: "create", Options: c.searchOptions(s.Definition)}
		}
	case *pg.Node_AlterTsdictionaryStmt:
		s := x.AlterTsdictionaryStmt
		return &TextSearch{Kind: SearchDictionary, Name: strs(s.Dictname), Action: "options", Options: c.searchOptions(s.Options)}
	case *pg.Node_AlterTsconfigurationStmt:
		s := x.AlterTsconfigurationStmt
		out := &TextSearch{Kind: SearchConfiguration, Name: strs(s.Cfgname), Action: mappingActions[s.Kind], Tokens: strs(s.Tokentype), IfExists: s.MissingOk}
		for _, d := range s.Dicts {
			out.Dictionaries = append(out.Dictionaries, objectName(d))
		}
		return out
	}
	return nil
}

// searchOptions keeps the parts of a qualified name apart, in List.
func (c *converter) searchOptions(list []*pg.Node) []Option {
	options := c.options(list)
	for i, n := range list {
		if t := n.GetDefElem().GetArg().GetTypeName(); len(t.GetNames()) > 1 {
			options[i].Value, options[i].List = nil, strs(t.Names)
		}
	}
	return options
}

// textSearch returns false for any other statement.
func (p *Printer) textSearch(stmt Statement) bool {
	s, ok := stmt.(*TextSearch)
	if !ok {
		return false
	}
	p.w(s.Tag(), " ")
	p.name(s.Name)
	if s.Action == "create" || s.Action == "options" {
		p.w(" (")
		p.list(len(s.Options), func(i int) { p.searchOption(s.Options[i]) })
		p.w(")")
		return true
	}
	p.w(" ", strings.ToUpper(strings.Replace(s.Action, "replace", "alter", 1)), " MAPPING")
	p.wIf(s.IfExists, " IF EXISTS")
	p.wIf(len(s.Tokens) > 0, " FOR ")
	p.list(len(s.Tokens), func(i int) { p.w(QuoteIdent(s.Tokens[i])) })
	switch s.Action {
	case "replace":
		p.w(" REPLACE ", s.Dictionaries[0].String(), " WITH ", s.Dictionaries[1].String())
	case "add", "alter":
		p.w(" WITH ")
		p.names(s.Dictionaries)
	}
	return true
}

func (p *Printer) searchOption(o Option) {
	switch p.w(QuoteIdent(o.Name)); {
	case o.List != nil:
		p.w(" = ")
		p.name(o.List)
	case o.Value != nil:
		p.w(" = ", QuoteLiteral(*o.Value))
	}
}

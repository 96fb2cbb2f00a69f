package sql

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/heliosdb/helios/types"
)

// Publication is CREATE PUBLICATION, or an ALTER PUBLICATION that changes its tables or options.
type Publication struct {
	Action    string // "create", "add", "set" or "drop"; "set" without Objects sets Options
	Name      string
	AllTables bool
	Objects   []PublicationObject
	Options   []Option
}

// PublicationObject is a table or, if Table is nil, all tables of a schema.
type PublicationObject struct {
	Table   Name
	Columns []string
	Where   Expr
	Schema  string // "" is the current schema
}

func (*Publication) statement() {}

var publicationActions = map[pg.AlterPublicationAction]string{
	pg.AlterPublicationAction_AP_AddObjects: "add", pg.AlterPublicationAction_AP_DropObjects: "drop",
	pg.AlterPublicationAction_AP_SetObjects: "set",
}

// replication converts the statements of logical replication; nil for anything else.
func (c *converter) replication(n *pg.Node) Statement {
	switch x := n.Node.(type) {
	case *pg.Node_CreatePublicationStmt:
		s := x.CreatePublicationStmt
		return &Publication{Action: "create", Name: s.Pubname, AllTables: s.ForAllTables, Objects: c.publicationObjects(s.Pubobjects), Options: c.options(s.Options)}
	case *pg.Node_AlterPublicationStmt:
		s := x.AlterPublicationStmt
		p := &Publication{Action: "set", Name: s.Pubname, Objects: c.publicationObjects(s.Pubobjects), Options: c.options(s.Options)}
		if p.Objects != nil {
			p.Action = publicationActions[s.Action]
		}
		return p
	}
	return c.subscription(n)
}

func (c *converter) publicationObjects(list []*pg.Node) (out []PublicationObject) {
	for _, n := range list {
		spec := n.GetPublicationObjSpec()
		t := spec.Pubtable
		if spec.Pubobjtype != pg.PublicationObjSpecType_PUBLICATIONOBJ_TABLE {
			out = append(out, PublicationObject{Schema: spec.Name})
			continue
		}
		if t.GetRelation() == nil {
			panic(failure{err: types.Errorf("42601", "invalid table name")})
		}
		out = append(out, PublicationObject{Table: rangeName(t.Relation), Columns: strs(t.Columns), Where: c.expr(t.WhereClause)})
	}
	return out
}

// ReplicaIdentity is the beginning of the Kind of an AlterCmd that ends with "default", "full",
// "nothing" or "using index". Name is the index.
const ReplicaIdentity = "replica identity "

func replicaIdentity(x *pg.ReplicaIdentityStmt) AlterCmd {
	kinds := map[string]string{"d": "default", "f": "full", "n": "nothing", "i": "using index"}
	return AlterCmd{Kind: ReplicaIdentity + kinds[x.IdentityType], Name: x.Name}
}

// replication writes the statements of logical replication; false for anything else.
func (p *Printer) replication(s Statement) bool {
	switch x := s.(type) {
	case *Publication:
		p.publication(x)
	case *Subscription:
		p.subscription(x)
	default:
		return false
	}
	return true
}

func (p *Printer) publication(s *Publication) {
	with := " WITH "
	if s.Action == "create" {
		p.w("CREATE PUBLICATION ", QuoteIdent(s.Name))
		p.wIf(s.AllTables, " FOR ALL TABLES")
		p.wIf(len(s.Objects) > 0, " FOR ")
	} else {
		p.w("ALTER PUBLICATION ", QuoteIdent(s.Name), " ", strings.ToUpper(s.Action), " ")
		with = ""
	}
	p.list(len(s.Objects), func(i int) {
		switch o := s.Objects[i]; {
		case o.Table != nil:
			p.w("TABLE ")
			p.name(o.Table)
			p.columns(o.Columns)
			p.clause(" WHERE (", o.Where)
			p.wIf(o.Where != nil, ")")
		case o.Schema == "":
			p.w("TABLES IN SCHEMA CURRENT_SCHEMA")
		default:
			p.w("TABLES IN SCHEMA ", QuoteIdent(o.Schema))
		}
	})
	p.storageOptions(with, s.Options)
}

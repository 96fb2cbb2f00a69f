package sql

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
)

// Policy is a statement about a row-level security policy.
type Policy struct {
	// Action is "create", "alter", "rename", "drop" or "comment".
	Action string
	Name   string
	Table  Name
	// Command is "all", "select", "insert", "update" or "delete" when the policy is created.
	Command     string
	Restrictive bool
	// Roles, Using and Check are nil where ALTER POLICY leaves them as they are.
	Roles        []string
	Using, Check Expr
	NewName      string
	Comment      string // empty removes it
	IfExists     bool
}

func (*Policy) statement() {}

// Tag is the command tag.
func (s *Policy) Tag() string {
	switch s.Action {
	case "comment":
		return "COMMENT"
	case "rename":
		return "ALTER POLICY"
	}
	return strings.ToUpper(s.Action) + " POLICY"
}

// policy converts the statements about policies, and returns nil for others.
func (c *converter) policy(n *pg.Node) Statement {
	named := func(action string, object *pg.Node) *Policy {
		name := objectName(object)
		return &Policy{Action: action, Name: name[len(name)-1], Table: name[:len(name)-1]}
	}
	switch x := n.GetNode().(type) {
	case *pg.Node_CreatePolicyStmt:
		s := x.CreatePolicyStmt
		return &Policy{
			Action: "create", Name: s.PolicyName, Table: rangeName(s.Table), Command: s.CmdName, Restrictive: !s.Permissive,
			Roles: roleNames(s.Roles), Using: c.expr(s.Qual), Check: c.expr(s.WithCheck),
		}
	case *pg.Node_AlterPolicyStmt:
		s := x.AlterPolicyStmt
		return &Policy{
			Action: "alter", Name: s.PolicyName, Table: rangeName(s.Table),
			Roles: roleNames(s.Roles), Using: c.expr(s.Qual), Check: c.expr(s.WithCheck),
		}
	case *pg.Node_RenameStmt:
		if s := x.RenameStmt; s.RenameType == pg.ObjectType_OBJECT_POLICY {
			return &Policy{Action: "rename", Name: s.Subname, Table: rangeName(s.Relation), NewName: s.Newname}
		}
	case *pg.Node_DropStmt:
		if s := x.DropStmt; s.RemoveType == pg.ObjectType_OBJECT_POLICY {
			out := named("drop", s.Objects[0])
			out.IfExists = s.MissingOk
			return out
		}
	case *pg.Node_CommentStmt:
		if s := x.CommentStmt; s.Objtype == pg.ObjectType_OBJECT_POLICY {
			out := named("comment", s.Object)
			out.Comment = s.Comment
			return out
		}
	}
	return nil
}

func (s *Policy) print(p *Printer) {
	p.w(s.Tag())
	p.wIf(s.Action == "comment", " ON POLICY")
	p.w(" ", ifExists(s.IfExists), QuoteIdent(s.Name), " ON ", s.Table.String())
	switch s.Action {
	case "comment":
		p.w(" IS ", QuoteLiteral(s.Comment))
	case "rename":
		p.w(" RENAME TO ", QuoteIdent(s.NewName))
	case "create":
		p.wIf(s.Restrictive, " AS RESTRICTIVE")
		p.w(" FOR ", strings.ToUpper(s.Command))
	}
	p.wIf(len(s.Roles) > 0, " TO ")
	p.list(len(s.Roles), func(i int) { p.w(printRole(s.Roles[i])) })
	p.clause(" USING (", s.Using)
	p.wIf(s.Using != nil, ")")
	p.clause(" WITH CHECK (", s.Check)
	p.wIf(s.Check != nil, ")")
}

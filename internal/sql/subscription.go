package sql

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
)

// Subscription is CREATE, ALTER or DROP SUBSCRIPTION. RENAME and OWNER TO are those of other objects.
type Subscription struct {
	// Action is "create", "drop", or the words that follow the name in ALTER SUBSCRIPTION: "set",
	// "skip", "enable", "disable", "connection", and "set", "add", "drop" or "refresh" with " publication".
	Action       string
	Name         string
	Conninfo     string
	Publications []string
	Options      []Option
	IfExists     bool
}

func (*Subscription) statement() {}

// Tag is the command tag.
func (s *Subscription) Tag() string {
	if s.Action == "create" || s.Action == "drop" {
		return strings.ToUpper(s.Action) + " SUBSCRIPTION"
	}
	return "ALTER SUBSCRIPTION"
}

var subscriptionActions = map[pg.AlterSubscriptionType]string{
	pg.AlterSubscriptionType_ALTER_SUBSCRIPTION_OPTIONS:          "set",
	pg.AlterSubscriptionType_ALTER_SUBSCRIPTION_SKIP:             "skip",
	pg.AlterSubscriptionType_ALTER_SUBSCRIPTION_ENABLED:          "enable",
	pg.AlterSubscriptionType_ALTER_SUBSCRIPTION_CONNECTION:       "connection",
	pg.AlterSubscriptionType_ALTER_SUBSCRIPTION_SET_PUBLICATION:  "set publication",
	pg.AlterSubscriptionType_ALTER_SUBSCRIPTION_ADD_PUBLICATION:  "add publication",
	pg.AlterSubscriptionType_ALTER_SUBSCRIPTION_DROP_PUBLICATION: "drop publication",
	pg.AlterSubscriptionType_ALTER_SUBSCRIPTION_REFRESH:          "refresh publication",
}

// subscription converts the statements about subscriptions; nil for anything else.
func (c *converter) subscription(n *pg.Node) Statement {
	switch x := n.Node.(type) {
	case *pg.Node_CreateSubscriptionStmt:
		s := x.CreateSubscriptionStmt
		return &Subscription{Action: "create", Name: s.Subname, Conninfo: s.Conninfo, Publications: strs(s.Publication), Options: c.options(s.Options)}
	case *pg.Node_AlterSubscriptionStmt:
		s := x.AlterSubscriptionStmt
		out := &Subscription{Action: subscriptionActions[s.Kind], Name: s.Subname, Conninfo: s.Conninfo, Publications: strs(s.Publication)}
		if options := c.options(s.Options); out.Action != "enable" {
			out.Options = options
		} else if *options[0].Value == "false" {
			out.Action = "disable"
		}
		return out
	case *pg.Node_DropSubscriptionStmt:
		return &Subscription{Action: "drop", Name: x.DropSubscriptionStmt.Subname, IfExists: x.DropSubscriptionStmt.MissingOk}
	}
	return nil
}

func (p *Printer) subscription(s *Subscription) {
	p.w(s.Tag(), " ")
	p.wIf(s.IfExists, "IF EXISTS ")
	p.ident(s.Name)
	switch s.Action {
	case "drop":
	case "create", "connection":
		p.w(" CONNECTION ", QuoteLiteral(s.Conninfo))
		p.wIf(s.Action == "create", " PUBLICATION")
	default:
		p.w(" ", strings.ToUpper(s.Action))
	}
	p.wIf(len(s.Publications) > 0, " ")
	p.list(len(s.Publications), func(i int) { p.ident(s.Publications[i]) })
	if s.Action == "set" || s.Action == "skip" {
		p.storageOptions(" ", s.Options)
	} else {
		p.storageOptions(" WITH ", s.Options)
	}
}

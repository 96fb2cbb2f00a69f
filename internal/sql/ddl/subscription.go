package ddl

import (
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// SubscriptionPlan is what a statement does to a subscription, and asks of its publisher.
type SubscriptionPlan struct {
	catalog.Subscription      // after the statement, or before DROP; zero if IF EXISTS finds none
	Refresh              bool // fetch the list of published tables
	CreateSlot, CopyData bool
}

// PlanSubscription checks a statement as Apply does. The caller works with the publisher first,
// so that the catalog is not locked meanwhile.
func PlanSubscription(cat *catalog.Catalog, s *sql.Subscription, user string) (SubscriptionPlan, error) {
	a, err := newApplier(cat, Env{User: user})
	if err != nil {
		return SubscriptionPlan{}, err
	}
	return a.planSubscription(s)
}

func (a *applier) subscription(s *sql.Subscription) error {
	switch p, err := a.planSubscription(s); {
	case err != nil || p.OID == 0:
		return err
	case s.Action == "drop":
		a.putSubscription(p.OID, nil)
	default:
		a.putSubscription(p.OID, &p.Subscription)
		for _, o := range s.Options {
			if o.Name == "synchronous_commit" {
				a.warning("01000", "subscription parameter %q has no effect: every commit is flushed, and waits for standbys as --ha-sync-mode says", o.Name)
			}
		}
	}
	return nil
}

// putSubscription adds or replaces a subscription; nil removes it.
func (a *applier) putSubscription(oid types.OID, s *catalog.Subscription) {
	if s != nil {
		s.Revision++
	}
	db := a.cat().Database()
	db.Subscriptions = replaced(db.Subscriptions, func(x catalog.Subscription) bool { return x.OID == oid }, s)
	a.edit.PutDatabase(db)
}

func (a *applier) ownSubscription(name string, ifExists bool) (catalog.Subscription, error) {
	s, ok := a.cat().Subscription(name)
	switch {
	case !ok:
		return s, a.missing("subscription", name, ifExists, "42704")
	case !a.user.Superuser:
		return s, types.Errorf("42501", "must be superuser to change subscription %s", name)
	}
	return s, nil
}

func (a *applier) planSubscription(s *sql.Subscription) (p SubscriptionPlan, err error) {
	if s.Action == "create" {
		return a.newSubscription(s)
	}
	if p.Subscription, err = a.ownSubscription(s.Name, s.IfExists); err != nil {
		return p, err
	}
	p.Refresh, p.CopyData = strings.HasSuffix(s.Action, " publication"), true
	switch s.Action {
	case "enable", "disable":
		p.Enabled = s.Action == "enable"
	case "connection":
		p.Conninfo = s.Conninfo
	case "set publication":
		p.Publications = nil
	}
	if err := p.change(s); err != nil {
		return p, err
	}
	switch {
	case p.Enabled && p.Slot == "":
		return p, types.Errorf("55000", "an enabled subscription must have a slot name")
	case p.Refresh && !p.Enabled:
		return p, types.Errorf("55000", "ALTER SUBSCRIPTION with refresh is not allowed for disabled subscriptions")
	}
	return p, nil
}

var slotName = regexp.MustCompile(`^[a-z0-9_]{0,63}$`)

func (a *applier) newSubscription(s *sql.Subscription) (p SubscriptionPlan, err error) {
	if !a.user.Superuser {
		return p, types.Errorf("42501", "must be superuser to create subscriptions")
	}
	connect := true
	if i := slices.IndexFunc(s.Options, func(o sql.Option) bool { return o.Name == "connect" }); i >= 0 {
		if err := setOption(&connect, "connect", optionText(s.Options[i])); err != nil {
			return p, err
		}
	}
	p = SubscriptionPlan{Refresh: connect, CreateSlot: connect, CopyData: connect, Subscription: catalog.Subscription{
		OID: a.edit.NextOID(), Name: s.Name, Owner: a.user.OID, Conninfo: s.Conninfo, Slot: s.Name, Enabled: connect, SyncCommit: "off",
	}}
	if err := p.change(s); err != nil {
		return p, err
	}
	for _, other := range a.cat().Database().Subscriptions {
		if other.Name == p.Name || other.Stream == p.Stream {
			return p, types.Errorf("42710", "subscription %q already exists", other.Name)
		}
	}
	switch {
	case !connect && (p.Enabled || p.CreateSlot || p.CopyData):
		return p, types.Errorf("42601", "connect = false excludes enabled, create_slot and copy_data")
	case p.Slot == "" && (p.Enabled || p.CreateSlot):
		return p, types.Errorf("42601", "subscription with slot_name = NONE must also set enabled = false and create_slot = false")
	}
	return p, nil
}

// change applies a statement's publications and options.
func (p *SubscriptionPlan) change(s *sql.Subscription) error {
	for _, name := range s.Publications {
		switch member, drop := slices.Contains(p.Publications, name), s.Action == "drop publication"; {
		case !drop && member:
			return types.Errorf("42710", "publication %q is already in subscription %q", name, p.Name)
		case !drop:
			p.Publications = append(slices.Clip(p.Publications), name)
		case !member:
			return types.Errorf("42P17", "publication %q is not in subscription %q", name, p.Name)
		case len(p.Publications) == 1:
			return types.Errorf("42P17", "cannot drop all the publications from a subscription")
		default:
			p.Publications = replaced(p.Publications, func(x string) bool { return x == name }, nil)
		}
	}
	for _, o := range s.Options {
		if !slices.Contains(strings.Fields(subscriptionOptions[s.Action]), o.Name) {
			return types.Errorf("42601", "unrecognized subscription parameter: %q", o.Name)
		}
		if err := p.setOption(o.Name, optionText(o)); err != nil {
			return err
		}
	}
	return checkDistinct(s.Options)
}

// subscriptionOptions lists the options that each action takes.
var subscriptionOptions = map[string]string{
	"create": "connect enabled create_slot copy_data two_phase stream slot_name synchronous_commit binary streaming disable_on_error",
	"set":    "slot_name synchronous_commit binary streaming disable_on_error",
	"skip":   "lsn",

	"set publication": "refresh copy_data", "add publication": "refresh copy_data", "drop publication": "refresh copy_data",
	"refresh publication": "copy_data",
}

func (p *SubscriptionPlan) setOption(name, value string) (err error) {
	switch name {
	case "stream":
		p.Stream = value
	case "slot_name":
		if p.Slot = value; value == "none" {
			p.Slot = ""
		} else if value == "" || !slotName.MatchString(value) {
			return types.Errorf("42602", "invalid replication slot name %q", value).WithHint("Use up to 63 lowercase letters, digits and underscores.")
		}
	case "synchronous_commit":
		if p.SyncCommit = value; !slices.Contains(strings.Fields("on off true false local remote_write remote_apply"), value) {
			return types.Errorf("22023", "invalid value for parameter \"synchronous_commit\": %q", value)
		}
	case "lsn":
		if p.Skip = 0; value != "none" {
			lsn, err := types.ParseText(types.T(types.PGLSNOID), value, nil)
			if err != nil {
				return err
			}
			p.Skip = uint64(lsn.AsInt())
		}
	case "two_phase":
		var on bool
		if err = setOption(&on, name, value); on {
			return notYet("two_phase", "Omit it: prepared transactions are then applied when they commit.")
		}
	default:
		return setOption(map[string]*bool{
			"connect": &p.Refresh, "refresh": &p.Refresh, "enabled": &p.Enabled, "create_slot": &p.CreateSlot, "copy_data": &p.CopyData,
			"binary": &p.Binary, "streaming": &p.Streaming, "disable_on_error": &p.DisableOnError,
		}[name], name, value)
	}
	return err
}

// alterSubscription changes the name, owner or comment of a subscription.
func (a *applier) alterSubscription(name string, change func(*catalog.Subscription)) error {
	s, err := a.ownSubscription(name, false)
	if err != nil {
		return err
	}
	change(&s)
	if _, taken := a.cat().Subscription(s.Name); taken && s.Name != name {
		return types.Errorf("42710", "subscription %q already exists", s.Name)
	}
	a.putSubscription(s.OID, &s)
	return nil
}

// giveSubscription is ALTER SUBSCRIPTION … OWNER TO.
func (a *applier) giveSubscription(name, owner string) error {
	to, err := a.newOwner(owner)
	if err != nil {
		return err
	}
	if role, _ := a.cat().RoleByOID(to); !role.Superuser {
		return types.Errorf("42501", "permission denied to change owner of subscription %q", name).WithHint("Its owner must be a superuser.")
	}
	return a.alterSubscription(name, func(s *catalog.Subscription) { s.Owner = to })
}

// subscriptionsOf names the subscriptions that roles own in a database.
func subscriptionsOf(db catalog.Database, owned func(types.OID) bool) (names []string) {
	for _, s := range db.Subscriptions {
		if owned(s.Owner) {
			names = append(names, s.Name)
		}
	}
	return names
}

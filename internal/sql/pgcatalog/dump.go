package pgcatalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/internal/sql/portable"
	"github.com/heliosdb/helios/types"
)

// pg_dump writes out whatever the catalogs show, so it reads a derived catalog that PostgreSQL
// could hold: without schema helios and the routers' role, with every extension that is in
// use, and with placement in its portable form instead of storage parameters.

// ownSchema holds the cluster's views and functions.
const ownSchema = "helios"

// groupNamesMax bounds the tables that each member of a colocation group names in a dump.
const groupNamesMax = 64

// dumps reports whether a session has the settings that pg_dump makes before it reads the
// catalogs. They identify it more reliably than application_name, which users override.
func dumps(s Session) bool {
	settings, ok := s.(interface{ Setting(string) (string, bool) })
	if !ok || !isEmptyPath(s.SearchPath()) {
		return false
	}
	value, _ := settings.Setting("synchronize_seqscans")
	return value == "off"
}

// dumpsRoles reports whether a session reads the roles as pg_dumpall does, whose only setting
// is an empty search path.
func dumpsRoles(rel *catalog.Relation, s Session) bool {
	return (rel.Name == "pg_authid" || rel.Name == "pg_roles") && isEmptyPath(s.SearchPath())
}

// newDumpView derives the view that dumps read.
func (v *View) newDumpView() (*View, error) {
	edit := catalog.NewEdit(v.cat)
	edit.DropSchema(ownSchema)
	for _, r := range v.cat.Roles() {
		if r.Login && r.OID < types.FirstUserOID && r.OID != catalog.SuperuserOID {
			edit.DropRole(r.Name)
		}
	}
	used := v.usedExtensions()
	for _, known := range catalog.AvailableExtensions {
		x := &catalog.Extension{Name: known.Name, Version: known.Version, Schema: v.extensionSchema(known.Name)}
		if created, ok := v.cat.Extension(known.Name); ok && !created.Builtin() {
			x.OID = created.OID
			edit.PutExtension(x)
		} else if used[known.Name] {
			x.OID = edit.NextOID()
			edit.PutExtension(x)
		}
	}
	groups := v.separateGroups()
	for r := range v.cat.Relations() {
		if r.RegionState() && r.Kind == catalog.KindTable {
			edit.DropRelation(r.OID)
			continue
		}
		if r.Local() || r.Hidden || r.Kind != catalog.KindTable && r.Kind != catalog.KindView {
			continue
		}
		if err := edit.ReplaceRelation(v.dumpedRelation(r, groups[dumpGroupOf(r)], edit)); err != nil {
			return nil, err
		}
	}
	dump := New(edit.Catalog(), v.node)
	dump.forDump = true
	return dump, nil
}

// dumpedRelation returns a table, view or materialized view as a dump has it. A placement takes
// the OID of its constraint from edit.
func (v *View) dumpedRelation(r *catalog.Relation, group []sql.Name, edit *catalog.Edit) *catalog.Relation {
	next, query := r.Clone(), v.dumpedQuery(r)
	next.Known = nil
	for i := range next.Columns {
		next.Columns[i].Default = v.qualifiedText(r.Columns[i].DefaultExpr(), r.Schema)
	}
	for i := range next.Constraints {
		next.Constraints[i].Expr = v.qualifiedText(r.Constraints[i].CheckExpr(), r.Schema)
	}
	var p *portable.Placement
	if r.Kind == catalog.KindTable {
		if !r.Partitioned() { // PostgreSQL would demand its constraint of each partition
			p = dumpedPlacement(r, group)
		}
		next.Options = slices.DeleteFunc(next.Options, func(o sql.Option) bool { return o.Namespace == "helios" })
	} else {
		v.copyOrigins(next, query)
	}
	switch {
	case p != nil && query != nil:
		next.View = sql.Print(p.Attach(withoutStar(withNames(query, r.Visible()), r)))
	case query != nil:
		next.View = sql.Print(query)
	case p != nil:
		name := portable.Name
		for slices.ContainsFunc(r.Constraints, func(c catalog.Constraint) bool { return c.Name == name }) {
			name += "_"
		}
		check := catalog.Constraint{OID: edit.NextOID(), Name: name, Kind: 'c', Expr: sql.PrintExpr(p.Expr()), Valid: true}
		next.Constraints = append(next.Constraints, check)
	}
	return next
}

// usedExtensions returns the extensions whose members a definition refers to.
func (v *View) usedExtensions() map[string]bool {
	q := v.qualifying(nil)
	maps.Copy(q.used, v.storedExtensions())
	expr := func(text string, rel *catalog.Relation) {
		if text != "" {
			q.expr(text, rel)
		}
	}
	v.relations(func(r *catalog.Relation) {
		if query := v.dumpedQuery(r); query != nil {
			q.query(query)
		}
		for _, c := range r.Visible() {
			expr(c.Default, r)
		}
		for _, c := range r.Constraints {
			expr(c.Expr, r)
		}
		for _, x := range r.Indexes {
			q.used[extension.Of(accessMethodOID(x.Method))] = true
			expr(x.Where, r)
			for _, k := range x.Keys {
				expr(k.Expr, r)
			}
		}
	})
	for _, d := range v.cat.Domains() {
		expr(d.Default, nil)
		for _, c := range d.Checks {
			expr(c.Expr, d.Row())
		}
	}
	q.used["cube"] = q.used["cube"] || q.used["earthdistance"]
	return q.used
}

// dumpGroup identifies tables that a restore must colocate by their names. It is zero for other tables.
type dumpGroup struct {
	colocation uint32
	home       types.OID
}

func dumpGroupOf(r *catalog.Relation) (g dumpGroup) {
	if p := r.Placement; p.Alone {
		g.colocation = p.ColocationID
	} else if p.Strategy == catalog.Single && p.Group == "" {
		g.home = cmp.Or(p.SlotOf, types.OID(r.StorageID()))
	}
	return g
}

// separateGroups returns the tables of each group made by colocate_with = 'none', and the single tables
// of each slot, in the order in which pg_dump creates them.
func (v *View) separateGroups() map[dumpGroup][]sql.Name {
	groups := map[dumpGroup][]sql.Name{}
	v.relations(func(r *catalog.Relation) {
		if g := dumpGroupOf(r); g != (dumpGroup{}) {
			groups[g] = append(groups[g], sql.Name{r.Schema, r.Name})
		}
	})
	for _, group := range groups {
		slices.SortFunc(group, slices.Compare)
	}
	return groups
}

// dumpedPlacement returns what a restore needs to place a table, or nil if the defaults do it.
func dumpedPlacement(r *catalog.Relation, group []sql.Name) *portable.Placement {
	p := &portable.Placement{Separate: r.Placement.Alone}
	for _, o := range r.Options {
		if o.Namespace == "helios" {
			p.Options = append(p.Options, withStoredValues(o, r.Placement))
		}
	}
	if stored := r.Placement; stored.Group != "" { // settings may have chosen both
		for _, o := range [][2]string{{"strategy", string(stored.StrategyOption())}, {"group_by", string(stored.Group)}} {
			if !slices.ContainsFunc(p.Options, func(given sql.Option) bool { return given.Name == o[0] }) {
				p.Options = append(p.Options, sql.Option{Namespace: "helios", Name: o[0], Value: &o[1]})
			}
		}
	}
	for _, name := range group[:min(len(group), groupNamesMax)] {
		if !slices.Equal(name, sql.Name{r.Schema, r.Name}) {
			p.Group = append(p.Group, name)
		}
	}
	key := r.Placement.KeyColumns
	if r.Placement.Strategy == catalog.Vector {
		key = []int16{r.Placement.VectorColumn}
		given := slices.ContainsFunc(p.Options, func(o sql.Option) bool { return o.Name == "metric" })
		if metric := r.Placement.Metric; !given && metric != "" && metric != "l2" { // taken from an index, which is restored later
			p.Options = append(p.Options, sql.Option{Namespace: "helios", Name: "metric", Value: &metric})
		}
	}
	primary, _ := r.PrimaryKey.Columns()
	switch {
	case slices.ContainsFunc(p.Options, func(o sql.Option) bool { return o.Name == "shard_key" }):
	case slices.ContainsFunc(key, func(num int16) bool { return r.Columns[num-1].Hidden || r.Columns[num-1].Generated != 0 }):
		// No option can name these columns; the restore arrives at them by default.
	case r.Placement.Strategy == catalog.Hash && !slices.Equal(key, primary):
		// A foreign key narrowed the shard key. Only an option keeps ADD PRIMARY KEY from widening it.
		names := columnList(r, key)
		p.Options = append(p.Options, sql.Option{Namespace: "helios", Name: "shard_key", Value: &names})
	case len(p.Options) > 0:
		for _, num := range key {
			p.Key = append(p.Key, r.Columns[num-1].Name)
		}
	}
	if len(p.Options) == 0 && !p.Separate {
		return nil
	}
	return p
}

// withStoredValues rewrites split points and zones whose text depended on the settings of the
// session that wrote them, such as a timestamp without a time zone.
func withStoredValues(o sql.Option, p catalog.Placement) sql.Option {
	written, _ := catalog.ParsePlacement([]sql.Option{o}) // zones alone fail the check that follows parsing
	var value string
	switch {
	case o.Name == "split_at" && !slices.Equal(written.SplitAt, p.SplitAt):
		value = quotedList(p.SplitAt)
	case o.Name == "zones" && !sql.Equal(written.Zones, p.Zones):
		var zones []string
		for _, z := range p.Zones {
			zones = append(zones, z.Name+" = "+quotedList(z.Values))
		}
		value = strings.Join(zones, "; ")
	}
	value = cmp.Or(value, *o.Value)
	o.Value = &value
	return o
}

func quotedList(values []string) string {
	quoted := make([]string, len(values))
	for i, value := range values {
		quoted[i] = `"` + strings.ReplaceAll(value, `"`, `""`) + `"`
	}
	return strings.Join(quoted, ", ")
}

// toastClass moves a table's toast.* options from its row of pg_class to a row for a TOAST
// table, where pg_dump looks for them. It returns that row, or nil if there are no such options.
func toastClass(r *catalog.Relation, table fields) fields {
	var own, toast []sql.Option
	for _, o := range r.Options {
		if o.Namespace == "toast" {
			o.Namespace = ""
			toast = append(toast, o)
		} else {
			own = append(own, o)
		}
	}
	if toast == nil {
		return nil
	}
	oid := derivedOID(r.OID, 0)
	table["reloptions"], table["reltoastrelid"] = optionList(own), oid
	return fields{"oid": oid, "relname": "pg_toast_" + text(int64(r.OID)), "relowner": r.Owner, "relkind": byte('t'), "reloptions": optionList(toast)}
}

// initialPrivileges are the rows of pg_init_privs. pg_dump writes GRANT for each system object
// whose access list differs from them.
func (v *View) initialPrivileges(emit func(fields)) {
	initial := func(class, object types.OID, column int16, acl []catalog.Grant) {
		emit(fields{"objoid": object, "classoid": class, "objsubid": int(column), "privtype": byte('i'), "initprivs": v.aclItems(acl)})
	}
	for _, s := range v.cat.Schemas() {
		if s.System {
			initial(pgNamespace, s.OID, 0, s.ACL)
		}
	}
	v.relations(func(r *catalog.Relation) {
		if r.Virtual && r.Kind != catalog.KindIndex {
			initial(pgClass, r.OID, 0, relationACL(v.cat, r))
			for _, c := range r.Columns {
				if len(c.ACL) > 0 {
					initial(pgClass, r.OID, c.Num, c.ACL)
				}
			}
		}
	})
}

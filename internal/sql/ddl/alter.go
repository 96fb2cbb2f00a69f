package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// alter applies ALTER TABLE, INDEX, SEQUENCE, VIEW, SCHEMA and DATABASE, command by
// command.
func (a *applier) alter(s *sql.AlterTable) error {
	a.change.Tag = "ALTER " + strings.ToUpper(s.Kind)
	switch s.Kind {
	case "schema", "database":
		if s.Cmds[0].Kind == "refresh collation version" {
			return collationVersions{a}.refreshDatabase(s.Name[0])
		}
		return a.alterOwner(s)
	case "type":
		return a.alterTypeOf(s)
	case "subscription":
		return a.giveSubscription(s.Name[0], s.Cmds[0].Name)
	case sql.SearchConfiguration, sql.SearchDictionary:
		return searchDefiner{a}.alter(s)
	case "collation":
		return collationDefiner{a}.alter(s)
	case "publication":
		return a.givePublication(s.Name[0], s.Cmds[0].Name)
	case "extension":
		return a.moveExtension(s.Name[0], s.Cmds[0].Name)
	case "domain":
		return a.alterOwnerOfDomain(s)
	}
	r, err := a.altered(s.Kind, s.Name, s.IfExists)
	if err != nil || r == nil {
		return err
	}
	if len(s.Cmds) > 1 {
		sorted := *s
		sorted.Cmds = inPasses(r, s.Cmds)
		s = &sorted
	}
	done := 0
	for ; done < len(s.Cmds); done++ {
		if a.later != nil || a.waits(r.OID, &s.Cmds[done]) {
			a.later = append(a.later, s.Cmds[done:]...)
			break
		}
		if moved, err := (manager{&builder{applier: a, rel: a.renewed(r)}}).beforeCommand(&s.Cmds[done]); err != nil {
			return err
		} else if moved {
			a.later = slices.Clone(s.Cmds[done:])
			break
		}
		if err := a.alterCmd(r.OID, &s.Cmds[done]); err != nil {
			return err
		}
		if err := (partitioner{a}).sync(r.OID); err != nil {
			return err
		}
	}
	if err := a.checkAltered(r.OID, s.Cmds[:done]); err != nil {
		return err
	}
	if a.later != nil {
		rest := *s
		rest.Cmds = a.later
		a.change.Rest = &rest
	}
	return nil
}

// waits tells whether a command has to wait for what those before it do to the rows: one that
// replaces them is alone with them, columns are filled together, but after keys are, and all else
// finds them filled.
func (a *applier) waits(oid types.OID, c *sql.AlterCmd) bool {
	rel, _ := a.cat().ByOID(oid)
	asked := func(is func(FillKind) bool) bool {
		return slices.ContainsFunc(a.change.Fills, func(f Fill) bool { return is(f.Kind) })
	}
	switch {
	case asked(func(k FillKind) bool { return k == FillReplace }):
		return true
	case rekeys(rel, c):
		return a.change.Then != nil || asked(func(k FillKind) bool { return k != LockTable })
	case c.Kind == "add column":
		return asked(func(k FillKind) bool { return k == FillKeys })
	}
	return a.change.Then != nil
}

// altered finds what ALTER names: ALTER TABLE may also name other kinds, as in PostgreSQL.
func (a *applier) altered(kind string, name sql.Name, ifExists bool) (*catalog.Relation, error) {
	kinds := map[string][]byte{
		"table":             {catalog.KindTable, catalog.KindIndex, catalog.KindSequence, catalog.KindView, materialized},
		"materialized view": {materialized},
		"index":             {catalog.KindIndex},
		"sequence":          {catalog.KindSequence},
		"view":              {catalog.KindView},
	}[kind]
	return a.relation(name, ifExists, kinds...)
}

// withoutEffect are commands about how PostgreSQL stores a table: nothing to do here.
var withoutEffect = []string{
	"SET STATISTICS", "SET STORAGE", "SET COMPRESSION", "SET OPTIONS", "RESET OPTIONS", "CLUSTER ON", "DROP CLUSTER",
	"SET LOGGED", "SET UN LOGGED", "SET TABLESPACE", "SET ACCESS METHOD", "SET WITHOUT OIDS",
}

// Effective gives a statement without commands that have no effect, for those who run it after
// it was applied.
func Effective(stmt sql.Statement) sql.Statement {
	s, ok := stmt.(*sql.AlterTable)
	if !ok {
		return stmt
	}
	out := *s
	out.Cmds = slices.DeleteFunc(slices.Clone(s.Cmds), func(c sql.AlterCmd) bool { return c.Kind == "unsupported" })
	return &out
}

func (a *applier) alterCmd(oid types.OID, c *sql.AlterCmd) error {
	r, _ := a.cat().ByOID(oid)
	if r.Materialized() && !slices.Contains([]string{"owner", "set schema", "set options", "reset options", "unsupported"}, c.Kind) {
		return types.Errorf("42809", "ALTER action %s cannot be performed on relation %q", strings.ToUpper(c.Kind), r.Name).
			WithDetail("This operation is not supported for materialized views.")
	}
	if c.SwitchesTriggers() && r.Kind == catalog.KindTable {
		return a.switchTriggers(r, c)
	}
	if strings.HasSuffix(c.Kind, " row level security") && r.Kind == catalog.KindTable {
		return policies{a}.toggle(r, c.Kind)
	}
	switch c.Kind {
	case "attach partition", "detach partition":
		return partitioner{a}.command(r, c)
	case "owner":
		return a.changeOwner(r, c.Name)
	case "set schema":
		return a.moveSchema(r, c.Name)
	case "unsupported":
		if !slices.Contains(withoutEffect, c.Name) {
			return notYet("ALTER TABLE … "+c.Name, "Omit this subcommand.")
		}
		a.notice("00000", "%s has no effect", c.Name)
		return nil
	}
	switch r.Kind {
	case catalog.KindSequence:
		if c.Kind == "set options" {
			return a.alterSequence(r, c.Options)
		}
	case catalog.KindIndex:
		if c.Kind == "set options" || c.Kind == "reset options" {
			return a.indexOptions(r, c)
		}
	case catalog.KindView:
		if c.Kind == "set options" || c.Kind == "reset options" {
			return viewOptions(a.edit, r, c)
		}
		if c.Kind == "set default" || c.Kind == "drop default" {
			return notYet("a default for a column of a view", "Give the default to the column of the table.")
		}
	case catalog.KindTable:
		if err := a.alterTable(r, c); err != nil || c.Kind != "alter type" {
			return err
		}
		return partitioner{a}.retype(r, c)
	}
	return types.Errorf("42809", "ALTER action %s cannot be performed on relation %q", strings.ToUpper(c.Kind), r.Name).
		WithDetail("This operation is not supported for %ss.", words[r.Kind])
}

func (a *applier) alterTable(r *catalog.Relation, c *sql.AlterCmd) error {
	b := &builder{applier: a, rel: r.Clone()}
	switch c.Kind {
	case "add column":
		return a.reshaping(r, "", func() error { return b.alterAddColumn(c) })
	case "drop column":
		return a.dropColumn(b.rel, c)
	case "add constraint":
		return b.alterAddConstraint(c)
	case "alter constraint":
		return b.alterConstraint(c.Constraint)
	case "drop constraint":
		return a.dropConstraint(b.rel, c)
	case "validate constraint":
		return a.validateConstraint(b.rel, c.Name)
	case "set options", "reset options":
		return b.tableOptions(c)
	}
	if strings.HasPrefix(c.Kind, sql.ReplicaIdentity) {
		return a.replicaIdentity(b.rel, c)
	}
	col, ok := b.rel.Column(c.Name)
	if !ok || col.Hidden {
		return types.Errorf("42703", "column %q of relation %q does not exist", c.Name, r.Name)
	}
	return b.alterColumn(col, c)
}

func (b *builder) alterColumn(col *catalog.Column, c *sql.AlterCmd) error {
	switch c.Kind {
	case "set default":
		return b.setDefault(col, c.Expr)
	case "drop default":
		return b.setDefault(col, nil)
	case "set not null":
		if !col.NotNull {
			b.fill(Fill{Kind: FillNotNull, Table: b.rel.OID, Column: col.Num})
		}
		col.NotNull = true
	case "drop not null":
		if inIdentityIndex(b.rel, col) {
			return types.Errorf("42P16", "column %q is in index used as replica identity", col.Name)
		}
		if err := b.dropNotNull(col); err != nil {
			return err
		}
	case "alter type":
		if err := b.alterType(col, c); err != nil {
			return err
		}
	case "drop expression":
		if err := b.dropExpression(col, c.IfExists); err != nil {
			return err
		}
	case "add identity":
		return b.addIdentity(col, c.Constraint)
	case "set identity", "drop identity":
		return b.changeIdentity(col, c)
	default:
		return types.Errorf("0A000", "ALTER TABLE … %s is not supported", strings.ToUpper(c.Kind))
	}
	return b.edit.ReplaceRelation(b.rel)
}

// alterAddColumn adds a column. Rows that exist read a constant default from the
// catalog; any other default is given to them by an UPDATE.
func (b *builder) alterAddColumn(c *sql.AlterCmd) error {
	if _, ok := b.rel.Column(c.Column.Name); ok {
		if c.IfExists {
			b.notice("42701", "column %q of relation %q already exists, skipping", c.Column.Name, b.rel.Name)
			return nil
		}
		return types.Errorf("42701", "column %q of relation %q already exists", c.Column.Name, b.rel.Name)
	}
	if err := b.addColumn(c.Column); err != nil {
		return place(err, c.Column.At)
	}
	added := len(b.rel.Columns) - 1
	constraints := len(b.rel.Constraints)
	if err := b.edit.ReplaceRelation(b.rel); err != nil {
		return err
	}
	for _, s := range b.sequences {
		if err := b.edit.AddRelation(s); err != nil {
			return err
		}
	}
	if err := b.checkExpressions(); err != nil {
		return err
	}
	if err := b.fillColumn(added); err != nil {
		return err
	}
	for _, k := range b.rel.Constraints[:constraints] {
		if k.Kind == 'c' && slices.Contains(k.Columns, int16(added+1)) {
			b.fill(Fill{Kind: FillCheck, Table: b.rel.OID, Constraint: k.Name})
		}
	}
	keys := b.keys
	b.keys = nil
	if b.change.Then != nil { // keys hold the values that it gives
		for _, k := range keys {
			b.later = append(b.later, sql.AlterCmd{Kind: "add constraint", Constraint: &k.Constraint})
		}
		for _, k := range b.foreign {
			b.later = append(b.later, sql.AlterCmd{Kind: "add constraint", Constraint: &k})
		}
		return nil
	}
	for _, k := range keys {
		if err := b.alterAddKey(k); err != nil {
			return err
		}
	}
	for _, k := range b.foreign {
		if err := b.alterAddForeign(k); err != nil {
			return err
		}
	}
	return nil
}

// fillColumn tells how existing rows get the value of the column at that position.
func (b *builder) fillColumn(at int) error {
	rel := b.rel.Clone()
	col := &rel.Columns[at]
	plain := col.Generated == 0 && col.Identity == 0 && b.ruleless(col)
	value, constant := b.constant(col)
	switch {
	case plain && col.Default == "":
	case plain && constant:
		col.Missing = value
	default:
		then, ok := b.change.Then.(*sql.Update) // one for all columns added
		if !ok {
			then = &sql.Update{Table: &sql.Table{Name: sql.Name{rel.Schema, rel.Name}, At: -1}}
			b.fill(Fill{Kind: LockTable, Table: rel.OID}) // whose rows would lack the value
		}
		then.Set = append(then.Set, sql.Assign{Columns: []string{col.Name}, Value: &sql.Default{At: -1}, At: -1})
		b.change.Then = then
		return nil
	}
	if col.NotNull && col.Missing == "" {
		b.fill(Fill{Kind: FillNotNull, Table: rel.OID, Column: col.Num})
	}
	b.rel = rel
	return b.edit.ReplaceRelation(rel)
}

// ruleless tells whether a column has no domain, or one that says nothing of its values: others
// may refuse what the rows there are to get.
func (b *builder) ruleless(col *catalog.Column) bool {
	d, ok := b.cat().DomainByOID(col.Domain)
	return !ok || d.Base == 0 && d.Default == "" && !d.NotNull && len(d.Checks) == 0
}

// constant gives a column's default where that is one value for all rows, "" for NULL: as the value
// that it is here and now, since those who read the rows have neither the session nor the moment.
func (b *builder) constant(col *catalog.Column) (text string, ok bool) {
	e, err := sql.ParseExpr(col.Default)
	if err != nil {
		return "", false
	}
	bound, err := binder.BindExpr(b.numbered(e), nil, col.Type, b.bindKept())
	if err != nil {
		return "", false
	}
	c, ok := bound.(*ir.Const)
	if !ok || c.Value.IsNull() {
		return "", ok
	}
	return sql.QuoteLiteral(types.ToText(col.Type, c.Value)), true
}

func (b *builder) setDefault(col *catalog.Column, e sql.Expr) error {
	switch {
	case col.Identity != 0:
		return types.Errorf("42601", "column %q of relation %q is an identity column", col.Name, b.rel.Name).
			WithHint("Use ALTER TABLE … ALTER COLUMN … DROP IDENTITY instead.")
	case col.Generated != 0:
		return types.Errorf("42601", "column %q of relation %q is a generated column", col.Name, b.rel.Name)
	}
	col.Default = ""
	if e != nil {
		if text := defaultText(e, col.Domain != 0); text != "" {
			var err error
			if col.Default, _, err = b.expression(e, nil, col.Type, "DEFAULT expression"); err != nil {
				return err
			}
		}
	}
	return b.edit.ReplaceRelation(b.rel)
}

func (b *builder) dropNotNull(col *catalog.Column) error {
	if key := declaredKey(b.rel); key != nil && slices.Contains(key.Columns, col.Num) {
		return types.Errorf("42P16", "column %q is in a primary key", col.Name)
	}
	if col.Identity != 0 {
		return types.Errorf("42601", "column %q of relation %q is an identity column", col.Name, b.rel.Name)
	}
	for _, x := range b.rel.AllIndexes() {
		if x.Global != 0 && x.NullsNotDistinct && slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == col.Num }) {
			keys := b.renewed(&catalog.Relation{OID: x.Global})
			for i := range keys.Placement.KeyColumns {
				keys.Columns[i].NotNull = false
			}
			if err := b.edit.ReplaceRelation(keys); err != nil {
				return err
			}
		}
	}
	col.NotNull = false
	return nil
}

// dropExpression makes a generated column an ordinary one, which keeps its values.
func (b *builder) dropExpression(col *catalog.Column, ifExists bool) error {
	const not = "column %q of relation %q is not a stored generated column"
	switch {
	case col.Generated != 0:
		b.keepWritersOut(b.rel)
		col.Generated, col.Default = 0, ""
	case ifExists:
		b.notice("00000", not+", skipping", col.Name, b.rel.Name)
	default:
		return types.Errorf("55000", not, col.Name, b.rel.Name)
	}
	return nil
}

func (b *builder) addIdentity(col *catalog.Column, k *sql.Constraint) error {
	switch {
	case col.Identity != 0:
		return types.Errorf("55000", "column %q of relation %q is already an identity column", col.Name, b.rel.Name)
	case col.Default != "":
		return types.Errorf("55000", "column %q of relation %q already has a default value", col.Name, b.rel.Name)
	case !col.NotNull:
		return types.Errorf("55000", "column %q of relation %q must be declared NOT NULL before identity can be added", col.Name, b.rel.Name)
	}
	if err := b.makeIdentity(col, *k); err != nil {
		return err
	}
	if err := b.edit.AddRelation(b.sequences[0]); err != nil {
		return err
	}
	return b.edit.ReplaceRelation(b.rel)
}

func (b *builder) changeIdentity(col *catalog.Column, c *sql.AlterCmd) error {
	if col.Identity == 0 {
		if c.IfExists {
			b.notice("00000", "column %q of relation %q is not an identity column, skipping", col.Name, b.rel.Name)
			return nil
		}
		return types.Errorf("55000", "column %q of relation %q is not an identity column", col.Name, b.rel.Name)
	}
	owned := slices.DeleteFunc(ownedSequences(b.cat(), b.rel.OID, col.Num), func(r *catalog.Relation) bool { return !r.Sequence.Identity })
	if c.Kind == "drop identity" {
		col.Identity = 0
		if err := b.edit.ReplaceRelation(b.rel); err != nil {
			return err
		}
		return b.dropObjects(false, depend.OfRelation(owned[0]))
	}
	var rest []sql.Option
	for _, o := range c.Options {
		if o.Name != "generated" {
			rest = append(rest, o)
			continue
		}
		col.Identity = map[string]byte{"always": 'a', "by default": 'd'}[*o.Value]
	}
	if err := b.edit.ReplaceRelation(b.rel); err != nil || len(rest) == 0 {
		return err
	}
	return b.alterSequence(owned[0], rest)
}

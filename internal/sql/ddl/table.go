package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// columnsMax is PostgreSQL's MaxHeapAttributeNumber.
const columnsMax = 1600

// builder makes one table.
type builder struct {
	*applier
	rel *catalog.Relation
	// hiddenKey is the hidden primary key that a table keeps when its placement changes.
	hiddenKey *catalog.Index
	// keys are declared PRIMARY KEY and UNIQUE constraints, made when all columns are known.
	keys []keyDecl
	// foreign are declared foreign keys, made when the table and its keys are there.
	foreign []sql.Constraint
	// sequences are made after the table, which owns them.
	sequences []*catalog.Relation
	names     []string         // names of constraints and indexes given so far
	copies    []*catalog.Index // indexes of other tables to be copied
	// group names the tables of a dump whose separate colocation group the table joins.
	group []sql.Name
	// partitionOf is the partitioned table of a new partition.
	partitionOf *catalog.Relation
	// written are the defaults and checks as the statement has them, with their
	// positions: "default of <column>", "check <constraint>".
	written map[string]sql.Expr
}

// write remembers an expression of the statement.
func (b *builder) write(what string, e sql.Expr) {
	if b.written == nil {
		b.written = make(map[string]sql.Expr)
	}
	b.written[what] = e
}

// keyDecl is a key to be made.
type keyDecl struct {
	sql.Constraint
	at sql.At
}

func (a *applier) createTable(s *sql.CreateTable) error {
	schema, name, exists, err := a.newName(a.tempName(s.Name, s.Temp), s.IfNotExists)
	if err == nil {
		err = mayBeTemp(a.cat(), schema, s.Temp)
	}
	if err != nil || exists {
		return err
	}
	temp := a.cat().IsTemp(schema)
	if temp && s.Unlogged {
		return types.Errorf("42P16", "only temporary relations may be created in temporary schemas")
	}
	if s.OnCommit != "" && !temp {
		return types.Errorf("42P16", "ON COMMIT can only be used on temporary tables")
	}
	if s.PartitionOf != nil {
		if s, err = (partitioner{a}).withParentsPlacement(s); err != nil {
			return err
		}
	}
	s, options, group, err := placementOf(s)
	if err != nil {
		return err
	}
	b := &builder{applier: a, group: group, rel: &catalog.Relation{
		OID: a.edit.NextOID(), RowType: a.edit.NextOID(), Schema: schema, Name: name, Kind: catalog.KindTable,
		Owner: a.user.OID, ACL: a.newACL(catalog.TableObject, schema), Unlogged: s.Unlogged, Options: catalog.NormalOptions(s.Options),
		Temp: temp, OnCommit: s.OnCommit,
	}}
	switch {
	case s.Materialized:
		err = b.materialize(s)
	case s.Query != nil:
		err = b.queryColumns(s)
	case s.PartitionOf != nil:
		err = partitioner{a}.inherit(b, s)
	default:
		err = b.elements(s)
	}
	if err == nil {
		err = partitioner{a}.finishTable(b, s, options)
	}
	if err != nil {
		return err
	}
	if s.Materialized {
		a.change.Tag = "CREATE MATERIALIZED VIEW"
	} else if s.Query != nil {
		a.change.Tag = "CREATE TABLE AS"
		if !s.NoData {
			a.change.Tag = "SELECT"
			a.change.Then = &sql.Insert{Table: &sql.Table{Name: sql.Name{schema, name}, At: -1}, Query: s.Query}
		}
	}
	return nil
}

// finish makes keys and placement, and adds the table with what belongs to it.
func (b *builder) finish(options catalog.PlacementOptions) error {
	for i := range b.rel.Columns {
		b.rel.Columns[i].Num = int16(i + 1)
	}
	for _, k := range b.keys {
		if err := b.addKey(k); err != nil {
			return err
		}
	}
	b.copyIndexes()
	if err := b.place(options); err != nil {
		return err
	}
	if err := b.edit.AddRelation(b.rel); err != nil {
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
	for _, k := range b.foreign {
		if _, err := b.addForeign(k); err != nil {
			return err
		}
	}
	return nil
}

// elements makes the columns and constraints of CREATE TABLE.
func (b *builder) elements(s *sql.CreateTable) error {
	for i := range len(s.Columns) + 1 {
		for k := range s.Like {
			if after := s.LikeAfter; k < len(after) && after[k] == i || len(after) == 0 && i == len(s.Columns) {
				var what []string
				if k < len(s.LikeOptions) {
					what = s.LikeOptions[k]
				}
				if err := b.like(s.Like[k], what); err != nil {
					return err
				}
			}
		}
		if i < len(s.Columns) {
			if err := b.addColumn(&s.Columns[i]); err != nil {
				return place(err, s.Columns[i].At)
			}
		}
	}
	for i := range b.rel.Columns {
		b.rel.Columns[i].Num = int16(i + 1)
	}
	for _, c := range s.Constraints {
		if err := b.tableConstraint(c); err != nil {
			return err
		}
	}
	return nil
}

// tableConstraint adds a constraint of the table; keys wait until finish.
func (b *builder) tableConstraint(c sql.Constraint) error {
	switch c.Kind {
	case "check":
		return b.addCheck(c, "")
	case "primary key", "unique", "exclude":
		b.keys = append(b.keys, keyDecl{c, -1})
		return nil
	case "foreign key":
		if b.rel.Temp {
			return notYet("a foreign key of a temporary table", "Check the rows by a query, or use an ordinary table.")
		}
		b.foreign = append(b.foreign, c)
		return nil
	}
	return types.Errorf("0A000", "a %s constraint is not supported", c.Kind)
}

// addCheck adds a CHECK constraint; one without a name takes that of its only column.
func (b *builder) addCheck(c sql.Constraint, column string) error {
	if column == "" {
		if names := slices.Compact(slices.Sorted(slices.Values(columnsOf(c.Expr)))); len(names) == 1 {
			column = names[0]
		}
	}
	name, err := b.constraintName(c.Name, column, "check")
	if err != nil {
		return err
	}
	b.write("check "+name, c.Expr)
	b.rel.Constraints = append(b.rel.Constraints, catalog.Constraint{
		OID: b.edit.NextOID(), Name: name, Kind: 'c', Expr: sql.PrintExpr(c.Expr), Valid: !c.NotValid,
	})
	return nil
}

// constraintName takes the given name of a constraint or makes one: 42710 if it is taken.
func (b *builder) constraintName(given, column, label string) (string, error) {
	taken := func(name string) bool { return slices.Contains(b.names, name) || b.hasConstraint(name) }
	name := types.TruncateName(given)
	switch {
	case given == "":
		name = chooseName(b.rel.Name, column, label, taken)
	case taken(name):
		return "", b.sameConstraint(name)
	}
	b.names = append(b.names, name)
	return name, nil
}

func (b *builder) hasConstraint(name string) bool {
	return slices.ContainsFunc(b.rel.Constraints, func(c catalog.Constraint) bool { return c.Name == name })
}

func (b *builder) sameConstraint(name string) error {
	return types.Errorf("42710", "constraint %q for relation %q already exists", name, b.rel.Name)
}

// checkExpressions binds the defaults and checks that the statement wrote and keeps
// their normal form.
func (b *builder) checkExpressions() error {
	rel := b.rel.Clone()
	for i := range rel.Columns {
		c := &rel.Columns[i]
		e, ok := b.written["default of "+c.Name]
		if !ok || c.Default == "" || c.Dropped {
			continue
		}
		of, what := (*catalog.Relation)(nil), "DEFAULT expression"
		if c.Generated != 0 {
			of, what = rel, generationExpression
		}
		text, bound, err := b.expression(e, of, c.Type, what)
		if err != nil {
			return err
		}
		if c.Generated != 0 {
			if err := (storedValues{b.applier}).requireImmutable(bound, "generation expression is not immutable"); err != nil {
				return err
			}
		}
		c.Default = text
	}
	for i := range rel.Constraints {
		c := &rel.Constraints[i]
		e, ok := b.written["check "+c.Name]
		if !ok || c.Kind != 'c' {
			continue
		}
		text, err := b.condition(e, rel, "check constraint", "CHECK")
		if err != nil {
			return err
		}
		c.Expr = text
		c.Columns = columnNums(rel, text)
	}
	b.rel = rel
	return b.edit.ReplaceRelation(rel)
}

// condition keeps an expression that must be boolean.
func (a *applier) condition(e sql.Expr, rel *catalog.Relation, what, argument string) (string, error) {
	text, bound, err := a.expression(e, rel, types.Type{}, what)
	if err != nil {
		return "", err
	}
	if t := bound.Type(); t.OID != types.BoolOID {
		if _, isText := e.(*sql.Literal); isText {
			_, _, err = a.expression(e, rel, types.T(types.BoolOID), what)
			return text, err
		}
		return "", place(types.Errorf("42804", "argument of %s must be type boolean, not type %s", argument, t.OID.Name()), sql.At(e.Pos()))
	}
	return text, nil
}

// volatile reports whether a bound expression has a call or a cast that is not immutable.
func volatile(e ir.Expr) bool {
	certain, _ := ir.Influences(e)
	return certain&builtin.Mutable != 0 || callsMutable(e)
}

func callsMutable(e ir.Expr) bool {
	return ir.AnyExpr(e, func(x ir.Expr) bool {
		call, ok := x.(*ir.Call)
		return ok && !call.Immutable()
	})
}

// random tells whether a bound expression calls a volatile function.
func random(e ir.Expr) (found bool) {
	ir.Walk(e, func(e ir.Expr) bool {
		if c, ok := e.(*ir.Call); ok && c.Fn.Volatility == 'v' {
			found = true
		}
		return !found
	})
	return found
}

// columnNums gives the numbers of the columns an expression text reads.
func columnNums(rel *catalog.Relation, text string) []int16 {
	e, err := sql.ParseExpr(text)
	if err != nil {
		return nil
	}
	var out []int16
	for _, name := range columnsOf(e) {
		if c, ok := rel.Column(name); ok && !slices.Contains(out, c.Num) {
			out = append(out, c.Num)
		}
	}
	slices.Sort(out)
	return out
}

// queryColumns makes the columns of CREATE TABLE AS.
func (b *builder) queryColumns(s *sql.CreateTable) error {
	q, err := plan.Bind(s.Query, b.bind())
	if err != nil {
		return err
	}
	if len(s.Columns) > len(q.Columns) {
		return types.Errorf("42601", "too many column names were specified")
	}
	for i, c := range q.Columns {
		name := c.Name
		if i < len(s.Columns) {
			name = s.Columns[i].Name
		}
		t := c.Type
		if t.OID == types.UnknownOID {
			t = types.T(types.TextOID)
		}
		if err := b.newColumn(name, t); err != nil {
			return err
		}
		b.rel.Columns[i].Collation = c.Collation
	}
	return nil
}

// newColumn adds a column of that name and type: 42701, 42P16 or 54011 if it cannot be.
func (b *builder) newColumn(name string, t types.Type) error {
	name = types.TruncateName(name)
	if _, ok := b.rel.Column(name); ok {
		return types.Errorf("42701", "column %q specified more than once", name)
	}
	if isSystemColumn(name) {
		return types.Errorf("42701", "column name %q conflicts with a system column name", name)
	}
	if len(b.rel.Columns) >= columnsMax {
		return types.Errorf("54011", "tables can have at most %d columns", columnsMax)
	}
	if err := checkStored(name, t); err != nil {
		return err
	}
	b.rel.Columns = append(b.rel.Columns, catalog.Column{Num: int16(len(b.rel.Columns) + 1), Name: name, Type: t})
	return nil
}

// checkStored refuses types that only expressions have, such as record.
func checkStored(name string, t types.Type) error {
	if info := types.Lookup(t.OID); info == nil || info.Kind == 'p' {
		return types.Errorf("42P16", "column %q has pseudo-type %s", name, types.FormatType(t))
	}
	return nil
}

func isSystemColumn(name string) bool {
	switch name {
	case "tableoid", "ctid", "xmin", "xmax", "cmin", "cmax", "helios_slot", rowIDName:
		return true
	}
	return false
}

package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// serials are the types that stand for an integer with a sequence of its own.
var serials = map[string]types.OID{
	"serial": types.Int4OID, "serial4": types.Int4OID, "bigserial": types.Int8OID, "serial8": types.Int8OID,
	"smallserial": types.Int2OID, "serial2": types.Int2OID,
}

// addColumn adds a column with its constraints.
func (b *builder) addColumn(d *sql.ColumnDef) error {
	serial, isSerial := serials[d.Type.Name[len(d.Type.Name)-1]]
	isSerial = isSerial && len(d.Type.Name) == 1
	t := types.T(serial)
	if isSerial && d.Type.Dims > 0 {
		return types.Errorf("0A000", "array of serial is not implemented")
	}
	var domain *catalog.Domain
	if !isSerial {
		var err error
		if t, domain, err = b.columnType(d.Type); err != nil {
			return err
		}
	}
	if err := b.newColumn(d.Name, t); err != nil {
		return err
	}
	c := &b.rel.Columns[len(b.rel.Columns)-1]
	c.Dims = d.Type.Dims
	if domain != nil {
		c.Domain, c.Dims = domain.OID, domain.Dims
	}
	var err error
	if c.Collation, err = (collationDefiner{b.applier}).ofColumn(d.Collation, t, domain); err != nil {
		return err
	}
	if isSerial {
		seq, err := b.ownSequence(c, nil)
		if err != nil {
			return err
		}
		c.NotNull = true
		c.Default = nextvalOf(seq)
	}
	return b.columnConstraints(c, d, isSerial)
}

// columnType finds the type that is named for a column; of a domain, what it is over.
func (b *builder) columnType(name sql.TypeName) (types.Type, *catalog.Domain, error) {
	if d := binder.FindDomain(name, b.cat(), b.env.SearchPath); d != nil && name.Dims == 0 {
		return d.Type, d, b.checkStoredFields(d.Type)
	}
	t, err := binder.ResolveType(name, b.cat(), b.env.SearchPath)
	return t, nil, place(cmp.Or(err, b.checkStoredFields(t)), name.At)
}

// nextvalOf is the default that draws from a sequence.
func nextvalOf(seq *catalog.Relation) string {
	name := &sql.Literal{Kind: 's', Text: sql.Name{seq.Schema, seq.Name}.String()}
	return sql.Print(&sql.FuncCall{Name: sql.Name{"nextval"}, Args: []sql.Expr{&sql.Cast{Arg: name, Type: regclass}}})
}

// columnConstraints adds the constraints written with a column.
func (b *builder) columnConstraints(c *catalog.Column, d *sql.ColumnDef, isSerial bool) error {
	var saidNull, saidNotNull, saidDefault bool
	column, table := c.Name, b.rel.Name
	for _, k := range d.Constraints {
		switch k.Kind {
		case "null", "not null":
			saidNull, saidNotNull = saidNull || k.Kind == "null", saidNotNull || k.Kind == "not null"
			if saidNull && (saidNotNull || isSerial || c.Identity != 0) {
				return errNullable(column, table)
			}
			c.NotNull = c.NotNull || k.Kind == "not null"
		case "default":
			if saidDefault || isSerial {
				return types.Errorf("42601", "multiple default values specified for column %q of table %q", column, table)
			}
			if c.Identity != 0 {
				return types.Errorf("42601", "both default and identity specified for column %q of table %q", column, table)
			}
			saidDefault = true
			c.Default = defaultText(k.Expr, c.Domain != 0)
			b.write("default of "+c.Name, k.Expr)
		case "identity":
			if saidDefault || isSerial {
				return types.Errorf("42601", "both default and identity specified for column %q of table %q", column, table)
			}
			if saidNull {
				return errNullable(column, table)
			}
			if err := b.makeIdentity(c, k); err != nil {
				return err
			}
		case "generated":
			if err := b.makeGenerated(c, k, saidDefault || isSerial); err != nil {
				return err
			}
		case "check":
			if err := b.addCheck(k, column); err != nil {
				return err
			}
		case "primary key", "unique":
			k.Columns = []string{column}
			b.keys = append(b.keys, keyDecl{k, d.At})
		case "foreign key":
			k.Columns = []string{column}
			if err := b.tableConstraint(k); err != nil {
				return err
			}
		default:
			if err := b.tableConstraint(k); err != nil {
				return err
			}
		}
	}
	return nil
}

func errNullable(column, table string) error {
	return types.Errorf("42601", "conflicting NULL/NOT NULL declarations for column %q of table %q", column, table)
}

// defaultText is the SQL of a default; DEFAULT NULL is none, but for a column of a domain,
// where it stands before the domain's.
func defaultText(e sql.Expr, ofDomain bool) string {
	if lit, ok := e.(*sql.Literal); ok && lit.Kind == 'n' && !ofDomain {
		return ""
	}
	return sql.PrintExpr(e)
}

func checkIdentityType(t types.Type) error {
	switch t.OID {
	case types.Int2OID, types.Int4OID, types.Int8OID:
		return nil
	}
	return types.Errorf("22023", "identity column type must be smallint, integer, or bigint")
}

// makeIdentity makes a column GENERATED … AS IDENTITY, drawing from a sequence of its own.
func (b *builder) makeIdentity(c *catalog.Column, k sql.Constraint) error {
	if err := checkIdentityType(c.Type); err != nil {
		return err
	}
	if c.Identity != 0 {
		return types.Errorf("42601", "multiple identity specifications for column %q of table %q", c.Name, b.rel.Name)
	}
	seq, err := b.ownSequence(c, k.Sequence)
	if err != nil {
		return err
	}
	seq.Sequence.Identity = true
	c.NotNull = true
	c.Identity = 'd'
	if k.Always {
		c.Identity = 'a'
	}
	return nil
}

func (b *builder) makeGenerated(c *catalog.Column, k sql.Constraint, hasDefault bool) error {
	switch {
	case hasDefault:
		return types.Errorf("42601", "both default and generation expression specified for column %q of table %q", c.Name, b.rel.Name)
	case c.Identity != 0:
		return types.Errorf("42601", "both identity and generation expression specified for column %q of table %q", c.Name, b.rel.Name)
	case c.Generated != 0:
		return types.Errorf("42601", "multiple generation clauses specified for column %q of table %q", c.Name, b.rel.Name)
	case slices.Contains(columnsOf(k.Expr), c.Name):
		return types.Errorf("42P17", "cannot use generated column %q in column generation expression", c.Name).
			WithDetail("A generated column cannot reference another generated column.")
	}
	for _, name := range columnsOf(k.Expr) {
		if other, ok := b.rel.Column(name); ok && other.Generated != 0 {
			return types.Errorf("42P17", "cannot use generated column %q in column generation expression", name).
				WithDetail("A generated column cannot reference another generated column.")
		}
	}
	c.Generated = 's'
	c.Default = sql.PrintExpr(k.Expr)
	b.write("default of "+c.Name, k.Expr)
	return nil
}

// like copies the columns of another relation, and what LIKE says to include.
func (b *builder) like(name sql.Name, including []string) error {
	from, err := b.resolve(name)
	if err != nil {
		return err
	}
	if from.Kind != catalog.KindTable && from.Kind != catalog.KindView {
		return types.Errorf("42809", "relation %q is invalid in LIKE clause", from.Name)
	}
	if !b.cat().May(b.user.OID, b.cat().Access(from), "r") {
		return binder.Denied(from)
	}
	with := func(what string) bool { return slices.Contains(including, what) || slices.Contains(including, "all") }
	from = binder.WithQueryDomains(from, b.bind())
	for _, c := range from.Visible() {
		if err := binder.RefuseDomainArray(b.cat(), c.Name, c.Domain); err != nil {
			return err
		}
		if err := b.newColumn(c.Name, c.Type); err != nil {
			return err
		}
		next := &b.rel.Columns[len(b.rel.Columns)-1]
		next.NotNull, next.Dims, next.Collation, next.Domain = c.NotNull, c.Dims, c.Collation, c.Domain
		if with("comments") {
			next.Comment = c.Comment
		}
		switch {
		case c.Identity != 0 && with("identity"):
			if err := b.makeIdentity(next, sql.Constraint{Always: c.Identity == 'a'}); err != nil {
				return err
			}
		case c.Generated != 0 && with("generated"):
			next.Default, next.Generated = c.Default, c.Generated
		case c.Generated == 0 && with("defaults"):
			next.Default = c.Default
		}
	}
	if with("constraints") {
		for i := range from.Constraints {
			if c := &from.Constraints[i]; c.Kind == 'c' {
				if err := b.addCheck(sql.Constraint{Name: c.Name, Expr: c.CheckExpr()}, ""); err != nil {
					return err
				}
			}
		}
	}
	if with("indexes") {
		b.likeIndexes(from)
	}
	return nil
}

// likeIndexes copies keys and indexes under new names.
func (b *builder) likeIndexes(from *catalog.Relation) {
	for _, x := range from.AllIndexes() {
		nums, plain := x.Columns()
		switch {
		case x.Hidden:
			continue
		case x.Excludes != nil:
			b.keys = append(b.keys, keyDecl{exclusionLike(from, x), -1})
			continue
		case !x.Constraint || !plain:
			b.copies = append(b.copies, b.copyIndex(from, x))
			continue
		}
		k := sql.Constraint{Kind: "unique", NullsNotDistinct: x.NullsNotDistinct, Deferrable: x.Deferrable}
		k.InitiallyDeferred = slices.ContainsFunc(from.Constraints, func(c catalog.Constraint) bool { return c.Index == x.OID && c.InitiallyDeferred })
		if x.Primary {
			k.Kind = "primary key"
		}
		for _, n := range nums {
			k.Columns = append(k.Columns, from.Columns[n-1].Name)
		}
		for _, n := range x.Include {
			k.Include = append(k.Include, from.Columns[n-1].Name)
		}
		b.keys = append(b.keys, keyDecl{k, -1})
	}
}

// copyIndex gives a copy of an index for the table being built, whose columns have the
// same names under other numbers.
func (b *builder) copyIndex(from *catalog.Relation, x *catalog.Index) *catalog.Index {
	num := func(n int16) int16 {
		if n == 0 {
			return 0
		}
		c, _ := b.rel.Column(from.Columns[n-1].Name)
		return c.Num
	}
	c := *x
	c.Storage, c.Global, c.Parent = 0, 0, 0
	c.GlobalFilling, c.Filling, c.Incomplete, c.Unbuilt, c.ReplicaIdentity = false, false, false, false, false
	c.Keys, c.Include, c.Comment = slices.Clone(x.Keys), slices.Clone(x.Include), ""
	for i := range c.Keys {
		c.Keys[i].Column = num(c.Keys[i].Column)
	}
	for i := range c.Include {
		c.Include[i] = num(c.Include[i])
	}
	return &c
}

// copyIndexes adds the copies under names of their own.
func (b *builder) copyIndexes() {
	for _, x := range b.copies {
		var words []string
		for _, k := range x.Keys {
			column := ""
			if k.Column != 0 {
				column = b.rel.Columns[k.Column-1].Name
			}
			words = append(words, keyWord(column, k.ParsedExpr()))
		}
		for _, num := range x.Include {
			words = append(words, b.rel.Columns[num-1].Name)
		}
		x.OID = b.edit.NextOID()
		x.Name = chooseName(b.rel.Name, sqlJoin(numbered(words)), "idx", relationTaken(b.cat(), b.rel.Schema, append(b.names, b.rel.Name)...))
		b.names = append(b.names, x.Name)
		b.rel.Indexes = append(b.rel.Indexes, x)
	}
}

package sql

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/heliosdb/helios/types"
)

// definition converts CREATE, DROP, TRUNCATE, COMMENT and GRANT; ALTER is in
// convert_alter.go. It gives nil for anything else.
func (c *converter) definition(n *pg.Node) Statement {
	switch x := n.Node.(type) {
	case *pg.Node_CreateStmt:
		return c.createTable(x.CreateStmt)
	case *pg.Node_CreateTableAsStmt:
		return c.createTableAsStatement(x.CreateTableAsStmt)
	case *pg.Node_IndexStmt:
		return c.createIndex(x.IndexStmt)
	case *pg.Node_CreateSchemaStmt:
		return c.createSchema(x.CreateSchemaStmt)
	case *pg.Node_CreateSeqStmt:
		s := x.CreateSeqStmt
		return &CreateSequence{
			Name: rangeName(s.Sequence), IfNotExists: s.IfNotExists, Temp: isTemp(s.Sequence), Options: c.options(s.Options),
		}
	case *pg.Node_ViewStmt:
		return c.createView(x.ViewStmt)
	case *pg.Node_CreateExtensionStmt:
		s := x.CreateExtensionStmt
		return &CreateExtension{Name: s.Extname, IfNotExists: s.IfNotExists, Options: c.options(s.Options)}
	case *pg.Node_AlterExtensionStmt:
		return &AlterExtension{Name: x.AlterExtensionStmt.Extname, Options: c.options(x.AlterExtensionStmt.Options)}
	case *pg.Node_CreateDomainStmt:
		return c.createDomain(x.CreateDomainStmt)
	case *pg.Node_AlterDomainStmt:
		return c.alterDomain(x.AlterDomainStmt)
	case *pg.Node_CreateEnumStmt:
		return &CreateEnum{Name: strs(x.CreateEnumStmt.TypeName), Labels: strs(x.CreateEnumStmt.Vals)}
	case *pg.Node_AlterEnumStmt:
		return alterEnum(x.AlterEnumStmt)
	case *pg.Node_CreatedbStmt:
		return &CreateDatabase{Name: x.CreatedbStmt.Dbname, Options: c.options(x.CreatedbStmt.Options)}
	case *pg.Node_RefreshMatViewStmt:
		s := x.RefreshMatViewStmt
		return &Refresh{Name: rangeName(s.Relation), Concurrently: s.Concurrent, NoData: s.SkipData}
	case *pg.Node_ReindexStmt:
		return c.reindex(x.ReindexStmt)
	case *pg.Node_CreateRoleStmt:
		s := x.CreateRoleStmt
		return &CreateRole{
			Name: s.Role, Options: c.options(s.Options), Login: s.StmtType == pg.RoleStmtType_ROLESTMT_USER,
		}
	case *pg.Node_DropStmt:
		return c.drop(x.DropStmt)
	case *pg.Node_DropRoleStmt:
		d := &Drop{Kind: "role", IfExists: x.DropRoleStmt.MissingOk}
		for _, r := range roleNames(x.DropRoleStmt.Roles) {
			d.Names = append(d.Names, Name{r})
		}
		return d
	case *pg.Node_DropdbStmt:
		d := x.DropdbStmt
		return &Drop{Kind: "database", Names: []Name{{d.Dbname}}, IfExists: d.MissingOk, Options: c.options(d.Options)}
	case *pg.Node_TruncateStmt:
		return truncate(x.TruncateStmt)
	case *pg.Node_CommentStmt:
		return comment(x.CommentStmt)
	case *pg.Node_GrantStmt:
		return grant(x.GrantStmt)
	case *pg.Node_GrantRoleStmt:
		return grantRole(x.GrantRoleStmt)
	case *pg.Node_AlterDefaultPrivilegesStmt:
		return defaultPrivileges(x.AlterDefaultPrivilegesStmt)
	case *pg.Node_DropOwnedStmt:
		return &DropOwned{Roles: roleNames(x.DropOwnedStmt.Roles), Cascade: cascade(x.DropOwnedStmt.Behavior)}
	case *pg.Node_ReassignOwnedStmt:
		return &ReassignOwned{Roles: roleNames(x.ReassignOwnedStmt.Roles), To: roleName(x.ReassignOwnedStmt.Newrole)}
	}
	return c.alter(n)
}

func truncate(x *pg.TruncateStmt) *Truncate {
	t := &Truncate{Tables: rangeNames(x.Relations), RestartIdentity: x.RestartSeqs, Cascade: cascade(x.Behavior)}
	for i, n := range x.Relations {
		if !n.GetRangeVar().Inh {
			t.Only = append(t.Only, t.Tables[i])
		}
	}
	return t
}

func alterEnum(x *pg.AlterEnumStmt) *AlterEnum {
	return &AlterEnum{
		Name: strs(x.TypeName), Old: x.OldVal, New: x.NewVal, Neighbor: x.NewValNeighbor,
		After: x.NewValIsAfter && x.NewValNeighbor != "", IfNotExists: x.SkipIfNewValExists,
	}
}

func (c *converter) reindex(x *pg.ReindexStmt) *Reindex {
	kind := strings.ToLower(strings.TrimPrefix(x.Kind.String(), "REINDEX_OBJECT_"))
	r := &Reindex{Kind: kind, Name: Name{x.Name}}
	if x.Relation != nil {
		r.Name = rangeName(x.Relation)
	}
	for _, o := range c.options(x.Params) {
		switch {
		case o.Name == "concurrently":
			r.Concurrently = o.Value == nil || isOn(*o.Value)
		case o.Name == "tablespace":
			checkStorage(optionText(o), "")
		case o.Name == "verbose":
			r.Verbose = o.Value == nil || isOn(*o.Value)
		default:
			panic(failure{err: types.Errorf("42601", "unrecognized REINDEX option \"%s\"", o.Name)})
		}
	}
	return r
}

func isOn(text string) bool {
	switch strings.ToLower(text) {
	case "on", "true", "1":
		return true
	}
	return false
}

func isTemp(r *pg.RangeVar) bool { return r.GetRelpersistence() == "t" }

func (c *converter) createTable(x *pg.CreateStmt) *CreateTable {
	switch {
	case len(x.InhRelations) > 0 && x.Partbound == nil:
		unsupported("INHERITS")
	case x.OfTypename != nil:
		unsupported("CREATE TABLE OF a type")
	}
	checkStorage(x.Tablespacename, x.AccessMethod)
	t := &CreateTable{
		Name: rangeName(x.Relation), IfNotExists: x.IfNotExists, Temp: isTemp(x.Relation),
		Unlogged: x.Relation.Relpersistence == "u", Options: c.options(x.Options), OnCommit: onCommits[x.Oncommit],
		PartitionBy: c.partitionBy(x.Partspec),
	}
	if x.Partbound != nil {
		t.PartitionOf = c.partition(x.InhRelations[0].GetRangeVar(), x.Partbound)
	}
	for _, n := range x.TableElts {
		switch e := n.Node.(type) {
		case *pg.Node_ColumnDef:
			t.Columns = append(t.Columns, c.columnDef(e.ColumnDef))
		case *pg.Node_Constraint:
			t.Constraints = append(t.Constraints, c.constraint(e.Constraint))
		case *pg.Node_TableLikeClause:
			t.Like = append(t.Like, rangeName(e.TableLikeClause.Relation))
			t.LikeOptions = append(t.LikeOptions, likeOptions(e.TableLikeClause.Options))
			t.LikeAfter = append(t.LikeAfter, len(t.Columns))
		}
	}
	for _, n := range x.Constraints {
		t.Constraints = append(t.Constraints, c.constraint(n.GetConstraint()))
	}
	return t
}

var onCommits = map[pg.OnCommitAction]string{
	pg.OnCommitAction_ONCOMMIT_PRESERVE_ROWS: "preserve rows",
	pg.OnCommitAction_ONCOMMIT_DELETE_ROWS:   "delete rows",
	pg.OnCommitAction_ONCOMMIT_DROP:          "drop",
}

// likeNames are the options of LIKE by their bit, PostgreSQL's TableLikeOption.
var likeNames = []string{
	"comments", "compression", "constraints", "defaults", "generated", "identity", "indexes", "statistics", "storage",
}

func likeOptions(bits uint32) []string {
	if bits == 0x7FFFFFFF {
		return []string{"all"}
	}
	var out []string
	for i, name := range likeNames {
		if bits&(1<<i) != 0 {
			out = append(out, name)
		}
	}
	return out
}

func (c *converter) createTableAsStatement(x *pg.CreateTableAsStmt) Statement {
	if x.Query.GetSelectStmt() == nil {
		unsupported("CREATE TABLE AS EXECUTE")
	}
	t := c.createTableAs(x.Into, c.subquery(x.Query), x.IfNotExists)
	t.Materialized = x.Objtype == pg.ObjectType_OBJECT_MATVIEW
	return t
}

func (c *converter) createTableAs(into *pg.IntoClause, q *Select, ifNotExists bool) *CreateTable {
	checkStorage(into.TableSpaceName, into.AccessMethod)
	t := &CreateTable{
		Name: rangeName(into.Rel), IfNotExists: ifNotExists, Temp: isTemp(into.Rel),
		Unlogged: into.Rel.Relpersistence == "u", Options: c.options(into.Options),
		Query: q, NoData: into.SkipData, OnCommit: onCommits[into.OnCommit],
	}
	for _, name := range strs(into.ColNames) {
		t.Columns = append(t.Columns, ColumnDef{Name: name, Type: TypeName{At: -1}, At: -1})
	}
	return t
}

func (c *converter) columnDef(x *pg.ColumnDef) ColumnDef {
	checkColumnStorage(x)
	d := ColumnDef{Name: x.Colname, Type: TypeName{At: -1}, Collation: strs(x.CollClause.GetCollname()), At: c.at(x.Location)}
	if x.TypeName != nil { // a column of PARTITION OF has none
		d.Type = c.typeName(x.TypeName)
	}
	var said deferral
	for _, n := range x.Constraints {
		k := n.GetConstraint()
		if clause, ok := deferralClauses[k.Contype]; ok {
			said.add(d.Constraints, clause)
			continue
		}
		said = deferral{}
		d.Constraints = append(d.Constraints, c.constraint(k))
	}
	return d
}

// deferralClauses come behind a column's constraint as if they were some of their own.
var deferralClauses = map[pg.ConstrType]string{
	pg.ConstrType_CONSTR_ATTR_DEFERRABLE: "DEFERRABLE", pg.ConstrType_CONSTR_ATTR_NOT_DEFERRABLE: "NOT DEFERRABLE",
	pg.ConstrType_CONSTR_ATTR_DEFERRED: "INITIALLY DEFERRED", pg.ConstrType_CONSTR_ATTR_IMMEDIATE: "INITIALLY IMMEDIATE",
}

// deferral is what was said so far of when the last constraint is checked.
type deferral struct{ deferrable, initially string }

// add puts a clause on the last constraint, with PostgreSQL's errors (transformConstraintAttrs).
func (d *deferral) add(list []Constraint, clause string) {
	refuse := func(text string) { panic(failure{err: types.Errorf("42601", "%s", text)}) }
	kind := ""
	if len(list) > 0 {
		kind = list[len(list)-1].Kind
	}
	if kind != "primary key" && kind != "unique" && kind != "foreign key" {
		refuse("misplaced " + clause + " clause")
	}
	k := &list[len(list)-1]
	said, group := &d.deferrable, "DEFERRABLE/NOT DEFERRABLE"
	if strings.HasPrefix(clause, "INITIALLY") {
		said, group = &d.initially, "INITIALLY IMMEDIATE/DEFERRED"
	}
	if *said != "" {
		refuse("multiple " + group + " clauses not allowed")
	}
	*said = clause
	switch clause {
	case "DEFERRABLE":
		k.Deferrable = true
	case "NOT DEFERRABLE":
		k.Deferrable = false
	case "INITIALLY DEFERRED":
		k.InitiallyDeferred = true
		k.Deferrable = k.Deferrable || d.deferrable == ""
	}
	if k.InitiallyDeferred && !k.Deferrable {
		refuse("constraint declared INITIALLY DEFERRED must be DEFERRABLE")
	}
}

var constraintKinds = map[pg.ConstrType]string{
	pg.ConstrType_CONSTR_NULL: "null", pg.ConstrType_CONSTR_NOTNULL: "not null",
	pg.ConstrType_CONSTR_DEFAULT: "default", pg.ConstrType_CONSTR_IDENTITY: "identity",
	pg.ConstrType_CONSTR_GENERATED: "generated", pg.ConstrType_CONSTR_CHECK: "check",
	pg.ConstrType_CONSTR_PRIMARY: "primary key", pg.ConstrType_CONSTR_UNIQUE: "unique",
	pg.ConstrType_CONSTR_FOREIGN: "foreign key", pg.ConstrType_CONSTR_EXCLUSION: "exclude",
}

func (c *converter) constraint(x *pg.Constraint) Constraint {
	kind, ok := constraintKinds[x.Contype]
	switch {
	case !ok:
		unsupported("this constraint")
	case x.IsNoInherit:
		unsupported("NO INHERIT")
	}
	checkStorage(x.Indexspace, "")
	k := Constraint{
		Kind: kind, Name: x.Conname, Columns: strs(x.Keys), Expr: c.expr(x.RawExpr), Include: strs(x.Including),
		NullsNotDistinct: x.NullsNotDistinct, Deferrable: x.Deferrable, InitiallyDeferred: x.Initdeferred,
		NotValid: x.SkipValidation, Index: x.Indexname,
	}
	switch kind {
	case "identity":
		k.Always = x.GeneratedWhen == "a"
		k.Sequence = c.options(x.Options)
	case "generated":
		k.Always = true
	case "foreign key":
		k.Columns = strs(x.FkAttrs)
		k.RefTable, k.RefColumns = rangeName(x.Pktable), strs(x.PkAttrs)
		k.OnDelete, k.OnUpdate = fkActions[x.FkDelAction], fkActions[x.FkUpdAction]
		k.SetColumns = strs(x.FkDelSetCols)
		k.Match = map[string]string{"f": "full", "s": "simple"}[x.FkMatchtype]
		if k.Match == "" {
			unsupported("MATCH PARTIAL")
		}
	case "exclude":
		k.Expr, k.Options, k.Exclusion = c.expr(x.WhereClause), c.options(x.Options), &Exclusion{Method: x.AccessMethod}
		for _, n := range x.Exclusions {
			element := n.GetList().GetItems()
			k.Exclusion.Keys = append(k.Exclusion.Keys, c.indexKey(element[0].GetIndexElem()))
			k.Exclusion.Operators = append(k.Exclusion.Operators, strs(element[1].GetList().GetItems()))
		}
	default:
		k.Options = c.options(x.Options)
	}
	return k
}

var fkActions = map[string]string{
	"a": "no action", "r": "restrict", "c": "cascade", "n": "set null", "d": "set default",
}

func (c *converter) createIndex(x *pg.IndexStmt) *CreateIndex {
	checkStorage(x.TableSpace, "")
	i := &CreateIndex{
		Name: x.Idxname, Table: rangeName(x.Relation), Unique: x.Unique, Concurrently: x.Concurrent,
		IfNotExists: x.IfNotExists, Method: x.AccessMethod, Where: c.expr(x.WhereClause),
		Options: c.options(x.Options), NullsNotDistinct: x.NullsNotDistinct, Only: !x.Relation.Inh,
	}
	if i.Method == "" {
		i.Method = "btree"
	}
	for _, n := range x.IndexParams {
		i.Keys = append(i.Keys, c.indexKey(n.GetIndexElem()))
	}
	for _, n := range x.IndexIncludingParams {
		i.Include = append(i.Include, n.GetIndexElem().GetName())
	}
	return i
}

func (c *converter) indexKey(e *pg.IndexElem) IndexKey {
	for _, o := range e.Opclassopts {
		if name := o.GetDefElem().GetDefname(); name != "siglen" { // no index has GiST's signatures
			unsupported("the operator class option " + name)
		}
	}
	return IndexKey{
		Column: e.Name, Expr: c.expr(e.Expr), OpClass: strs(e.Opclass), Collation: strs(e.Collation),
		Desc:       e.Ordering == pg.SortByDir_SORTBY_DESC,
		NullsFirst: e.NullsOrdering == pg.SortByNulls_SORTBY_NULLS_FIRST,
		NullsLast:  e.NullsOrdering == pg.SortByNulls_SORTBY_NULLS_LAST,
	}
}

func (c *converter) createSchema(x *pg.CreateSchemaStmt) *CreateSchema {
	if len(x.SchemaElts) > 0 && x.Authrole != nil {
		unsupported("CREATE SCHEMA AUTHORIZATION with definitions inside")
	}
	s := &CreateSchema{Name: x.Schemaname, IfNotExists: x.IfNotExists}
	if x.Authrole != nil {
		s.Owner = roleName(x.Authrole)
	}
	if s.Name == "" {
		s.Name = s.Owner
	}
	for _, n := range x.SchemaElts {
		s.Elements = append(s.Elements, c.statement(n))
	}
	return s
}

// checkOptions are the options of a view that WITH CHECK OPTION stands for.
var checkOptions = map[pg.ViewCheckOption]string{
	pg.ViewCheckOption_LOCAL_CHECK_OPTION: "local", pg.ViewCheckOption_CASCADED_CHECK_OPTION: "cascaded",
}

func (c *converter) createView(x *pg.ViewStmt) *CreateView {
	v := &CreateView{
		Name: rangeName(x.View), Replace: x.Replace, Columns: strs(x.Aliases), Query: c.subquery(x.Query),
		Temp: isTemp(x.View), Options: c.options(x.Options),
	}
	if option := checkOptions[x.WithCheckOption]; option != "" {
		v.Options = append(v.Options, Option{Name: "check_option", Value: &option})
	}
	return v
}

// objectKinds are the objects that DROP, COMMENT, GRANT and ALTER … RENAME may name.
var objectKinds = map[pg.ObjectType]string{
	pg.ObjectType_OBJECT_FUNCTION: "function", pg.ObjectType_OBJECT_PROCEDURE: "procedure", pg.ObjectType_OBJECT_ROUTINE: "routine",
	pg.ObjectType_OBJECT_TABLE: "table", pg.ObjectType_OBJECT_INDEX: "index", pg.ObjectType_OBJECT_SCHEMA: "schema",
	pg.ObjectType_OBJECT_SEQUENCE: "sequence", pg.ObjectType_OBJECT_VIEW: "view",
	pg.ObjectType_OBJECT_DATABASE: "database", pg.ObjectType_OBJECT_ROLE: "role",
	pg.ObjectType_OBJECT_MATVIEW: "materialized view", pg.ObjectType_OBJECT_EXTENSION: "extension", pg.ObjectType_OBJECT_TYPE: "type",
	pg.ObjectType_OBJECT_TSCONFIGURATION: SearchConfiguration, pg.ObjectType_OBJECT_TSDICTIONARY: SearchDictionary,
	pg.ObjectType_OBJECT_PUBLICATION: "publication", pg.ObjectType_OBJECT_SUBSCRIPTION: "subscription",
	pg.ObjectType_OBJECT_COLLATION: "collation",
	pg.ObjectType_OBJECT_DOMAIN:    "domain", pg.ObjectType_OBJECT_COLUMN: "column", pg.ObjectType_OBJECT_TABCONSTRAINT: "constraint",
}

func objectKind(o pg.ObjectType, verb string) string {
	kind, ok := objectKinds[o]
	if !ok {
		unsupported(verb + " " + objectWords(o))
	}
	return kind
}

func (c *converter) drop(x *pg.DropStmt) *Drop {
	d := &Drop{
		Kind: objectKind(x.RemoveType, "DROP"), IfExists: x.MissingOk, Cascade: cascade(x.Behavior),
		Concurrently: x.Concurrent,
	}
	for _, n := range x.Objects {
		d.Names = append(d.Names, objectName(n))
	}
	return d
}

// objectName reads the several forms in which the grammar names an object.
func objectName(n *pg.Node) Name {
	switch x := n.Node.(type) {
	case *pg.Node_List:
		return strs(x.List.Items)
	case *pg.Node_String_:
		return Name{x.String_.Sval}
	case *pg.Node_TypeName:
		return strs(x.TypeName.Names)
	case *pg.Node_RangeVar:
		return rangeName(x.RangeVar)
	}
	unsupported("this form of object name")
	return nil
}

func comment(x *pg.CommentStmt) *Comment {
	c := &Comment{Kind: objectKind(x.Objtype, "COMMENT ON"), Name: objectName(x.Object)}
	if x.Comment != "" {
		c.Text = &x.Comment
	}
	return c
}

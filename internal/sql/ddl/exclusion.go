package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/types"
)

// An exclusion constraint has an ordinary index, which only narrows the search for conflicting rows.
// Sessions enforce the constraint (session/exclusion.go), under locks on catalog.ExclusionLocks.

// exclusionOperators are the commutative operators of each access method's families.
var exclusionOperators = map[string][]string{
	"btree": {"="}, "hash": {"="}, "gist": {"=", "<>", "&&", "-|-", "~="}, "spgist": {"=", "<>", "&&", "-|-", "~="},
}

// addExclusion makes an EXCLUDE constraint and its index.
func (b *builder) addExclusion(k sql.Constraint) error {
	method := k.Exclusion.Method
	switch {
	case b.rel.Temp:
		return notYet("an exclusion constraint of a temporary table", "Use an ordinary table.")
	case exclusionOperators[method] == nil && (inverted.IsMethod(method) || methods[method] != ""):
		return types.Errorf("0A000", "access method %q does not support exclusion constraints", method)
	case method == "hash" && len(k.Exclusion.Keys) > 1:
		return types.Errorf("0A000", "access method %q does not support multicolumn indexes", method)
	}
	taken := relationTaken(b.cat(), b.rel.Schema, append(b.names, b.rel.Name)...)
	name := types.TruncateName(k.Name)
	switch {
	case name == "":
		name = chooseName(b.rel.Name, indexWords(k.Exclusion.Keys, k.Include), "excl", func(name string) bool { return taken(name) || b.hasConstraint(name) })
	case taken(name):
		return types.Errorf("42P07", "relation %q already exists", name)
	case b.hasConstraint(name):
		return b.sameConstraint(name)
	}
	b.names = append(b.names, name)
	notices := len(b.change.Notices)
	x, err := b.newIndex(b.rel, name, &sql.CreateIndex{Method: method, Keys: k.Exclusion.Keys, Include: k.Include, Where: k.Expr, Options: k.Options})
	if err != nil {
		return err
	}
	if err := (storedValues{b.applier}).requireBaseTypes(b.rel, x); err != nil {
		return err
	}
	b.change.Notices = b.change.Notices[:notices] // they are about the use of the index by queries
	x.Constraint, x.Deferrable = true, k.Deferrable
	c := catalog.Constraint{
		OID: b.edit.NextOID(), Name: name, Kind: 'x', Index: x.OID, Valid: true, Deferrable: k.Deferrable, InitiallyDeferred: k.InitiallyDeferred,
	}
	for i, key := range x.Keys {
		operator := k.Exclusion.Operators[i]
		x.Excludes = append(x.Excludes, operator[len(operator)-1])
		t, err := b.keyType(key)
		if err != nil {
			return err
		}
		if err := checkExclusionOperator(method, x.Excludes[i], t.OID); err != nil {
			return err
		}
		x.Inverted = x.Inverted || inverted.IsMethod(method) && inverted.KindOf(method, key.OpClass, t.OID, false) == inverted.Scalar
	}
	b.rel.Indexes, b.rel.Constraints = append(b.rel.Indexes, x), append(b.rel.Constraints, c)
	return nil
}

func checkExclusionOperator(method, name string, t types.OID) error {
	o := builtin.OperatorOn(name, t)
	if o == nil {
		return types.Errorf("42883", "operator does not exist: %s %s %s", t.Name(), name, t.Name())
	}
	signature := name + "(" + o.Left.Name() + "," + o.Right.Name() + ")"
	switch {
	case slices.Contains(exclusionOperators[method], name):
		return nil
	case o.Commutator != name:
		return types.Errorf("42809", "operator %s is not commutative", signature).
			WithDetail("Only commutative operators can be used in exclusion constraints.")
	}
	return types.Errorf("42809", "operator %s is not a member of an operator family of access method %q", signature, method).
		WithDetail("The exclusion operator must be related to the index operator class for the constraint.")
}

// exclusionLike returns the declaration of an exclusion constraint like the one that owns x.
func exclusionLike(r *catalog.Relation, x *catalog.Index) sql.Constraint {
	s := indexDefinition(r, x)
	k := sql.Constraint{
		Kind: "exclude", Exclusion: &sql.Exclusion{Method: s.Method, Keys: s.Keys}, Include: s.Include, Expr: s.Where, Options: s.Options,
		Deferrable: x.Deferrable, InitiallyDeferred: constraintNamed(r, x.Name).InitiallyDeferred,
	}
	for _, name := range x.Excludes {
		k.Exclusion.Operators = append(k.Exclusion.Operators, sql.Name{name})
	}
	return k
}

// excluder looks after the tables with exclusion constraints that a statement has made or changed.
type excluder struct{ *applier }

// settle refuses constraints that could not hold, and gives each database its table of locks.
func (e excluder) settle() (err error) {
	for _, rel := range e.edit.Relations() {
		switch {
		case err != nil || !rel.HasExclusions():
		case e.cat().RegionOf(rel) != nil:
			return errExclusionInRegion(rel)
		default:
			e.edit.Within(e.cat().In(rel.Database).Database().OID, func() { err = e.addLockTable() })
		}
	}
	return err
}

// checkNoExclusions refuses an exclusion constraint of a partitioned table, before its partitions follow it.
func checkNoExclusions(parent *catalog.Relation) error {
	if !parent.HasExclusions() {
		return nil
	}
	return types.Errorf("0A000", "exclusion constraints are not supported on partitioned tables").
		WithHint("Declare the constraint on each partition.")
}

func errExclusionInRegion(rel *catalog.Relation) error {
	return notYet("an exclusion constraint of table "+sql.QuoteIdent(rel.Name)+" in a database with regions", "Regions commit without asking one another, so it could not hold.")
}

func (e excluder) addLockTable() error {
	if locks, ok := e.cat().Relation("helios", catalog.ExclusionLocks); ok {
		if locks = locks.Clone(); e.addSpans(locks) {
			return e.edit.ReplaceRelation(locks)
		}
		return nil
	}
	locks := &catalog.Relation{
		OID: e.edit.NextOID(), Schema: "helios", Name: catalog.ExclusionLocks, Kind: catalog.KindTable, Owner: catalog.SuperuserOID, Hidden: true,
		Columns:   []catalog.Column{{Num: 1, Name: "hash", Type: types.T(types.Int8OID), NotNull: true}},
		Placement: catalog.Placement{Strategy: catalog.Hash, KeyColumns: []int16{1}},
	}
	locks.PrimaryKey = &catalog.Index{
		OID: e.edit.NextOID(), Name: locks.Name + "_pkey", Unique: true, Primary: true, Hidden: true, Method: "btree", Keys: []catalog.IndexKey{{Column: 1}},
	}
	if err := (&builder{applier: e.applier, rel: locks}).colocate(nil); err != nil {
		return err
	}
	e.addSpans(locks)
	return e.edit.AddRelation(locks)
}

// addSpans lets the table of locks take spans, and reports that it did.
func (e excluder) addSpans(locks *catalog.Relation) bool {
	if len(locks.Columns) > 1 {
		return false
	}
	bigint := types.T(types.Int8OID)
	locks.Columns = append(locks.Columns, catalog.Column{Num: 2, Name: "low", Type: bigint}, catalog.Column{Num: 3, Name: "high", Type: bigint})
	return true
}

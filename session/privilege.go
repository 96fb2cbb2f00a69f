package session

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// roleOID is the number of current_user.
func (s *Session) roleOID(cat *catalog.Catalog) types.OID { return cat.RoleOID(s.info.User()) }

// permitted holds that the current role may run a statement that has just been planned. A
// plan belongs to a role and a catalog version, so once is enough for each.
func (s *Session) permitted(st *prepared) error {
	e := st.entry
	if s.partial.applies() { // it depends on the caller and on the cluster, so it is not cached
		if err := s.partial.admit(s.catalog(), e.query.Permissions); err != nil {
			return err
		}
	}
	if err := s.restrictor.authorizeStored(e.query.StoredEffect); err != nil {
		return err
	}
	if e.permitted.Load() {
		return nil
	}
	cat := s.catalog()
	if err := binder.Permitted(cat, s.roleOID(cat), s.restrictor.required(e.query.Permissions)); err != nil {
		return err
	}
	if !s.inner() { // a router has checked its client's statement, and its own moves change no row
		if err := binder.Replicable(cat, e.query.Permissions); err != nil {
			return err
		}
	}
	e.permitted.Store(true)
	return nil
}

// mayRelation holds that the current role has one of the privileges (letters of aclitem) on
// a relation: 42501.
func (s *Session) mayRelation(cat *catalog.Catalog, rel *catalog.Relation, letters string) error {
	if !cat.May(s.roleOID(cat), cat.Access(rel), letters) {
		return binder.Denied(rel)
	}
	return nil
}

// mayRead tells whether the current role may read some columns of a relation.
func (s *Session) mayRead(cat *catalog.Catalog, rel *catalog.Relation, columns []int16) bool {
	return MayRead(cat, s.roleOID(cat), rel, columns)
}

// MayRead reports whether a role may select some columns of every row of a table.
func MayRead(cat *catalog.Catalog, role types.OID, rel *catalog.Relation, columns []int16) bool {
	if cat.RowSecurityApplies(role, rel) {
		return false
	}
	return cat.May(role, cat.Access(rel), "r") || len(columns) > 0 && !slices.ContainsFunc(columns, func(n int16) bool {
		return !cat.MayColumn(role, rel, &rel.Columns[n-1], "r")
	})
}

// discreet takes the values of a refused row out of an error for those who may not read them.
func (s *Session) discreet(err error) error {
	e := types.AsError(err)
	if e == nil || e.Detail == "" || !slices.Contains([]string{"23502", "23505", "23514", "44000"}, e.Code) {
		return err
	}
	out := *e
	cat := s.catalog()
	if rel, ok := cat.Relation(e.Schema, e.Table); ok && !s.mayRead(cat, rel, shown(rel, e)) {
		if out.Detail = ""; strings.HasPrefix(e.Message, "could not create unique index") {
			out.Detail = "Duplicate keys exist."
		}
	}
	if e.Code == "44000" { // names a view
		out.Schema, out.Table = "", ""
	}
	return &out
}

// shown are the columns whose values an error shows: those of a key, or all.
func shown(rel *catalog.Relation, e *types.Error) (columns []int16) {
	if i := slices.IndexFunc(rel.AllIndexes(), func(x *catalog.Index) bool { return x.Name == e.Constraint }); i >= 0 {
		columns, _ = rel.AllIndexes()[i].Columns()
		return columns
	}
	for _, c := range rel.Visible() {
		columns = append(columns, c.Num)
	}
	return columns
}

// relation finds what a name means to the current role.
func (s *Session) relation(cat *catalog.Catalog, name sql.Name) (*catalog.Relation, error) {
	role := s.roleOID(cat)
	if err := cat.MayLookIn(role, name); err != nil && !s.restrictor.waives() {
		return nil, err
	}
	if s.inner() {
		return cat.Resolve(cat.UsablePath(role, s.info.SearchPath()), name)
	}
	return cat.ResolveVisible(cat.UsablePath(role, s.info.SearchPath()), name)
}

// mayCopyInto holds that the current role may insert into these columns.
func (s *Session) mayCopyInto(cat *catalog.Catalog, rel *catalog.Relation, columns []*catalog.Column) error {
	if s.restrictor.waivesFor(rel) {
		return nil
	}
	role := s.roleOID(cat)
	if err := binder.CheckRowSecurity(cat, role, rel); err != nil {
		if s.restrictor.appliesPolicies() {
			return types.Errorf("0A000", "COPY FROM not supported with row-level security").WithHint("Use INSERT statements instead.")
		}
		return err
	}
	if cat.May(role, cat.Access(rel), "a") {
		return nil
	}
	for _, c := range columns {
		if !cat.MayColumn(role, rel, c, "a") {
			return binder.Denied(rel)
		}
	}
	return nil
}

// Nextval holds that the session may draw from a sequence; Currval, Lastval and Setval that
// it may do those.
func (f *functions) Nextval(seq types.OID) (int64, error) {
	if f.drawn != seq {
		if err := f.maySequence(seq, "wU"); err != nil {
			return 0, err
		}
		f.drawn = seq
	}
	return f.Catalog.Nextval(seq)
}

func (f *functions) Currval(seq types.OID) (int64, error) {
	if err := f.maySequence(seq, "rU"); err != nil {
		return 0, err
	}
	return f.Catalog.Currval(seq)
}

// Lastval knows nothing of a sequence that has been dropped.
func (f *functions) Lastval() (int64, error) {
	if seq := f.session.lastDrawn; seq != 0 {
		if _, ok := f.session.catalog().ByOID(seq); !ok {
			return 0, types.Errorf("55000", "lastval is not yet defined in this session")
		}
		if err := f.maySequence(seq, "rU"); err != nil {
			return 0, err
		}
	}
	return f.Catalog.Lastval()
}

func (f *functions) Setval(seq types.OID, value int64, called bool) error {
	if err := f.maySequence(seq, "w"); err != nil {
		return err
	}
	return f.Catalog.Setval(seq, value, called)
}

func (f *functions) maySequence(seq types.OID, letters string) error {
	cat := f.session.catalog()
	rel, ok := cat.ByOID(seq)
	if !ok || rel.Sequence == nil {
		return nil // the engine says so
	}
	return f.session.mayRelation(cat, rel, letters)
}

// Unchecked is what an identity column draws from: the privilege to write its table is enough.
func (f *functions) Unchecked() builtin.Catalog { return f.Catalog }

package schemacopy

import (
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// Replay runs a source's definitions in their order, in the destination's open transaction.
//
// The source may have changed rows between two definitions, but the destination gets all rows after
// the last. So the old rows may violate a constraint that the source added after correcting them.
// Apply then runs the definitions on emptied tables under a savepoint, to learn which constraints and
// indexes result. It returns to the savepoint, and runs them again without what the rows violate.
// Finish adds that, under its final names.
type Replay struct {
	Conn   *pgclient.Conn
	Rules  *Rules // which follow the definitions' renames
	Notice func(string)
	Trust  *Trust
	// Incomplete says that the destination lacks tables which will be created and copied later.
	Incomplete bool
	// MayDrop, if set, reports whether an object is the source's to drop, by its name before Apply.
	MayDrop func(history.Object) bool

	steps  []step
	before Inventory
	after  Inventory
	later  postponed
}

// step is a definition as the destination runs it.
type step struct {
	Statement
	values []history.Default // of the new columns in existing rows
}

// Add rewrites the next definition for the destination.
func (r *Replay) Add(d history.Definition) error {
	tree, err := sql.ParseOne(d.Statement)
	if err != nil {
		return err
	}
	r.Trust.confineView(tree, d.Role)
	loss := r.Rules.closedPolicy(tree)
	if tree = r.Rules.hideRenamed(tree); !r.Rules.Rewrite(tree, r.Conn.Helios) {
		return nil
	}
	if table, ok := tree.(*sql.CreateTable); ok { // the source logs it only if it created the table
		table.IfNotExists = table.Materialized && table.IfNotExists
	}
	s := step{Statement: Statement{Text: sql.Print(tree), Tree: tree, SearchPath: d.SearchPath, Settings: d.Settings, Unowned: true}}
	s.Author, s.trust, s.loss = d.Role, r.Trust, loss
	for _, c := range d.Defaults {
		if c.Column = r.Rules.Column(pgclient.Name{Schema: c.Schema, Name: c.Table}, c.Column); c.Column != "" {
			s.values = append(s.values, c)
		}
	}
	r.steps = append(r.steps, s)
	return nil
}

// Apply runs the definitions as far as the present rows allow. It refuses to drop what MayDrop denies.
func (r *Replay) Apply(ctx context.Context) (err error) {
	if r.before, err = ReadInventory(ctx, r.Conn); err != nil {
		return err
	}
	if err := r.Conn.Run(ctx, "SAVEPOINT rehearsal"); err != nil {
		return err
	}
	var notices []string
	whole, err := r.rehearse(ctx, func(text string) { notices = append(notices, text) })
	if err == nil && !whole {
		err = r.repeat(ctx)
	}
	if err == nil {
		r.after, err = ReadInventory(ctx, r.Conn)
	}
	if err != nil {
		return err
	}
	for _, o := range r.before.lost(r.after) {
		if r.MayDrop != nil && !r.MayDrop(o) {
			return fmt.Errorf("the source's definitions would also drop %s, which is the destination's own: move or drop it there first", describe(o))
		}
	}
	for _, text := range notices {
		r.Notice(text)
	}
	return r.Conn.Run(ctx, "RELEASE rehearsal")
}

// Created reports whether Apply has created a table.
func (r *Replay) Created(table pgclient.Name) bool {
	for id := range r.after {
		if name, _ := r.after.table(id.Relation); name == table {
			_, existed := r.before.table(id.Relation)
			return !existed
		}
	}
	return false
}

// violated reports whether a statement has failed because of a table's rows.
func violated(err error) bool { return pgclient.HasCode(err, "22", "23") }

// rehearse runs all steps, and empties the tables whose rows are in the way. It reports whether its
// work can stay.
func (r *Replay) rehearse(ctx context.Context, notice func(string)) (whole bool, err error) {
	whole = true
	for _, s := range r.steps {
		if s.clears() {
			whole, s.values = false, nil
		}
		if err = r.run(ctx, s, notice); violated(err) {
			whole = false
			if _, err = r.empty(ctx, s); err == nil {
				err = r.run(ctx, s, notice)
			}
		}
		if err != nil {
			return false, err
		}
	}
	return whole, nil
}

// run runs one step, or skips it if the destination need not have its object.
func (r *Replay) run(ctx context.Context, s step, notice func(string)) error {
	lacking := r.Incomplete || r.Rules.Partial()
	switch x := s.Tree.(type) {
	case *sql.Refresh:
		return r.refreshLater(ctx, s, x.NoData, lacking, notice)
	case *sql.AlterDomain:
		s.Optional = lacking
		err := s.Run(ctx, r.Conn, notice)
		if violated(err) { // by the rows of any table
			r.later.domains, err = append(r.later.domains, s.Statement), nil
		}
		return err
	case *sql.CreateTable:
		if x.Materialized && !x.NoData {
			empty := *x
			empty.NoData, s.Optional = true, lacking
			s.Text = sql.Print(&empty)
			if err := s.Run(ctx, r.Conn, notice); err != nil {
				return err
			}
			return r.refreshLater(ctx, s, false, true, notice)
		}
	case *sql.Drop:
		if r.Incomplete {
			lenient := *x
			lenient.IfExists = true
			s.Text = sql.Print(&lenient)
		}
	}
	for _, c := range s.values {
		s.Text += fmt.Sprintf("; UPDATE %s SET %s = %s", pgclient.Name{Schema: c.Schema, Name: c.Table}, sql.QuoteIdent(c.Column), c.Value)
	}
	s.Optional = lacking && !shapesRows(s.Tree) && !Restricts(s.Tree)
	err := s.Run(ctx, r.Conn, notice)
	if _, creates := s.Tree.(*sql.CreateTable); creates && r.Incomplete && missing(err) { // it is copied with what it needs
		return nil
	}
	if lacking && missing(err) && !s.Optional {
		if table, lookupErr := r.find(ctx, s); table == nil {
			return lookupErr
		}
	}
	return err
}

// shapesRows reports whether a statement decides where a table's rows go, or which columns they have.
func shapesRows(stmt sql.Statement) bool {
	switch s := stmt.(type) {
	case *sql.CreateTable:
		return !s.Materialized
	case *sql.Rename:
		return s.Kind == "table" && s.Constraint == ""
	case *sql.AlterTable:
		return s.Kind == "table" && slices.ContainsFunc(s.Cmds, func(c sql.AlterCmd) bool {
			return slices.Contains([]string{"add column", "drop column", "alter type", "set schema"}, c.Kind)
		})
	}
	return false
}

// relation is a table or view of the destination.
type relation struct {
	OID int64
	pgclient.Name
}

// find returns the relation that a step is about, or nil.
func (r *Replay) find(ctx context.Context, s step) (*relation, error) {
	var name sql.Name
	switch x := s.Tree.(type) {
	case *sql.AlterTable:
		name = x.Name
	case *sql.Rename:
		name = x.Name
	case *sql.CreateIndex:
		name = x.Table
	case *sql.Policy:
		name = x.Table
	case *sql.CreateTable:
		name = x.Name
	case *sql.Refresh:
		name = x.Name
	default:
		return nil, nil
	}
	schemas := s.SearchPath
	if len(name) > 1 {
		schemas = name[len(name)-2 : len(name)-1]
	}
	found, err := pgclient.Rows[relation](ctx, r.Conn, `SELECT c.oid::int8, nspname::text, relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE relname = $1 AND nspname::text = ANY ($2::text[]) ORDER BY array_position($2::text[], nspname::text)`, name[len(name)-1], schemas)
	if len(found) == 0 {
		return nil, err
	}
	return &found[0], err
}

// empty removes the rows of a step's table, if it has one.
func (r *Replay) empty(ctx context.Context, s step) (*relation, error) {
	table, err := r.find(ctx, s)
	if table == nil {
		return nil, err
	}
	if err = r.Conn.Attempt(ctx, func() error { return r.Conn.Run(ctx, "TRUNCATE "+table.String()) }); pgclient.Code(err) == "0A000" { // a foreign key refers to it
		err = r.Conn.Run(ctx, "DELETE FROM "+table.String())
	} else if pgclient.Code(err) == "42809" { // a materialized view
		r.later.views = append(r.later.views, table.OID)
		return nil, r.Conn.Run(ctx, "REFRESH MATERIALIZED VIEW "+table.String()+" WITH NO DATA")
	}
	return table, err
}

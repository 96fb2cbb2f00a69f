package schemacopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// postponed is the work of a Replay that waits for the rows. It names relations by their OIDs at the
// destination, which later definitions do not change.
type postponed struct {
	parts      []part  // of all tables, after the last definition
	relaxed    []int64 // tables that may not have those parts yet
	emptied    []int64 // tables whose rows a definition could not convert
	identities []identityChange
	serials    []pgclient.SerialColumn // of all tables, after the last definition
	domains    []Statement
	views      []int64 // to refresh, in this order
}

// identityChange is a command about an identity column, which must be NOT NULL first.
type identityChange struct {
	column objectID
	cmd    sql.AlterCmd
}

// clears reports whether the step adds a column that must be NULL until the source's values arrive.
func (s step) clears() bool {
	return slices.ContainsFunc(s.values, func(c history.Default) bool { return c.Value == history.Unfilled })
}

func (r *Replay) refreshLater(ctx context.Context, s step, noData, optional bool, notice func(string)) error {
	view, err := r.find(ctx, s)
	if view != nil {
		r.later.views = slices.DeleteFunc(r.later.views, func(oid int64) bool { return oid == view.OID })
	}
	switch {
	case err != nil, view == nil && optional:
		return err
	case view == nil, noData:
		return s.Run(ctx, r.Conn, notice)
	}
	r.later.views = append(r.later.views, view.OID)
	return nil
}

// repeat keeps the parts that the rehearsal has led to, undoes it, and runs the steps on the real rows.
func (r *Replay) repeat(ctx context.Context) error {
	parts, err := readParts(ctx, r.Conn)
	serials, serialsErr := r.Conn.SerialColumns(ctx)
	if err = cmp.Or(err, serialsErr); err == nil {
		err = r.Conn.Run(ctx, "ROLLBACK TO rehearsal")
	}
	r.later = postponed{parts: parts, serials: serials}
	for i := 0; i < len(r.steps) && err == nil; i++ {
		err = r.runRelaxed(ctx, r.steps[i])
	}
	return err
}

func silent(string) {}

// runRelaxed runs as much of a step as it can. The rehearsal has shown that the step is valid, so only
// rows or a postponed part can make it fail.
func (r *Replay) runRelaxed(ctx context.Context, s step) (err error) {
	if !s.clears() {
		if err = r.run(ctx, s, silent); err == nil || pgclient.Transient(err) {
			return err
		}
	}
	table, lookupErr := r.find(ctx, s)
	if lookupErr != nil {
		return lookupErr
	} else if table != nil {
		r.later.relaxed = append(r.later.relaxed, table.OID)
	}
	switch x := s.Tree.(type) {
	case *sql.CreateIndex, *sql.Comment:
		return nil
	case *sql.Rename:
		if x.Constraint != "" || x.Kind == "index" || table == nil && x.Kind == "table" {
			return nil
		}
	case *sql.Drop:
		if x.Kind == "index" {
			lenient := *x
			lenient.IfExists = true
			return s.with(&lenient).Run(ctx, r.Conn, silent)
		}
	case *sql.AlterTable:
		if x.Kind == "index" {
			return nil
		} else if table == nil {
			return err
		}
		for _, c := range x.Cmds {
			if err := r.alterRelaxed(ctx, s, table, c); err != nil {
				return err
			}
		}
		return nil
	}
	return err
}

// with returns a step that runs another statement under the same settings.
func (s step) with(tree sql.Statement) step {
	s.Tree, s.Text, s.values = tree, sql.Print(tree), nil
	return s
}

func (s step) altering(table pgclient.Name, c sql.AlterCmd) step {
	return s.with(&sql.AlterTable{Kind: "table", Name: sql.Name{table.Schema, table.Name}, Cmds: []sql.AlterCmd{c}})
}

// alterRelaxed runs one command of an ALTER TABLE.
func (r *Replay) alterRelaxed(ctx context.Context, s step, table *relation, c sql.AlterCmd) error {
	if c.Kind == "add column" {
		return r.addRelaxed(ctx, s, table, c)
	}
	one := s.altering(table.Name, c)
	switch err := r.run(ctx, one, silent); {
	case err == nil, pgclient.Transient(err):
		return err
	case c.Kind == "alter type":
		return r.runEmptied(ctx, one, table)
	case strings.HasSuffix(c.Kind, " identity"):
		return r.postponeIdentity(ctx, table, c)
	case strings.HasSuffix(c.Kind, " constraint"), strings.HasSuffix(c.Kind, " not null"), strings.HasPrefix(c.Kind, sql.ReplicaIdentity):
		return nil
	default:
		return err
	}
}

// addRelaxed adds a column without its constraints.
func (r *Replay) addRelaxed(ctx context.Context, s step, table *relation, c sql.AlterCmd) error {
	column := *c.Column
	column.Constraints = slices.DeleteFunc(slices.Clone(column.Constraints), func(k sql.Constraint) bool { return k.Kind != "default" && k.Kind != "generated" })
	bare := s.altering(table.Name, sql.AlterCmd{Kind: c.Kind, Column: &column, IfExists: c.IfExists})
	for _, v := range s.values {
		if v.Column == column.Name {
			bare.Text += fmt.Sprintf("; ALTER TABLE %s ALTER %s DROP NOT NULL", table.Name, sql.QuoteIdent(column.Name)) // of a serial type
			bare.values = append(bare.values, v)
		}
	}
	err := r.run(ctx, bare, silent)
	if violated(err) {
		err = r.runEmptied(ctx, bare, table)
	}
	for _, k := range c.Column.Constraints {
		if k.Kind == "identity" && err == nil {
			err = r.postponeIdentity(ctx, table, sql.AlterCmd{Kind: "add identity", Name: column.Name, Constraint: &k})
		}
	}
	return err
}

func (r *Replay) runEmptied(ctx context.Context, s step, table *relation) error {
	r.later.emptied = append(r.later.emptied, table.OID)
	if _, err := r.empty(ctx, s); err != nil {
		return err
	}
	return r.run(ctx, s, silent)
}

func (r *Replay) postponeIdentity(ctx context.Context, table *relation, c sql.AlterCmd) error {
	number, err := pgclient.Value[int16](ctx, r.Conn, "SELECT attnum FROM pg_attribute WHERE attrelid = $1::oid AND attname = $2", table.OID, c.Name)
	r.later.identities = append(r.later.identities, identityChange{objectID{table.OID, number}, c})
	return err
}

// Finish completes the definitions once the rows have arrived. replaced reports whether the source has
// sent all rows of a table, which it must have if Apply could not keep the old ones.
func (r *Replay) Finish(ctx context.Context, replaced func(pgclient.Name) bool) error {
	for _, table := range r.names(r.later.emptied) {
		if !replaced(table) {
			return fmt.Errorf("the destination has rows in %s that the source's ALTER TABLE cannot convert: correct or delete them", table)
		}
	}
	var list []Statement
	if relaxed := r.names(r.later.relaxed); relaxed != nil {
		have, err := readParts(ctx, r.Conn)
		if err != nil {
			return err
		}
		for _, text := range reconcile(have, r.later.parts, relaxed) {
			list = append(list, Statement{Text: text})
		}
	}
	for _, change := range r.later.identities {
		if o, ok := r.after[change.column]; ok {
			list = append(list, r.later.identityStatement(pgclient.Name{Schema: o.Schema, Name: o.Name}, o.Column, change.cmd))
		}
	}
	list = append(list, r.later.domains...)
	for _, view := range r.names(r.later.views) {
		list = append(list, Statement{Text: "REFRESH MATERIALIZED VIEW " + view.String(), SearchPath: []string{"public"}})
	}
	for _, s := range list {
		if err := s.Run(ctx, r.Conn, r.Notice); err != nil {
			return err
		}
	}
	return nil
}

// identityStatement returns a postponed command under the column's final name. A new sequence gets the
// name that it has at the source, by which its positions arrive.
func (p *postponed) identityStatement(table pgclient.Name, column string, c sql.AlterCmd) Statement {
	c.Name = column
	for _, s := range p.serials {
		if s.Table == table && s.Column == column && c.Kind == "add identity" {
			k := *c.Constraint
			k.Sequence = slices.DeleteFunc(slices.Clone(k.Sequence), func(o sql.Option) bool { return o.Name == "sequence_name" })
			k.Sequence, c.Constraint = append(k.Sequence, sql.Option{Name: "sequence_name", List: []string{s.Sequence.Schema, s.Sequence.Name}}), &k
		}
	}
	return step{}.altering(table, c).Statement
}

// names returns the final names of the relations that remain.
func (r *Replay) names(oids []int64) (list []pgclient.Name) {
	for _, oid := range oids {
		if name, ok := r.after.table(oid); ok {
			list = append(list, name)
		}
	}
	return list
}

package applier

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/sql"
)

// message applies DDL or the position of a sequence, as Helios sends them.
func (s *session) message(ctx context.Context, m *pglogrepl.LogicalDecodingMessage) error {
	switch m.Prefix {
	case history.DDLPrefix:
		var d history.Definition
		if err := json.Unmarshal(m.Content, &d); err != nil {
			return err
		}
		return s.define(ctx, d)
	case history.SequencePrefix:
		var q history.SequenceMessage
		if err := json.Unmarshal(m.Content, &q); err != nil {
			return err
		}
		return s.store.Conn.AdvanceSequence(ctx, pgclient.Name{Schema: q.Schema, Name: q.Name}, pgclient.Position{Value: q.Value, Called: q.Called})
	}
	return nil
}

// define runs a definition. A commit lists its definitions before its rows, so one that the
// existing rows violate waits for those rows, as does whatever then fails for lack of it.
func (s *session) define(ctx context.Context, d history.Definition) error {
	tree, err := sql.ParseOne(d.Statement)
	if err != nil {
		return err
	}
	if err := s.isolate(ctx); err != nil {
		return err
	}
	s.touched = true
	if err := s.flush(ctx); err != nil {
		return err
	}
	rules := &s.state.Rules
	remains := rules.Rewrite(tree, s.store.Conn.Helios)
	if err := s.store.SetRules(ctx, rules); err != nil || !remains {
		return err
	}
	stmt := schemacopy.Statement{Text: sql.Print(tree), Tree: tree, SearchPath: d.SearchPath, Optional: rules.Partial() && !shapesRows(tree)}
	for _, c := range d.Defaults {
		table := pgclient.Name{Schema: c.Schema, Name: c.Table}
		if column := rules.Column(table, c.Column); column != "" {
			stmt.Text += fmt.Sprintf("; UPDATE %s SET %s = %s", table, sql.QuoteIdent(column), c.Value)
		}
	}
	if _, readsRows := tree.(*sql.Refresh); !readsRows {
		err := stmt.Run(ctx, s.store.Conn, s.Notice)
		if !pgclient.HasCode(err, "22", "23") && (s.deferred == nil || !pgclient.HasCode(err, "42")) {
			return err
		}
	}
	s.deferred = append(s.deferred, stmt)
	return nil
}

// shapesRows reports whether a statement decides which columns a table's rows have.
func shapesRows(stmt sql.Statement) bool {
	switch s := stmt.(type) {
	case *sql.CreateTable:
		return !s.Materialized
	case *sql.AlterTable:
		return slices.ContainsFunc(s.Cmds, func(c sql.AlterCmd) bool { return c.Kind == "add column" || c.Kind == "alter type" })
	}
	return false
}

// runDeferred tries the waiting definitions again: after a truncation those that the following
// rows may need, and at the end of the source transaction all.
func (s *session) runDeferred(ctx context.Context, end bool) error {
	if s.deferred == nil {
		return nil
	}
	if err := s.flush(ctx); err != nil {
		return err
	}
	var waiting []schemacopy.Statement
	for _, stmt := range s.deferred {
		if end || shapesRows(stmt.Tree) {
			err := stmt.Run(ctx, s.store.Conn, s.Notice)
			if err == nil {
				continue
			} else if end || pgclient.Transient(err) {
				return err
			}
		}
		waiting = append(waiting, stmt)
	}
	s.deferred = waiting
	return nil
}

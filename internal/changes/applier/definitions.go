package applier

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
)

// schemaChange is the definitions of one source transaction, which precede its rows.
type schemaChange struct {
	schemacopy.Replay
	summary   history.SchemaMessage
	applied   bool
	truncated []pgclient.Name
}

// message takes DDL or the position of a sequence, as Helios sends them.
func (s *session) message(ctx context.Context, m *pglogrepl.LogicalDecodingMessage) error {
	switch m.Prefix {
	case history.SchemaPrefix:
		if err := s.beginChange(ctx); err != nil {
			return err
		}
		return s.change.summarize(m.Content)
	case history.DDLPrefix:
		var d history.Definition
		if err := json.Unmarshal(m.Content, &d); err != nil {
			return err
		}
		if err := s.beginChange(ctx); err != nil {
			return err
		}
		return s.change.Add(d)
	case history.SequencePrefix:
		var q history.SequenceMessage
		if err := json.Unmarshal(m.Content, &q); err != nil {
			return err
		}
		name, at := pgclient.Name{Schema: q.Schema, Name: q.Name}, pgclient.Position{Value: q.Value, Called: q.Called}
		if s.change != nil { // which may create or restart it
			s.marks[name] = at
			return nil
		}
		return s.store.Conn.AdvanceSequence(ctx, name, at)
	}
	return nil
}

func (s *session) beginChange(ctx context.Context) error {
	if s.change != nil {
		return nil
	}
	if err := s.isolate(ctx); err != nil {
		return err
	}
	if err := s.awaitSchema(ctx); err != nil {
		return err
	}
	trust, err := schemacopy.ReadTrust(ctx, s.Source, s.TrustRoles)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	replay := schemacopy.Replay{Conn: s.store.Conn, Rules: &s.state.Rules, Notice: s.notify, Trust: trust}
	s.change, s.touched = &schemaChange{Replay: replay}, true
	return s.flush(ctx)
}

// summarize reads what the transaction drops, before its definitions change the rules.
func (c *schemaChange) summarize(content []byte) error {
	if err := json.Unmarshal(content, &c.summary); err != nil {
		return err
	}
	dropped := map[history.Object]bool{}
	for _, o := range c.summary.Dropped {
		table := pgclient.Name{Schema: o.Schema, Name: o.Name}
		if o.Column != "" {
			if o.Column = c.Rules.Column(table, o.Column); o.Column == "" {
				continue
			}
		}
		dropped[o] = o.View || c.Rules.Includes(table)
	}
	c.MayDrop = func(o history.Object) bool { return dropped[o] }
	return nil
}

// errJoining makes the applier take a snapshot of the source, and apply the transaction again.
var errJoining = errors.New("a table has joined the stream")

// applyChange runs the transaction's definitions, once all have arrived.
func (s *session) applyChange(ctx context.Context) error {
	c := s.change
	if c == nil || c.applied {
		return nil
	}
	c.applied, c.Incomplete = true, len(s.joined)+len(c.summary.Joined) > 0
	for _, o := range c.summary.Unlogged {
		if err := c.Add(history.Definition{Statement: fmt.Sprintf("DROP TABLE IF EXISTS %s CASCADE", pgclient.Name{Schema: o.Schema, Name: o.Name})}); err != nil {
			return err
		}
	}
	if err := c.Apply(ctx); err != nil {
		return err
	}
	for _, t := range c.summary.Joined {
		if !c.Created(pgclient.Name{Schema: t.Schema, Name: t.Name}) {
			s.joined = append(s.joined, t.OID)
		}
	}
	if s.joined != nil && s.joinAt == nil {
		return errJoining
	}
	return s.store.SetRules(ctx, c.Rules)
}

// endChange completes the definitions after the transaction's rows.
func (s *session) endChange(ctx context.Context) error {
	c := s.change
	if c == nil {
		return nil
	}
	if err := s.applyChange(ctx); err != nil {
		return err
	}
	if err := s.flush(ctx); err != nil {
		return err
	}
	s.change = nil
	err := c.Finish(ctx, func(table pgclient.Name) bool { return slices.Contains(c.truncated, table) })
	for name, at := range s.marks {
		if err == nil {
			err = s.store.Conn.AdvanceSequence(ctx, name, at)
		}
	}
	clear(s.marks)
	return err
}

// copyJoined creates and copies the tables that have joined the stream with rows or without a
// definition. The destination is at the position of the snapshot.
func (s *session) copyJoined(ctx context.Context) error {
	from, err := s.Source.ConnectAt(ctx, s.joinAt.Name)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	defer from.Close()
	load := Load{From: from, To: s.store.Conn, Rules: &s.state.Rules, Overwrite: s.Overwrite, TrustRoles: s.TrustRoles, Notice: s.notify}
	load.Tables, err = pgclient.Rows[pgclient.Name](ctx, from,
		"SELECT nspname::text, relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid::int8 = ANY ($1::int8[]) ORDER BY 1, 2", s.joined)
	if err == nil {
		err = load.ReadSchema(ctx, s.Source, s.joinAt.Name)
	}
	if err == nil {
		err = s.flush(ctx)
	}
	if err != nil {
		return err
	}
	_, rows, err := load.Run(ctx)
	if s.joined = nil; err != nil {
		return err
	}
	s.notify(fmt.Sprintf("copied %d rows of the tables that have joined: %v", rows, load.Tables))
	return s.store.SetRules(ctx, load.Rules)
}

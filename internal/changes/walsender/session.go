// Package walsender offers the change stream as PostgreSQL's logical replication: the replication
// protocol, slots, their SQL functions, and the output plugins pgoutput and test_decoding.
//
// A slot is a range pin. Positions are derived from commit timestamps (feed.CommitLSN), so any
// router serves any slot.
package walsender

import (
	"cmp"
	"context"
	"hash/fnv"
	"strconv"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Server is a process's logical replication. It is safe for concurrent use.
type Server struct {
	pins    *feed.Pins
	cluster string
}

// New returns a Server. The cluster's name determines the system identifier.
func New(pins *feed.Pins, cluster string) *Server {
	return &Server{pins, cluster}
}

// mayReplicate refuses a role that is neither a superuser nor has REPLICATION.
func (s *Server) mayReplicate(user, what string) error {
	if role, ok := s.pins.Catalog().Role(user); ok && (role.Superuser || role.Replication) {
		return nil
	}
	return types.Errorf("42501", "must be superuser or replication role to %s", what)
}

// Wrap makes a new session one that also takes replication commands. It closes the session if it fails.
func (s *Server) Wrap(ctx context.Context, inner *session.Session) (pgwire.Session, error) {
	now, err := s.pins.Source().Now(ctx)
	if err == nil {
		_, err = s.pins.Source().CatalogAt(ctx, now) // a router thereby learns of publications that another has created
	}
	if err = cmp.Or(s.mayReplicate(inner.Info().Login, "start walsender"), err); err != nil {
		inner.Close()
		return nil, err
	}
	return &replicationSession{Session: inner, server: s}, nil
}

// replicationSession is a session with replication=database.
type replicationSession struct {
	*session.Session
	server   *Server
	exported func() // releases the snapshot that the last command exported; nil for none
}

// SimpleQuery runs a replication command, or SQL.
func (s *replicationSession) SimpleQuery(ctx context.Context, text string, w pgwire.ResultWriter) error {
	if s.exported != nil {
		s.exported()
		s.exported = nil
	}
	name, c, err := parseCommand(text)
	if name == "" {
		return s.Session.SimpleQuery(ctx, text, w)
	}
	if err == nil {
		err = session.RunCommand(ctx, s.Session, text, func(ctx context.Context) error { return s.run(ctx, name, c, w) })
	}
	if err != nil {
		return err
	}
	return w.CommandComplete(name)
}

func (s *replicationSession) run(ctx context.Context, name string, c *command, w pgwire.ResultWriter) error {
	switch name {
	case "IDENTIFY_SYSTEM":
		return s.identify(ctx, w)
	case "CREATE_REPLICATION_SLOT":
		return s.createSlot(ctx, c, w)
	case "DROP_REPLICATION_SLOT":
		return s.dropSlot(ctx, c)
	case "START_REPLICATION":
		return s.start(ctx, c, w)
	}
	return errPhysical()
}

func errPhysical() error {
	return types.Errorf("0A000", "physical replication is not supported").WithHint("Use a logical slot, or helios backup.")
}

// sendRow sends a result of one row. Its columns are text, except for timeline.
func sendRow(w pgwire.ResultWriter, names []string, row ...types.Value) error {
	columns := make([]pgwire.Column, len(names))
	for i, name := range names {
		if columns[i] = (pgwire.Column{Name: name, Type: types.T(types.TextOID)}); name == "timeline" {
			columns[i].Type = types.T(types.Int4OID)
		}
	}
	if err := w.RowDescription(columns); err != nil {
		return err
	}
	return w.DataRow(row)
}

func (s *replicationSession) identify(ctx context.Context, w pgwire.ResultWriter) error {
	now, err := s.server.pins.Source().Now(ctx)
	if err != nil {
		return err
	}
	id := fnv.New64a()
	id.Write([]byte(s.server.cluster))
	return sendRow(w, []string{"systemid", "timeline", "xlogpos", "dbname"},
		types.Text(strconv.FormatUint(id.Sum64()>>1, 10)), types.Int(1), types.Text(formatLSN(feed.EndLSN(now))), types.Text(s.Info().Database))
}

// slotOptions takes the options of CREATE_REPLICATION_SLOT, in either syntax.
func slotOptions(c *command) (snapshot string, twoPhase bool, err error) {
	snapshot = "export"
	for found := true; found; {
		found = false
		for keyword, value := range map[string]string{"export_snapshot": "export", "noexport_snapshot": "nothing", "use_snapshot": "use"} {
			if c.accept(keyword) {
				snapshot, found = value, true
			}
		}
		if c.accept("two_phase") {
			twoPhase, found = true, true
		}
	}
	options, err := c.options()
	for _, o := range options {
		switch {
		case err != nil:
		case o.name == "two_phase":
			twoPhase, err = o.boolean()
		case o.name == "snapshot" && (o.value == "export" || o.value == "use" || o.value == "nothing"):
			snapshot = o.value
		default:
			err = types.Errorf("42601", "unrecognized CREATE_REPLICATION_SLOT option %s %q", o.name, o.value)
		}
	}
	return snapshot, twoPhase, err
}

func (s *replicationSession) createSlot(ctx context.Context, c *command, w pgwire.ResultWriter) error {
	name, named := c.word()
	temporary := c.accept("temporary")
	if c.accept("physical") {
		return errPhysical()
	}
	logical := c.accept("logical")
	plugin, ok := c.word()
	if !named || !logical || !ok {
		return errSyntax()
	}
	snapshot, twoPhase, err := slotOptions(c)
	if err != nil {
		return err
	}
	if snapshot == "export" && s.TxStatus() != 'I' {
		return types.Errorf("25001", "CREATE_REPLICATION_SLOT ... (SNAPSHOT 'export') must not be called inside a transaction")
	}
	if snapshot == "use" {
		if err := session.MayImportSnapshot(s.Session); err != nil {
			return types.Errorf("25001", "CREATE_REPLICATION_SLOT ... (SNAPSHOT 'use') must be called first in a REPEATABLE READ transaction")
		}
	}
	slot, err := s.server.createSlot(ctx, session.CallerFor(s.Session), name, plugin, temporary, twoPhase)
	if err != nil {
		return err
	}
	exported := types.Null
	switch snapshot {
	case "use":
		err = session.UseSnapshot(ctx, s.Session, uint64(slot.At))
	case "export":
		name, s.exported, err = s.server.pins.Export(ctx, s.Info(), uint64(slot.At))
		exported = types.Text(name)
	}
	if err != nil {
		return err
	}
	return sendRow(w, []string{"slot_name", "consistent_point", "snapshot_name", "output_plugin"},
		types.Text(slot.Name), types.Text(formatLSN(feed.EndLSN(slot.At))), exported, types.Text(plugin))
}

func (s *Server) createSlot(ctx context.Context, c session.Caller, name, plugin string, temporary, twoPhase bool) (history.Pin, error) {
	err := cmp.Or(feed.CheckName(name), feed.CheckCaller(c))
	switch {
	case err != nil:
		return history.Pin{}, err
	case plugins[plugin] == nil:
		return history.Pin{}, types.Errorf("58P01", "output plugin %s does not exist", sql.QuoteIdent(plugin)).WithHint("Use pgoutput or test_decoding.")
	case twoPhase:
		return history.Pin{}, errTwoPhase()
	}
	return s.pins.Create(ctx, c.Info, history.Pin{Name: name, Kind: history.Range, Plugin: plugin, Temporary: temporary})
}

func errTwoPhase() error {
	return types.Errorf("0A000", "decoding prepared transactions is not supported").WithHint("Turn two_phase off: they are then sent when they commit.")
}

func (s *replicationSession) dropSlot(ctx context.Context, c *command) error {
	name, ok := c.word()
	wait := c.accept("wait")
	if !ok || len(c.tokens) > 0 {
		return errSyntax()
	}
	for {
		err := s.server.dropSlot(ctx, session.CallerFor(s.Session), name)
		if !wait || types.CodeOf(err) != "55006" {
			return err
		}
		if err := retry.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// dropSlot drops a slot, also a lost one, but no other kind of pin.
func (s *Server) dropSlot(ctx context.Context, c session.Caller, name string) error {
	state, err := s.pins.Source().Pins(ctx)
	if err = cmp.Or(err, feed.CheckCaller(c)); err != nil {
		return err
	}
	if pin := state.Find(name); pin == nil || pin.Plugin == "" {
		return types.Errorf("42704", "replication slot %q does not exist", name)
	}
	return s.pins.Drop(ctx, c.Info, name)
}

// acquire makes a session the reader of a slot of its database. It must call release.
func (s *Server) acquire(ctx context.Context, info *session.Info, name string) (slot history.Pin, release func(), err error) {
	switch slot, err = s.pins.Get(ctx, name); {
	case err != nil:
		return slot, nil, err
	case slot.Plugin == "":
		return slot, nil, types.Errorf("42704", "replication slot %q does not exist", name)
	case slot.Database != info.DatabaseOID:
		return slot, nil, types.Errorf("55000", "replication slot %q was not created in this database", name)
	}
	slot, err = s.pins.Acquire(ctx, info, name)
	return slot, func() {
		if !slot.Temporary { // which the session holds for its whole life
			s.pins.Release(info, name)
		}
	}, err
}

package applier

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

const (
	batchBytes  = 4 << 20                // of messages, held in memory before they are written
	commitDelay = 20 * time.Millisecond  // that a source transaction waits for others to join it
	idleDelay   = 500 * time.Millisecond // before a position without changes is stored
)

// session applies the messages of one START_REPLICATION. It commits only between source transactions.
type session struct {
	*Applier
	store     Store
	state     *State // LSN is the stored position
	in        *receiver
	until     pgclient.LSN
	relations map[uint32]*relation
	generated bool // the source may send generated columns

	current  pgclient.LSN                        // of the source transaction in progress; 0 between two
	touched  bool                                // it has changed something
	isolated bool                                // it commits by itself
	change   *schemaChange                       // its definitions, or nil
	marks    map[pgclient.Name]pgclient.Position // of sequences, which wait for those

	// joined are the source's OIDs of tables that are copied from joinAt. Until then their changes are
	// skipped and nothing commits, so the destination never shows them missing.
	joined []uint32
	joinAt *pgclient.Snapshot

	reached    pgclient.LSN // behind the last complete source transaction
	sourceTime time.Time
	commits    int       // source transactions since the last commit
	due        time.Time // of the next commit; zero if there is nothing to store
	open       bool      // the destination's transaction has begun
	batch      batch
}

// stream applies the commits before until.
func (a *Applier) stream(ctx context.Context, store Store, state *State, until pgclient.LSN) error {
	a.releaseSnapshot()
	helios, err := a.checkSlot(ctx, store, state)
	if err != nil {
		return err
	}
	in, err := a.receive(ctx, state, a.FollowSchema && helios)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	defer in.close()
	s := &session{Applier: a, store: store, state: state, in: in, until: until, reached: state.LSN, relations: map[uint32]*relation{}}
	s.generated = pgclient.SendsGenerated(pgclient.Major(in.conn))
	s.marks = map[pgclient.Name]pgclient.Position{}
	if a.joining {
		if s.joinAt, err = a.Source.Snapshot(ctx); err != nil {
			return fmt.Errorf("source: %w", err)
		}
		defer s.joinAt.Close()
		s.until = s.joinAt.LSN
	}
	for s.reached < s.until {
		chunk, err := s.next(ctx)
		for i := 0; i < len(chunk) && err == nil && s.reached < s.until; i++ {
			err = s.handle(ctx, chunk[i])
		}
		if err != nil {
			return err
		}
	}
	if s.joined != nil {
		if err := s.copyJoined(ctx); err != nil {
			return err
		}
	}
	a.joining = false
	return s.commit(ctx)
}

// next waits for messages, or commits if that is due and none has arrived.
func (s *session) next(ctx context.Context) ([]event, error) {
	var due <-chan time.Time
	if s.current == 0 && !s.due.IsZero() && len(s.in.chunks) == 0 {
		due = time.After(time.Until(s.due))
	}
	select {
	case chunk, ok := <-s.in.chunks:
		if !ok {
			return nil, fmt.Errorf("source: %w", s.in.err)
		}
		s.in.room.Release(weight(chunk))
		return chunk, nil
	case <-due:
		return nil, s.commit(ctx)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (s *session) handle(ctx context.Context, e event) error {
	switch m := e.message.(type) {
	case *keepalive:
		if s.current == 0 && m.ServerWALEnd >= s.reached {
			s.reach(m.ServerWALEnd, m.ServerTime, idleDelay)
		}
	case *pglogrepl.BeginMessage:
		if m.FinalLSN >= s.until {
			s.reach(s.until, m.CommitTime, 0)
			return nil
		}
		s.current, s.touched, s.isolated = m.FinalLSN, false, false
		if s.current == s.failed || s.current == s.Skip {
			return s.isolate(ctx)
		}
	case *pglogrepl.CommitMessage:
		return s.end(ctx, m)
	case *pglogrepl.RelationMessage:
		s.relations[m.RelationID] = s.newRelation(m)
		if s.batch.has(s.relations[m.RelationID].name) {
			return s.flush(ctx)
		}
	default:
		if s.current != s.Skip {
			return s.blame(s.apply(ctx, e))
		}
	}
	return nil
}

// blame attributes an error to the current source transaction, unless it names another.
func (s *session) blame(err error) error {
	if _, named := errors.AsType[*Error](err); err == nil || named || pgclient.Transient(err) {
		return err
	}
	return &Error{s.current, err}
}

func (s *session) reach(lsn pgclient.LSN, sourceTime time.Time, delay time.Duration) {
	s.reached, s.sourceTime = min(lsn, s.until), sourceTime
	if due := time.Now().Add(delay); s.due.IsZero() || due.Before(s.due) {
		s.due = due
	}
}

// isolate gives the current source transaction a transaction of its own.
func (s *session) isolate(ctx context.Context) error {
	if s.isolated = true; s.touched || s.commits == 0 {
		return nil
	}
	return s.commit(ctx)
}

func (s *session) end(ctx context.Context, m *pglogrepl.CommitMessage) error {
	if err := s.blame(s.endChange(ctx)); err != nil {
		return err
	}
	if s.current == s.Skip {
		s.notify(fmt.Sprint("skipped the transaction at LSN ", s.current))
	}
	if s.current = 0; s.touched {
		s.commits++
	}
	s.reach(m.TransactionEndLSN, m.CommitTime, commitDelay)
	if s.isolated || s.batch.bytes >= batchBytes/2 || time.Since(s.due) > 10*commitDelay {
		return s.commit(ctx)
	}
	return nil
}

func (s *session) apply(ctx context.Context, e event) error {
	if m, ok := e.message.(*pglogrepl.LogicalDecodingMessage); ok {
		return s.message(ctx, m)
	}
	if err := s.applyChange(ctx); err != nil {
		return err
	}
	switch m := e.message.(type) {
	case *rowMessage:
		return s.add(ctx, m, e.bytes)
	case *pglogrepl.TruncateMessage:
		return s.truncate(ctx, m)
	}
	return nil
}

func (s *session) add(ctx context.Context, m *rowMessage, bytes int) error {
	t, err := s.target(ctx, m.relation)
	if t == nil {
		return err
	}
	c, err := t.change(s.current, m.before, m.after)
	if err != nil {
		return err
	}
	s.touched = true
	if s.batch.add(t, c, bytes); s.batch.bytes >= batchBytes {
		s.isolated = true
		return s.flush(ctx)
	}
	return nil
}

func (s *session) truncate(ctx context.Context, m *pglogrepl.TruncateMessage) error {
	var tables []string
	for _, id := range m.RelationIDs {
		if r := s.relations[id]; r != nil && s.applies(r) {
			if err := checkReplaced(ctx, s, r); err != nil {
				return err
			}
			t, err := describeTarget(ctx, s.store.Conn, r.name)
			if err != nil {
				return err
			}
			if tables = append(tables, t.Only()); s.change != nil {
				s.change.truncated = append(s.change.truncated, r.name)
			}
		}
	}
	if tables == nil {
		return nil
	}
	s.touched = true
	if err := s.flush(ctx); err != nil {
		return err
	}
	conn, text := s.store.Conn, "TRUNCATE "+strings.Join(tables, ", ")
	if m.Option&pglogrepl.TruncateOptionRestartIdentity != 0 {
		text += " RESTART IDENTITY"
	}
	err := conn.Attempt(ctx, func() error { return conn.Run(ctx, text) })
	if pgclient.Code(err) == "0A000" { // a foreign key refers to a table that the source has rewritten
		err = conn.Run(ctx, "DELETE FROM "+strings.Join(tables, "; DELETE FROM "))
	}
	return err
}

// flush begins the destination's transaction if need be, and writes the batch.
func (s *session) flush(ctx context.Context) error {
	if !s.open {
		begin := "BEGIN"
		if s.store.Conn.Helios {
			// A batch looks its rows up by key, whatever the statistics say. A deferrable key holds
			// only after the source's whole statement; PostgreSQL does not check it for a replica.
			begin += "; SET LOCAL enable_hashjoin = off; SET CONSTRAINTS ALL DEFERRED"
		}
		if err := s.store.Conn.Run(ctx, begin); err != nil {
			return err
		}
		s.open = true
	}
	missed, err := s.batch.write(ctx, s.store.Conn)
	if len(missed) > 0 {
		s.notify(fmt.Sprintf("skipped %d updates or deletes of rows that the destination lacks, first in %s", len(missed), missed[0]))
	}
	return err
}

func (s *session) commit(ctx context.Context) error {
	if err := s.flush(ctx); err != nil {
		return err
	}
	if s.joined != nil {
		s.due = time.Time{}
		return nil
	}
	if err := s.store.advance(ctx, s.state.LSN, s.reached, s.commits, s.sourceTime); err != nil {
		return err
	}
	if s.Superseded != nil && s.Superseded() {
		return errSuperseded
	}
	if err := s.store.Conn.Run(ctx, "COMMIT"); err != nil {
		return err
	}
	s.state.LSN, s.commits, s.due, s.open, s.reported = s.reached, 0, time.Time{}, false, ""
	s.report(nil)
	s.in.stored.Store(uint64(s.reached))
	return nil
}

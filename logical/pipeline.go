// Package logical replicates selected tables and columns from one database to another. Each of the
// two is PostgreSQL or Helios.
package logical

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"regexp"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// Pipeline copies tables and then applies their changes, each exactly once. From Helios it also
// applies DDL and the positions of sequences.
//
// Its state is stored at the destination, so a pipeline of the same name resumes on any machine.
// Creating tables that the destination lacks needs pg_dump on the PATH.
type Pipeline struct {
	// Source and Destination are superusers' URLs or key=value connection strings.
	Source, Destination string
	// Name tells apart the pipelines into one database: up to 40 of a-z, 0-9 and _. "" is "default".
	Name string
	// Tables and Columns are fixed at the first start.
	Tables  TableFilter
	Columns ColumnMapping
	// Overwrite allows destination tables that have rows. The first copy makes them equal to the
	// source's, and sends only the rows that differ.
	Overwrite bool
	// TrustSourceRoles permits definitions through which code of the source's ordinary roles runs as the
	// destination's superuser, such as a check that calls their function. Otherwise those stop the pipeline.
	TrustSourceRoles bool
	// Skip is the LSN of a source transaction to leave out, as an error has named it.
	Skip string
	// Notice, if set, is told of progress and of errors that are retried. Calls do not overlap.
	Notice func(string)
	// Health, if set, is told of each error, and of nil whenever the pipeline has advanced.
	Health func(error)
}

// ErrNotEmpty refuses a destination table that has rows, unless Overwrite is set.
var ErrNotEmpty = applier.ErrNotEmpty

// link is a pipeline's sessions on both sides.
type link struct {
	Pipeline
	source, destination pgclient.Server
	from, to            *pgclient.Conn
	store               applier.Store
}

var validName = regexp.MustCompile(`^[a-z0-9_]{1,40}$`)

func (p Pipeline) connect(ctx context.Context) (l *link, err error) {
	if p.Name = cmp.Or(p.Name, "default"); !validName.MatchString(p.Name) {
		return nil, fmt.Errorf("invalid pipeline name %q: use up to 40 lowercase letters, digits and underscores", p.Name)
	}
	if p.Notice == nil {
		p.Notice = func(string) {}
	}
	l = &link{Pipeline: p}
	if l.source, err = pgclient.Parse(p.Source, "helios pipeline"); err == nil {
		l.from, err = l.source.Connect(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	if l.destination, err = pgclient.Parse(p.Destination, "helios pipeline"); err == nil {
		l.to, err = l.destination.ConnectReplica(ctx)
	}
	if err != nil {
		l.from.Close()
		return nil, fmt.Errorf("destination: %w", err)
	}
	l.store = applier.Store{Conn: l.to, Name: "pipeline_" + p.Name}
	return l, nil
}

func (l *link) close() {
	l.from.Close()
	l.to.Close()
}

// Run replicates until ctx ends, and then returns nil. It outlasts lost connections and failovers.
// It fails if the destination refuses a change, and names the table, the key and the LSN.
func (p Pipeline) Run(ctx context.Context) error {
	r, err := p.Start(ctx)
	if err != nil {
		return err
	}
	<-r.done
	return r.Stop()
}

// Start is Run in the background. It returns once the source retains changes for the pipeline,
// which it then does until Drop.
func (p Pipeline) Start(ctx context.Context) (*Running, error) {
	skip, err := pglogrepl.ParseLSN(cmp.Or(p.Skip, "0/0"))
	if err != nil {
		return nil, fmt.Errorf("invalid LSN %q to skip: it looks like 16/B374D848", p.Skip)
	}
	l, err := p.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer l.close()
	slot, snapshot, err := l.prepare(ctx)
	if err != nil {
		return nil, err
	}
	a := &applier.Applier{
		Source: l.source, Destination: l.destination, Name: l.store.Name, Slot: slot, Publications: []string{slot},
		FollowSchema: true, TrustRoles: p.TrustSourceRoles, Overwrite: p.Overwrite, Skip: skip, Snapshot: snapshot, Notice: l.Notice,
		Health: p.Health, SkipAdvice: "--skip %s", RestartAdvice: restartAdvice,
	}
	ctx, cancel := context.WithCancel(ctx)
	r := &Running{pipeline: p, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		if err := a.Run(ctx); ctx.Err() == nil {
			r.err = err
		}
	}()
	return r, nil
}

// lock keeps other processes from creating or dropping the pipeline while the link is open. It also
// refuses a database as its own destination, which it recognizes by a lock that only one side gets.
func (l *link) lock(ctx context.Context) error {
	const class = 0x48454c49
	probe := rand.Int64()
	if _, err := l.from.TryLock(ctx, probe); err != nil {
		return err
	}
	if distinct, err := l.to.TryLock(ctx, probe); err != nil || !distinct {
		return cmp.Or(err, errors.New("the source and the destination are the same database"))
	}
	return l.to.Lock(ctx, class<<32|int64(crc32.ChecksumIEEE([]byte(l.Name))))
}

// prepare creates the pipeline unless it exists. The slot and the publication share one name.
func (l *link) prepare(ctx context.Context) (slot string, snapshot *pgclient.Snapshot, err error) {
	if err := l.lock(ctx); err != nil {
		return "", nil, err
	}
	config := describe(l.Tables, l.Columns)
	switch state, err := l.store.Load(ctx); {
	case errors.Is(err, applier.ErrNoStream):
	case err != nil:
		return "", nil, err
	case state.LSN == 0: // its creation was interrupted
		if err := l.drop(ctx, state.Slot); err != nil {
			return "", nil, err
		}
	case state.Config != config:
		return "", nil, fmt.Errorf("pipeline %q exists with other rules (%s): repeat them, drop it, or choose another name", l.Name, state.Config)
	default:
		l.Notice(fmt.Sprint("resuming at LSN ", state.LSN))
		return state.Slot, nil, l.upgrade(ctx, state)
	}
	p, err := l.plan(ctx)
	if err != nil {
		return "", nil, err
	}
	slot = pgclient.UniqueName("helios_" + l.Name)
	publication, err := p.publication(slot)
	if err == nil {
		err = l.store.Create(ctx, slot, config) // first, so that no crash leaves a slot that nothing names
	}
	if err != nil {
		return "", nil, err
	}
	if snapshot, err = p.create(ctx, slot, publication); err != nil {
		l.close()
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		defer cancel()
		if failed := l.Drop(cleanup); failed != nil {
			l.Notice(fmt.Sprintf("the source keeps slot %s until the pipeline is started again or dropped: %v", slot, failed))
		}
	}
	return slot, snapshot, err
}

// omitByName has a Helios source keep excluded names out of the publication, whichever table gets them.
func (l *link) omitByName(ctx context.Context, publication string) error {
	if !l.from.Helios {
		return nil
	}
	var names []string
	for _, rule := range l.Columns.general() {
		if rule.To == "" {
			names = append(names, rule.From)
		}
	}
	slices.Sort(names)
	return l.from.Transaction(ctx, func() error {
		return l.from.Run(ctx, "ALTER PUBLICATION "+sql.QuoteIdent(publication)+" SET (omit = "+sql.QuoteLiteral(pgclient.List(names))+")")
	})
}

// upgrade extends the exclusions without a table to all tables, which earlier versions did not.
func (l *link) upgrade(ctx context.Context, state *applier.State) error {
	for _, rule := range l.Columns.general() {
		if rule.To == "" && !slices.Contains(state.Rules.Columns, rule) {
			state.Rules.Columns = append(state.Rules.Columns, rule)
			if err := l.store.SetRules(ctx, &state.Rules); err != nil {
				return err
			}
		}
	}
	return l.omitByName(ctx, state.Slot)
}

func (p *plan) create(ctx context.Context, slot, publication string) (*pgclient.Snapshot, error) {
	if err := p.from.Run(ctx, publication); err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	if err := p.omitByName(ctx, slot); err != nil {
		return nil, err
	}
	snapshot, err := p.source.CreateSlot(ctx, slot)
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	schema, err := p.schema(ctx, snapshot.Name)
	if err == nil {
		err = p.to.Transaction(ctx, func() error {
			if err := p.store.Define(ctx, schema, p.Notice); err != nil {
				return fmt.Errorf("destination: %w", err)
			}
			return cmp.Or(pgclient.CopySequences(ctx, p.from, p.to),
				p.store.SetTables(ctx, p.names(), true), p.store.SetRules(ctx, &p.rules), p.store.Begin(ctx, snapshot.LSN))
		})
	}
	if err != nil {
		snapshot.Close()
		return nil, err
	}
	return snapshot, nil
}

// Drop removes a stopped pipeline's slot, publication and state. The copied tables remain.
func (p Pipeline) Drop(ctx context.Context) error {
	l, err := p.connect(ctx)
	if err != nil {
		return err
	}
	defer l.close()
	if err := l.lock(ctx); err != nil {
		return err
	}
	state, err := l.store.Load(ctx)
	if err != nil {
		return fmt.Errorf("pipeline %q: %w", l.Name, err)
	}
	return l.drop(ctx, state.Slot)
}

func (l *link) drop(ctx context.Context, slot string) error {
	err := l.from.DropSlot(ctx, slot)
	if err == nil {
		err = l.from.Run(ctx, "DROP PUBLICATION IF EXISTS "+sql.QuoteIdent(slot))
	}
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	return l.store.Drop(ctx)
}

// Running is a started Pipeline.
type Running struct {
	pipeline Pipeline
	cancel   context.CancelFunc
	done     chan struct{}
	err      error // set before done is closed
}

// CatchUp waits until the destination has everything that the source committed before the call.
func (r *Running) CatchUp(ctx context.Context) error {
	l, err := r.pipeline.connect(ctx)
	if err != nil {
		return err
	}
	defer l.close()
	mark, err := l.from.Mark(ctx)
	if err != nil {
		return err
	}
	return pgclient.Poll(ctx, func() (bool, error) {
		select {
		case <-r.done:
			return false, cmp.Or(r.err, errors.New("the pipeline has stopped"))
		default:
			state, err := l.store.Load(ctx)
			return err == nil && state.Phase() == applier.Streaming && state.LSN >= mark, err
		}
	})
}

// Stop ends the pipeline and waits for it. It returns the error that had ended it before, if any.
func (r *Running) Stop() error {
	r.cancel()
	<-r.done
	return r.err
}

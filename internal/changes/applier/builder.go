package applier

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/sql"
)

// pending is a stored statement that waits for the end of the copy.
type pending struct {
	Number   int
	Text     string
	Optional bool
}

// builder runs a stream's stored statements in their order, on a session of its own.
type builder struct {
	store  Store
	notice func(string)
}

// finishSchema runs the stored statements while it applies changes. It returns nil when it should be called again.
//
// Changes wait only for the indexes by which they find their rows, and after an error for one statement, so that
// a statement which keeps failing shows as the stream's error.
func (a *Applier) finishSchema(ctx context.Context, store Store, state *State) error {
	list, err := pgclient.Rows[pending](ctx, store.Conn,
		"SELECT number, statement, optional FROM helios_replication.statements WHERE stream = $1 ORDER BY 1", a.Name)
	if err != nil || len(list) == 0 {
		return err
	}
	identifies := func(p pending) bool { return strings.Contains(p.Text, " REPLICA IDENTITY USING INDEX ") }
	if slices.ContainsFunc(list, identifies) {
		return builder{store, a.notify}.run(ctx, list[:1])
	}
	if state.LastError != "" {
		if err := (builder{store, a.notify}).run(ctx, list[:1]); err != nil {
			return err
		}
		list = list[1:]
	}
	ctx, stop := context.WithCancelCause(ctx)
	built := make(chan struct{})
	go func() {
		defer close(built)
		if err := a.build(ctx, list); err != nil {
			stop(err)
		}
	}()
	a.built = built
	err = a.stream(ctx, store, state, endless)
	stop(err)
	<-built
	a.built = nil
	if err == nil { // a table has joined
		return errSuperseded
	}
	return context.Cause(ctx)
}

func (a *Applier) build(ctx context.Context, list []pending) error {
	conn, err := a.Destination.ConnectReplica(ctx)
	if err != nil {
		return fmt.Errorf("destination: %w", err)
	}
	defer conn.Close()
	return builder{Store{conn, a.Name}, a.notify}.run(ctx, list)
}

// awaitSchema waits for the stored statements, which a definition of the source may refer to.
func (a *Applier) awaitSchema(ctx context.Context) error {
	if a.built != nil {
		<-a.built
	}
	return context.Cause(ctx)
}

func (b builder) run(ctx context.Context, list []pending) error {
	conn := b.store.Conn
	const class = 0x48454c42
	key := class<<32 | int64(crc32.ChecksumIEEE([]byte(b.store.Name)))
	// Another applier may be building. A session that waited for the lock would hold a snapshot that the build waits for.
	if err := pgclient.Poll(ctx, func() (bool, error) { return conn.TryLock(ctx, key) }); err != nil {
		return err
	}
	for _, p := range list {
		if err := b.runOne(ctx, p); err != nil {
			return err
		}
	}
	return conn.Run(ctx, "SELECT pg_advisory_unlock($1::int8)", key)
}

// runOne runs a statement in the transaction that deletes it, unless it can be done without blocking writes.
func (b builder) runOne(ctx context.Context, p pending) error {
	conn, s := b.store.Conn, schemacopy.Statement{Text: p.Text, Optional: p.Optional}
	const row = " FROM helios_replication.statements WHERE stream = $1 AND number = $2"
	if err := b.store.change(ctx, "SELECT"+row, p.Number); err != nil {
		return err
	}
	switch err := buildConcurrently(ctx, conn, p.Text); {
	case err == nil:
		return b.store.change(ctx, "DELETE"+row, p.Number)
	case !errors.Is(err, errBlocks) && pgclient.Code(err) != "0A000":
		return fmt.Errorf("%s: %w", s.Summary(), err)
	}
	return conn.Transaction(ctx, func() error {
		if err := b.store.change(ctx, "DELETE"+row, p.Number); err != nil {
			return err
		}
		return s.Run(ctx, conn, b.notice)
	})
}

var errBlocks = errors.New("the statement has no concurrent form")

// buildConcurrently runs a CREATE INDEX beside the table's writers. It first drops what an interrupted build has left.
func buildConcurrently(ctx context.Context, conn *pgclient.Conn, text string) error {
	tree, _ := sql.ParseOne(text) // the destination reports what it cannot run
	index, ok := tree.(*sql.CreateIndex)
	if !ok {
		return errBlocks
	}
	name, _ := schemacopy.TableOf(index)
	if plain, err := pgclient.Value[bool](ctx, conn,
		"SELECT count(*) > 0 FROM pg_class WHERE oid = to_regclass($1) AND relkind = 'r'", name.String()); err != nil {
		return err
	} else if !plain {
		return errBlocks
	}
	own := pgclient.Name{Schema: name.Schema, Name: index.Name}.String()
	left, err := pgclient.Value[bool](ctx, conn,
		"SELECT count(*) > 0 FROM pg_index WHERE indexrelid = to_regclass($1) AND indrelid = to_regclass($2)", own, name.String())
	if left {
		err = conn.Run(ctx, "DROP INDEX "+own)
	}
	if err != nil {
		return err
	}
	return conn.Run(ctx, strings.Replace(text, " INDEX ", " INDEX CONCURRENTLY ", 1))
}

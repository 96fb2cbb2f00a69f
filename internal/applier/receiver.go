package applier

import (
	"context"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/heliosdb/helios/internal/pgclient"
	"github.com/heliosdb/helios/types"
)

const (
	reportEvery = 200 * time.Millisecond
	silenceMax  = 2 * time.Minute // the source answers every report, unless it is busy decoding
	chunkBytes  = 32 << 10
	chunksAhead = 64
)

// event is a message of pgoutput or, if that is nil, a keepalive.
type event struct {
	message   pglogrepl.Message
	keepalive pglogrepl.PrimaryKeepaliveMessage
	bytes     int
}

// receiver reads a slot ahead of the applier.
//
// Goroutines: read decodes messages; report confirms the stored position, which also keeps the
// connection alive while the destination is slow.
type receiver struct {
	conn    *pgconn.PgConn
	chunks  chan []event // closed after err is set
	err     error
	stored  atomic.Uint64 // LSN
	done    chan struct{}
	running sync.WaitGroup
}

func (a *Applier) receive(ctx context.Context, state *State, messages bool) (*receiver, error) {
	conn, err := a.Source.Replicate(ctx)
	if err != nil {
		return nil, err
	}
	// The replication grammar has no E'' strings.
	options := []string{"proto_version '1'", "publication_names '" + strings.ReplaceAll(pgclient.List(a.Publications), "'", "''") + "'"}
	if messages {
		options = append(options, "messages 'true'")
	}
	err = pglogrepl.StartReplication(ctx, conn, pgx.Identifier{a.Slot}.Sanitize(), state.LSN, pglogrepl.StartReplicationOptions{PluginArgs: options})
	if err != nil {
		pgclient.Disconnect(conn)
		return nil, err
	}
	r := &receiver{conn: conn, chunks: make(chan []event, chunksAhead), done: make(chan struct{})}
	r.stored.Store(uint64(state.LSN))
	r.running.Go(func() {
		r.err = types.Guarded(r.read) // the decoder panics on a truncated message
		close(r.chunks)
	})
	r.running.Go(func() { r.report(ctx) })
	return r, nil
}

func (r *receiver) close() {
	close(r.done)
	r.conn.Conn().Close() //nolint:errcheck // it only interrupts the goroutines
	r.running.Wait()
	pgclient.Disconnect(r.conn)
}

func (r *receiver) read() error {
	for {
		if err := r.conn.Conn().SetReadDeadline(time.Now().Add(silenceMax)); err != nil {
			return err
		}
		var chunk []event
		for size := 0; size == 0 || size < chunkBytes && r.conn.Frontend().ReadBufferLen() > 0; {
			e, err := r.next()
			if err != nil {
				return err
			}
			chunk, size = append(chunk, e), size+e.bytes
		}
		select {
		case r.chunks <- chunk:
		case <-r.done:
			return nil
		}
	}
}

func (r *receiver) next() (e event, err error) {
	for {
		message, err := r.conn.Frontend().Receive()
		if err != nil {
			return e, err
		}
		switch m := message.(type) {
		case *pgproto3.ErrorResponse:
			return e, pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyDone, *pgproto3.CommandComplete: // the source shuts down
			return e, io.EOF
		case *pgproto3.CopyData:
			return decode(m.Data)
		}
	}
}

// decode returns an event that does not refer to data.
func decode(data []byte) (e event, err error) {
	if e.bytes = len(data); data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
		e.keepalive, err = pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		return e, err
	}
	x, err := pglogrepl.ParseXLogData(data[1:])
	if err == nil {
		e.message, err = pglogrepl.Parse(x.WALData)
	}
	if m, ok := e.message.(*pglogrepl.LogicalDecodingMessage); ok {
		m.Content = append([]byte(nil), m.Content...)
	}
	return e, err
}

func (r *receiver) report(ctx context.Context) {
	for {
		status := pglogrepl.StandbyStatusUpdate{WALWritePosition: pgclient.LSN(r.stored.Load()), ReplyRequested: true}
		if pglogrepl.SendStandbyStatusUpdate(ctx, r.conn, status) != nil {
			return // read fails too
		}
		select {
		case <-time.After(reportEvery):
		case <-r.done:
			return
		}
	}
}

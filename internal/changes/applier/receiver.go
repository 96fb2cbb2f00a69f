package applier

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"golang.org/x/sync/semaphore"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/types"
)

const (
	reportEvery = 200 * time.Millisecond
	silenceMax  = 2 * time.Minute // the source answers every report, unless it is busy decoding
	chunkBytes  = 32 << 10
	chunksAhead = 16 << 10 // a chunk may be a single message
)

// receiver reads a slot ahead of the applier.
//
// Goroutines: read decodes messages; report confirms the stored position, which also keeps the
// connection alive while the destination is slow.
type receiver struct {
	conn    *pgconn.PgConn
	chunks  chan []event        // closed after err is set
	room    *semaphore.Weighted // bounds the bytes in chunks
	whole   reassembler         // owned by read
	err     error
	stored  atomic.Uint64 // LSN
	stop    context.CancelFunc
	running sync.WaitGroup
}

func (a *Applier) receive(ctx context.Context, state *State, definitions bool) (*receiver, error) {
	conn, err := coalescing(a.Source).Replicate(ctx)
	if err != nil {
		return nil, err
	}
	options := a.pluginOptions(conn, definitions)
	err = pglogrepl.StartReplication(ctx, conn, pgx.Identifier{a.Slot}.Sanitize(), state.LSN, pglogrepl.StartReplicationOptions{PluginArgs: options})
	if err != nil {
		pgclient.Disconnect(conn)
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	r := &receiver{conn: conn, chunks: make(chan []event, chunksAhead), room: semaphore.NewWeighted(batchBytes), stop: stop}
	r.whole = reassembler{work: a.Streaming, open: map[uint32]*streamed{}}
	r.stored.Store(uint64(state.LSN))
	r.running.Go(func() {
		r.err = types.Guarded(func() error { return r.read(ctx) }) // the decoder panics on a truncated message
		r.whole.close()
		close(r.chunks)
	})
	r.running.Go(func() { r.report(ctx) })
	return r, nil
}

// pluginOptions returns the options of pgoutput. Like PostgreSQL, it leaves out binary values and
// streaming if the source is older than version 14.
func (a *Applier) pluginOptions(conn *pgconn.PgConn, definitions bool) []string {
	major := pgclient.Major(conn)
	// The replication grammar has no E'' strings.
	options := []string{"publication_names '" + strings.ReplaceAll(pgclient.List(a.Publications), "'", "''") + "'"}
	if definitions {
		options = append(options, "helios_definitions 'true'")
	}
	if a.Binary != nil && major >= 14 {
		options = append(options, "binary 'true'")
	}
	if a.Streaming != nil && major >= 14 {
		return append(options, "proto_version '2'", "streaming 'on'")
	}
	return append(options, "proto_version '1'")
}

func (r *receiver) close() {
	r.stop()
	r.conn.Conn().Close() //nolint:errcheck // it only interrupts the goroutines
	r.running.Wait()
	pgclient.Disconnect(r.conn)
}

func (r *receiver) read(ctx context.Context) error {
	for {
		if err := r.conn.Conn().SetReadDeadline(time.Now().Add(silenceMax)); err != nil {
			return err
		}
		var chunk []event
		for size := 0; size == 0 || size < chunkBytes && (r.whole.committed != nil || r.conn.Frontend().ReadBufferLen() > 0); {
			e, err := r.next()
			if err != nil {
				return err
			}
			if size += e.bytes; e.message != nil {
				chunk = append(chunk, e)
			}
		}
		if chunk == nil {
			continue
		}
		if err := r.room.Acquire(ctx, weight(chunk)); err != nil {
			return err
		}
		select {
		case r.chunks <- chunk:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// weight returns the room that a chunk takes. The largest take all of it.
func weight(chunk []event) (bytes int64) {
	for _, e := range chunk {
		bytes += int64(e.bytes)
	}
	return min(bytes, batchBytes)
}

func (r *receiver) next() (e event, err error) {
	if held, err := r.whole.replay(); err != nil {
		return e, err
	} else if held != nil {
		decoded, err := decode(held)
		return event{decoded, len(held)}, err
	}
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
			decoded, err := r.unwrap(m.Data)
			return event{decoded, len(m.Data)}, err
		}
	}
}

// unwrap decodes a message of the replication protocol. It returns nil if there is nothing to apply yet.
func (r *receiver) unwrap(data []byte) (_ pglogrepl.Message, err error) {
	defer func() {
		if cause := recover(); cause != nil { // the decoders index a truncated message out of range
			err = fmt.Errorf("%w: %v", errMalformed, cause)
		}
	}()
	if data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
		k, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		return (*keepalive)(&k), err
	}
	x, err := pglogrepl.ParseXLogData(data[1:])
	if err != nil {
		return nil, err
	}
	if data, err = r.whole.take(x.WALData); data == nil {
		return nil, err
	}
	return decode(data)
}

func (r *receiver) report(ctx context.Context) {
	for {
		status := pglogrepl.StandbyStatusUpdate{WALWritePosition: pgclient.LSN(r.stored.Load()), ReplyRequested: true}
		if pglogrepl.SendStandbyStatusUpdate(ctx, r.conn, status) != nil {
			return // read fails too
		}
		select {
		case <-time.After(reportEvery):
		case <-ctx.Done():
			return
		}
	}
}

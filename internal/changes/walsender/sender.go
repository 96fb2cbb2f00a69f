package walsender

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

const (
	pollEvery      = 50 * time.Millisecond // between two windows; it bounds the usual lag
	superviseEvery = 100 * time.Millisecond
	advanceEvery   = time.Second // each advance of a slot is a write on all shards
	keepaliveEvery = 10 * time.Second
	lastAdvanceMax = 5 * time.Second
)

// sender is one START_REPLICATION.
//
// Goroutines: stream reads and sends changes; supervise sends keepalives, also while stream waits
// for a failover; confirm advances the slot; watch notices that the client is gone. The connection's
// own goroutine receives the client's reports.
type sender struct {
	*Server
	decoder *decoder
	info    *session.Info
	slot    history.Pin

	sent      atomic.Uint64 // LSN: every commit before it has been sent
	flushed   atomic.Uint64 // LSN that the client has confirmed
	heard     atomic.Int64  // when the client last reported, in Unix nanoseconds
	wantsPing atomic.Bool

	mu struct {
		sync.Mutex
		wire *pgwire.Duplex
		head []byte
	}
}

var errClientDone = errors.New("the client has ended the stream")

// start is START_REPLICATION.
func (s *replicationSession) start(ctx context.Context, c *command, w pgwire.ResultWriter) error {
	if !c.accept("slot") {
		return errPhysical()
	}
	name, _ := c.word()
	if !c.accept("logical") {
		return errPhysical()
	}
	position, _ := c.word()
	from, err := types.ParseText(types.T(types.PGLSNOID), position, nil)
	options, optionsErr := c.options()
	if err != nil || optionsErr != nil {
		return errSyntax()
	}
	duplexer, ok := w.(pgwire.Duplexer)
	if !ok || s.TxStatus() != 'I' || s.Settings().Encoding != "" {
		return types.Errorf("0A000", "replication needs client_encoding UTF8, and cannot start inside a transaction")
	}
	slot, release, err := s.server.acquire(ctx, s.Info(), name)
	if err != nil {
		return err
	}
	defer release()
	x := &sender{Server: s.server, info: s.Info(), slot: slot}
	x.decoder, err = s.server.newDecoder(session.CallerFor(s.Session), slot, max(slot.At, feed.Before(uint64(from.AsInt()))), options, x.send)
	if err != nil {
		return err
	}
	x.heard.Store(time.Now().UnixNano())
	if x.mu.wire, err = duplexer.CopyBoth(x.receive); err != nil {
		return err
	}
	err = x.run(ctx, w)
	if closed := x.mu.wire.Close(); closed != nil || !errors.Is(err, errClientDone) {
		return cmp.Or(closed, err)
	}
	return w.CommandComplete("COPY 0")
}

func (x *sender) run(ctx context.Context, client pgwire.Client) error {
	g, running := errgroup.WithContext(ctx)
	for _, part := range []func() error{
		func() error { return x.stream(running) },
		func() error { return x.supervise(running) },
		func() error { return x.confirm(running) },
		func() error { return x.watch(running, client) },
	} {
		g.Go(func() error { return types.Guarded(part) })
	}
	err := g.Wait()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastAdvanceMax)
	defer cancel()
	_ = x.advance(last) // otherwise the client gets some commits again, as after a crash
	return err
}

func (x *sender) stream(ctx context.Context) error {
	for told := hlc.Timestamp(0); ; {
		began := time.Now()
		now, err := x.pins.Source().Now(ctx)
		if err != nil {
			if err := x.pins.Source().Recover(ctx, err); err != nil {
				return err
			}
			continue
		}
		err = x.decoder.read(ctx, now, func(c *feed.Commit) error {
			x.sent.Store(feed.EndLSN(c.Time))
			return nil
		})
		if err != nil {
			return err
		}
		if x.sent.Store(feed.EndLSN(now)); now != told {
			told = now
			x.mu.Lock()
			err = x.keepalive(false)
			x.mu.Unlock()
		}
		if err = cmp.Or(err, retry.Sleep(ctx, pollEvery-time.Since(began))); err != nil {
			return err
		}
	}
}

// send buffers one message of the output plugin as XLogData.
func (x *sender) send(lsn uint64, _ hlc.Timestamp, data []byte) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	h := append(x.mu.head[:0], 'w')
	h = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(h, lsn), lsn)
	x.mu.head = appendTime(h, time.Now())
	return x.mu.wire.Send(x.mu.head, data)
}

// keepalive sends the position up to which the client has everything; mu is held.
func (x *sender) keepalive(wantReply bool) error {
	h := appendTime(binary.BigEndian.AppendUint64(append(x.mu.head[:0], 'k'), x.sent.Load()), time.Now())
	if x.mu.head = append(h, 0); wantReply {
		x.mu.head[len(h)] = 1
	}
	return cmp.Or(x.mu.wire.Send(x.mu.head), x.mu.wire.Flush())
}

// appendTime appends microseconds since 2000, as PostgreSQL counts them.
func appendTime(dst []byte, t time.Time) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(types.FromTime(t).AsInt()))
}

// receive takes a message of the client.
func (x *sender) receive(data []byte) error {
	const statusBytes = 34
	x.heard.Store(time.Now().UnixNano())
	switch {
	case len(data) == statusBytes && data[0] == 'r':
		x.flushed.Store(binary.BigEndian.Uint64(data[9:]))
		if data[statusBytes-1] != 0 {
			x.wantsPing.Store(true)
		}
	case len(data) == 0 || data[0] != 'h': // hot standby feedback means nothing here
		e := types.Errorf("08P01", "invalid standby message")
		e.Severity = "FATAL"
		return e
	}
	return nil
}

func (x *sender) silence() time.Duration { return time.Since(time.Unix(0, x.heard.Load())) }

func (x *sender) timeout() time.Duration {
	text, _ := x.info.Raw("wal_sender_timeout")
	ms, _ := strconv.ParseInt(text, 10, 64) // SET has validated it
	return time.Duration(ms) * time.Millisecond
}

func (x *sender) supervise(ctx context.Context) error {
	timeout := x.timeout()
	interval := min(keepaliveEvery, cmp.Or(timeout/4, keepaliveEvery))
	for last := time.Now(); ; {
		if err := retry.Sleep(ctx, superviseEvery); err != nil {
			return err
		}
		if !x.wantsPing.Swap(false) && time.Since(last) < interval {
			continue
		}
		last = time.Now()
		x.mu.Lock()
		err := x.keepalive(x.silence() >= interval)
		x.mu.Unlock()
		if err != nil {
			return err
		}
	}
}

// watch ends the stream when the client does, or when it has been silent for wal_sender_timeout.
// It never writes, so a client that has stopped reading cannot block it.
func (x *sender) watch(ctx context.Context, client pgwire.Client) error {
	for timeout := x.timeout(); ; {
		select {
		case <-x.mu.wire.Done():
			return errClientDone
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(superviseEvery):
			if timeout > 0 && x.silence() > timeout {
				client.Terminate(types.Errorf("08006", "terminating walsender process due to replication timeout"))
			}
		}
	}
}

func (x *sender) confirm(ctx context.Context) error {
	for {
		if err := retry.Sleep(ctx, advanceEvery); err != nil {
			return err
		}
		switch err := x.advance(ctx); types.CodeOf(err) {
		case "55000", "55006", "42704": // the slot is lost, or another session has taken it
			return err
		}
	}
}

// advance moves the slot to what the client has confirmed.
func (x *sender) advance(ctx context.Context) error {
	to := feed.Before(min(x.flushed.Load(), x.sent.Load()))
	if to <= x.slot.At {
		return nil
	}
	at, err := x.Server.advance(ctx, x.info, x.slot.Name, x.decoder, to)
	if err == nil {
		x.slot.At = at
	}
	return err
}

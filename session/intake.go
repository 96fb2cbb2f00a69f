package session

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/workmem"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// intake charges a session's large messages, and the statements that they revive, to the memory of its process. It
// implements admission.Session.
type intake struct {
	session *Session
	ticket  *admission.Ticket // nil unless the client is a connection, which releases it
	claim   admission.Claim   // on the memory of running statements
}

// defaultGate is the gate of a host that has been given none. It has no files.
func defaultGate() *admission.Gate { return admission.NewGate(memlimit.Divide(1).Admission) }

// attach has the session's connection charge its messages.
func (i *intake) attach() {
	conn, ok := i.session.client.(admission.Conn)
	if !ok {
		return
	}
	i.ticket = i.Gate().NewTicket(func() {
		e := types.Errorf("53200", "terminating connection because its client is stalled, and other sessions wait for its memory").
			WithHint("Read the result of a large statement without long pauses, or raise --memory.")
		e.Severity = "FATAL"
		i.session.client.Terminate(e)
	})
	i.claim.Join(i.ticket)
	i.session.info.ticket.Store(i.ticket)
	conn.ChargeTo(i)
}

// Gate implements admission.Session.
func (i *intake) Gate() *admission.Gate { return i.session.host.options.Admission }

// Ticket implements admission.Session.
func (i *intake) Ticket() *admission.Ticket { return i.ticket }

// Admit implements admission.Session.
func (i *intake) Admit(ctx context.Context, bytes int64, text string) error {
	s := i.session
	ctx, done := s.enter(ctx, text)
	defer done()
	ctx, stop := s.statementTimer(ctx)
	defer stop()
	return s.cause(ctx, i.grow(ctx, bytes))
}

// grow waits for more memory, which the session keeps until Release.
func (i *intake) grow(ctx context.Context, bytes int64) error {
	if i.ticket == nil {
		return nil
	}
	return i.ticket.Grow(ctx, bytes, i.blocksSince())
}

// blocksSince returns since when others may be waiting for this session, or zero if none can. A router that sends a
// request holds memory of its own, and perhaps locks on other shards.
func (i *intake) blocksSince() time.Time {
	s := i.session
	switch {
	case s.tx.tx != nil:
		return s.tx.start
	case len(s.advisory.held) > 0:
		return s.info.Started
	case s.info.Login == RouterRole:
		return time.Now()
	}
	return time.Time{}
}

// running returns the session's access to the memory of running statements.
func (i *intake) running() exec.Memory {
	return exec.Memory{Work: i.session.host.options.Work, Claim: &i.claim}
}

// attachTo returns a context in which the session's statements find their memory and their turn.
func (i *intake) attachTo(ctx context.Context) context.Context {
	return workmem.NewContext(admission.NewContext(ctx, i.ticket), i.running())
}

// Release implements admission.Session.
func (i *intake) Release() {
	s := i.session
	s.statements.park()
	s.routines.park()
	s.host.catalogShare.follow(s.asked.catalog)
	if i.ticket != nil {
		i.ticket.ReleaseBut(s.portals.keptBytes())
	}
}

// waitsForLock implements admission.Claim.WaitsForLock.
func (i *intake) waitsForLock(ctx context.Context) bool {
	waits := func(l Lock) bool { return l.awaited() && l.PID == i.session.info.PID }
	return slices.ContainsFunc(i.session.host.reachableLocks(ctx), func(locks []Lock) bool { return slices.ContainsFunc(locks, waits) })
}

const (
	// copyFreeBytes is how much input a COPY reads before it is charged.
	copyFreeBytes = 128 << 10
	// copyCost is the memory of a COPY with rows of usual width: its batch, and the one that the engine is writing.
	copyCost = 3 * copyBatchBytes
	// copyPatience is how long in all a COPY waits for its client before it writes the rows that it has, and returns that memory.
	copyPatience = 250 * time.Millisecond
)

// chargedCopy is the input of COPY FROM. It charges the memory of the batches, and of a row that exceeds them, before
// they are read.
type chargedCopy struct {
	client   io.Reader
	ctx      context.Context
	intake   *intake
	progress *copyProgress
	store    func(context.Context) error // writes all complete rows so far
	failed   error                       // of store

	rows, rowStart int64 // progress.tuples and progress.bytes when the last complete row was noticed
	charged        int64

	free   int64         // progress.bytes at the last pause
	waited time.Duration // for the client, since then
}

func (c *chargedCopy) Read(b []byte) (int, error) {
	read := c.progress.bytes.Load()
	if rows := c.progress.tuples.Load(); rows != c.rows {
		c.rows, c.rowStart = rows, read
	}
	if c.failed == nil && read > c.free && c.isSlow() {
		c.failed = c.pause(read)
	}
	if c.failed != nil {
		return 0, c.failed
	}
	var need int64
	if begun := read - c.rowStart; begun > copyFreeBytes { // also across pauses
		need = admission.ByteCost * begun
	}
	if read-c.free > copyFreeBytes {
		need = max(need, copyCost)
	}
	if need > c.charged {
		if c.charged > 0 {
			need += copyBatchBytes // so that a long row asks seldom
		}
		if err := c.intake.grow(c.ctx, need-c.charged); err != nil {
			return 0, err
		}
		c.charged = need
	}
	return progressReader{c.client, c.progress}.Read(b)
}

// isSlow waits for more input, and reports whether the client is too slow for the COPY to keep its memory until a batch is full.
func (c *chargedCopy) isSlow() bool {
	began := time.Now()
	arrived := awaitInput(c.client, copyPatience-c.waited)
	c.waited += time.Since(began)
	return !arrived || c.waited >= copyPatience
}

// awaitInput is pgwire.CopyInput.Await. Another kind of reader never pauses.
func awaitInput(in io.Reader, patience time.Duration) bool {
	client, ok := in.(pgwire.CopyInput)
	return !ok || client.Await(patience)
}

// pause stores the complete rows, and returns all memory but that of a long incomplete one. It is charged again when
// more input has come.
func (c *chargedCopy) pause(read int64) error {
	if err := c.store(c.ctx); err != nil {
		return err
	}
	var kept int64
	if begun := read - c.rowStart; begun > copyFreeBytes {
		kept = min(c.charged, admission.ByteCost*begun)
	}
	if c.intake.ticket != nil {
		c.intake.ticket.Shrink(c.charged - kept)
	}
	c.charged, c.free, c.waited = kept, read, 0
	return nil
}

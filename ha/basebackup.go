package ha

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/wal"
)

// BaseCopy is the progress of a base backup to a standby, or the outcome of the last one.
type BaseCopy struct {
	Node         string
	State        string // copying, done, failed
	Total, Done  uint64 // estimated bytes on this node's disk: of the whole state, and of the part already copied
	Sent         uint64 // bytes of keys and values that the standby did not have
	Began, Ended time.Time
}

// baseBackupState is the state from which a BaseCopy is computed.
type baseBackupState struct {
	BaseCopy
	reached    []byte    // the standby is up to date below this key
	progressed time.Time // time of the last progress
}

// backupSender is the sending end of a base backup: the Taker that is passed to Export. Only the gRPC handler's
// goroutine uses it.
type backupSender struct {
	node   *Node
	to     string
	term   uint32
	wire   grpc.BidiStreamingServer[rpc.BaseCopyRequest, rpc.BaseCopyChunk]
	packed []byte
	last   []byte
	count  int

	// Of a resumable backup.
	snapshot uint64
	records  *wal.Reader        // nil: the standby takes no log
	retain   func(sent wal.LSN) // keeps the log that the standby may still need
}

// BaseCopy is the gRPC handler that sends a standby a base backup: a snapshot of the shard's state at one LSN. Only
// a primary with a valid lease, or a standby that is itself streaming, serves the request.
func (s *service) BaseCopy(wire grpc.BidiStreamingServer[rpc.BaseCopyRequest, rpc.BaseCopyChunk]) error {
	n := s.node
	first, err := wire.Recv()
	if err != nil {
		return err
	}
	if err := n.checkFence(first.GetFence()); err != nil {
		return err
	}
	if !n.LeaseValid() && !n.relays() {
		return status.Error(codes.FailedPrecondition, "not primary")
	}
	c := &backupSender{node: n, to: first.GetNode(), term: n.Term(), wire: wire}
	n.updateBackup(c.to, func(b *baseBackupState) {
		*b = baseBackupState{BaseCopy: BaseCopy{Node: c.to, State: "copying", Began: time.Now()}}
	})
	err = c.send(first)
	n.updateBackup(c.to, func(b *baseBackupState) {
		b.Ended, b.State = time.Now(), "done"
		if err != nil {
			b.State = "failed"
		}
	})
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	return nil
}

func (c *backupSender) send(req *rpc.BaseCopyRequest) (err error) {
	r := c.node.resumer
	if r == nil {
		err = c.node.opts.Applier.Export(c.wire.Context(), c.begin, c.nextStandbyPart, c)
	} else {
		err = c.sendResumable(r, req)
	}
	if c.records != nil {
		defer c.records.Close()
	}
	if err == nil {
		err = c.flush(true)
	}
	if err == nil && r != nil {
		r.Sent(c.to)
	}
	return err
}

func (c *backupSender) begin(at wal.LSN) error {
	base, err := c.node.opts.Log.BaseAt(at)
	if err != nil {
		return err
	}
	return c.wire.Send(&rpc.BaseCopyChunk{
		Fence: c.node.fence(c.term), Lsn: uint64(base.LSN), History: wireTerms(base.Terms), Chain: base.Chain, Prev: base.Prev,
		Snapshot: c.snapshot,
	})
}

// nextStandbyPart receives the end, size and checksum of the next key range of the standby's current state.
func (c *backupSender) nextStandbyPart() (Part, error) {
	m, err := c.wire.Recv()
	if err != nil {
		return Part{}, fmt.Errorf("ha: what %s has: %w", c.to, err)
	}
	p := Part{End: m.GetPart().GetEnd(), Bytes: m.GetPart().GetBytes()}
	if copy(p.Sum[:], m.GetPart().GetSum()) != len(p.Sum) {
		return Part{}, fmt.Errorf("ha: %s sends a part without its sum", c.to)
	}
	return p, nil
}

func (c *backupSender) Part(end []byte, same bool) error {
	if err := c.flush(false); err != nil {
		return err
	}
	if same && len(end) > 0 {
		c.node.updateBackup(c.to, func(b *baseBackupState) { b.reached = slices.Clone(end) })
	}
	return c.wire.Send(&rpc.BaseCopyChunk{Fence: c.node.fence(c.term), Part: &rpc.BaseCopyPart{End: end, Same: same}})
}

func (c *backupSender) Put(key, value []byte) error {
	c.packed = rpc.AppendEntry(c.packed, key, value)
	c.last = append(c.last[:0:0], key...)
	if c.count++; len(c.packed) < rpc.MaxBatchBytes {
		return nil
	}
	return c.flush(false)
}

// flush sends new records and the buffered pairs. end marks the last chunk of the backup. The chunk does not repeat
// its last key, which could make the message too large.
func (c *backupSender) flush(end bool) error {
	if err := c.sendLog(); err != nil || c.count == 0 && !end {
		return err
	}
	m := &rpc.BaseCopyChunk{Fence: c.node.fence(c.term), Chunk: rpc.NewChunk(c.packed, c.count, nil), Last: end}
	if err := c.wire.Send(m); err != nil {
		return err
	}
	c.node.updateBackup(c.to, func(b *baseBackupState) {
		b.Sent += uint64(len(c.packed))
		if c.count > 0 {
			b.reached = c.last
		}
	})
	c.packed, c.count = nil, 0
	return nil
}

func (n *Node) updateBackup(to string, change func(*baseBackupState)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.sendsBackupTo[to] == nil {
		n.mu.sendsBackupTo[to] = &baseBackupState{}
	}
	change(n.mu.sendsBackupTo[to])
	n.mu.sendsBackupTo[to].progressed = time.Now()
}

// sendsBackupTo reports whether a base backup to a standby is running and has progressed within the standby's
// timeout. n.mu is held.
func (n *Node) sendsBackupTo(to string) bool {
	c := n.mu.sendsBackupTo[to]
	return c != nil && c.State == "copying" && time.Since(c.progressed) < backupTimeoutTTLs*n.opts.Rules.Profile.TTL
}

// BaseCopies returns the last base backup to each standby since this node started, sorted by name.
func (n *Node) BaseCopies() []BaseCopy {
	n.mu.Lock()
	copies := make([]baseBackupState, 0, len(n.mu.sendsBackupTo))
	for _, c := range n.mu.sendsBackupTo {
		copies = append(copies, *c)
	}
	n.mu.Unlock()
	all := make([]BaseCopy, len(copies))
	for i, c := range copies {
		all[i] = c.BaseCopy
		all[i].Total = n.opts.Applier.SizeUpTo(nil)
		switch {
		case c.State == "done":
			all[i].Done = all[i].Total
		case len(c.reached) > 0:
			all[i].Done = min(n.opts.Applier.SizeUpTo(c.reached), all[i].Total)
		}
	}
	slices.SortFunc(all, func(a, b BaseCopy) int { return compareNames(a.Node, b.Node) })
	return all
}

// backupTimeoutTTLs is how long the receiver of a base backup waits for the next message, in lease TTLs. The
// timeout detects a hung sender, which does not close the connection. A working sender stays far below it, since it
// sends a message for every part, even an unchanged one.
const backupTimeoutTTLs = 5

// takeBaseBackup replaces this node's log and state by a base backup of the given node, and reports the
// outcome to the core.
func (n *Node) takeBaseBackup(ctx context.Context, node string) {
	err := n.fetchBaseBackup(ctx, node)
	if n.ctx.Err() != nil {
		return
	}
	if errors.Is(err, ErrHalfway) {
		n.fail(err)
		return
	}
	at := n.opts.Applier.Applied()
	if err == nil {
		n.gate.advance(at, 0)
	}
	n.post(baseBackupDone{peer: node, lsn: at, end: n.opts.Log.End(), terms: n.opts.Log.Terms(), err: err})
}

// fetchBaseBackup receives and installs a base backup.
func (n *Node) fetchBaseBackup(ctx context.Context, node string) error {
	if n.resumer != nil {
		return n.withStaged(ctx, func(b *stagedBackup) error {
			if err := b.complete(ctx, node); err != nil {
				return err
			}
			return b.install()
		})
	}
	return n.requestBackup(ctx, node, &rpc.BaseCopyRequest{}, func(c *backupReceiver, first *rpc.BaseCopyChunk) error {
		if err := n.checkBackupPosition(node, first); err != nil {
			return err
		}
		base := baseOf(first)
		return n.installBackup(base, func() error { return n.opts.Applier.Import(ctx, base.LSN, c.run) })
	})
}

// requestBackup sends a request for a base backup to a node, and passes the stream and its first message to receive.
func (n *Node) requestBackup(ctx context.Context, node string, req *rpc.BaseCopyRequest,
	receive func(c *backupReceiver, first *rpc.BaseCopyChunk) error,
) (err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	conn, err := n.dial(n.locatePrimary(ctx, node))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	wire, err := rpc.NewReplicationClient(conn).BaseCopy(ctx)
	if err != nil {
		return err
	}
	req.Fence, req.Node = n.fence(0), n.opts.Rules.Node
	if err := wire.Send(req); err != nil && !errors.Is(err, io.EOF) {
		return err // after EOF, Recv returns the real error
	}
	c := &backupReceiver{wire: wire, stop: stop, timeout: backupTimeoutTTLs * n.opts.Rules.Profile.TTL}
	first, err := c.next()
	if err != nil {
		return err
	}
	if err := n.checkFence(first.GetFence()); err != nil {
		return err
	}
	if err := receive(c, first); err != nil {
		return err
	}
	n.log.Info("base backup complete", "primary", node, "bytes", c.bytes, "parts", c.parts, "parts_kept", c.kept)
	return nil
}

func baseOf(first *rpc.BaseCopyChunk) wal.Base {
	return wal.Base{LSN: wal.LSN(first.GetLsn()), Prev: first.GetPrev(), Chain: first.GetChain(), Terms: termStarts(first.GetHistory())}
}

// checkBackupPosition refuses a new backup at this node's applied LSN: recovery after a crash could not tell it from
// the current state. It also refuses an older backup, unless it comes from the current primary: an upstream standby
// may just be lagging.
func (n *Node) checkBackupPosition(node string, first *rpc.BaseCopyChunk) error {
	lease, lsn := n.Lease(), wal.LSN(first.GetLsn())
	primary := node == lease.Holder && first.GetFence().GetTerm() == lease.Term
	if at := n.opts.Applier.Applied(); lsn == at || lsn < at && !primary {
		return fmt.Errorf("ha: the copy is at %v, this node at %v; a later one will do", lsn, at)
	}
	return nil
}

// installBackup calls installState, and then replaces the log. A crash leaves either the old state and log, or the
// new state and an entry in the identity file that says where its log begins.
func (n *Node) installBackup(base wal.Base, installState func() error) error {
	if err := n.persistPendingBackup(&base); err != nil {
		return err
	}
	switch err := installState(); {
	case errors.Is(err, ErrHalfway): // recovery needs the entry in the identity file
		return err
	case err != nil:
		return errors.Join(err, n.persistPendingBackup(nil))
	}
	n.mu.Lock()
	o := n.opts // SetPeers changes it
	n.mu.Unlock()
	err := installLog(o, base)
	if err == nil {
		err = n.persistPendingBackup(nil)
	}
	if err == nil {
		err = errors.Join(o.FS.RemoveAll(o.FS.PathJoin(o.Dir, adoptedDir)), o.Integrity.Clear())
	}
	if err != nil {
		return fmt.Errorf("%w: begin the log: %w", ErrHalfway, err)
	}
	return nil
}

func (n *Node) persistPendingBackup(base *wal.Base) error {
	return n.updateIdentity(func(id *identity) {
		id.Copy = base
		if base != nil {
			id.Commit = min(id.Commit, base.LSN)
		}
	})
}

// backupReceiver is the receiving end of a base backup.
type backupReceiver struct {
	wire    grpc.BidiStreamingClient[rpc.BaseCopyRequest, rpc.BaseCopyChunk]
	stop    func()
	records func([]byte) error // takes the log; nil if it was not requested
	timeout time.Duration      // for each message
	bytes   int                // received
	parts   int
	kept    int // parts that this node already had
}

// run sends the descriptions of the local parts and receives the differing parts, concurrently.
func (c *backupReceiver) run(has func(give func(Part) error) error, to Taker) error {
	sendErr := make(chan error, 1)
	go func() {
		err := has(func(p Part) error {
			return c.wire.Send(&rpc.BaseCopyRequest{Part: &rpc.BaseCopyPart{End: p.End, Bytes: p.Bytes, Sum: p.Sum[:]}})
		})
		if err != nil {
			c.stop()
		}
		sendErr <- err
	}()
	err := c.receiveAll(to)
	if err != nil {
		c.stop()
	}
	return errors.Join(err, <-sendErr)
}

// next receives one message. It cancels the backup if none arrives within the timeout.
func (c *backupReceiver) next() (*rpc.BaseCopyChunk, error) {
	silent := time.AfterFunc(c.timeout, c.stop)
	m, err := c.wire.Recv()
	if !silent.Stop() && err != nil {
		err = fmt.Errorf("no data received for %v: %w", c.timeout, err)
	}
	return m, err
}

// receiveAll passes the received parts and pairs to the Taker, until the last chunk or an error. The Taker is nil
// if only the log is missing.
func (c *backupReceiver) receiveAll(to Taker) error {
	for {
		m, err := c.next()
		if err != nil {
			return fmt.Errorf("ha: base backup interrupted: %w", err)
		}
		if len(m.GetRecords()) > 0 && c.records != nil {
			if err := c.records(m.GetRecords()); err != nil {
				return err
			}
			continue
		}
		if to == nil && (m.GetPart() != nil || m.GetChunk().GetCount() > 0) {
			return errors.New("ha: the source sends keys of a base backup that is complete")
		}
		if p := m.GetPart(); p != nil {
			c.parts++
			if p.GetSame() {
				c.kept++
			}
			if err := to.Part(p.GetEnd(), p.GetSame()); err != nil {
				return err
			}
			continue
		}
		c.bytes += len(m.GetChunk().GetEntries())
		pairs, err := m.GetChunk().All()
		if err != nil {
			return err
		}
		for key, value := range pairs {
			if err := to.Put(key, value); err != nil {
				return err
			}
		}
		if m.GetLast() {
			return nil
		}
	}
}

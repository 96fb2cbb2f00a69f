package shard

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/types"
)

// WaitWriters waits until every transaction that has written a table here so far has ended. It blocks nobody:
// later writers use the newest catalog.
func (s *Shard) WaitWriters(ctx context.Context, table types.OID) error {
	key := string(tableLock(s.Catalog(), table))
	before := s.locks.Writers(key)
	tick := time.NewTicker(writersTick)
	defer tick.Stop()
	for {
		if err := s.pipeline.Serving(); err != nil {
			return err
		}
		now := s.locks.Writers(key)
		if !slices.ContainsFunc(before, func(id txn.ID) bool { return slices.Contains(now, id) }) {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

const writersTick = 5 * time.Millisecond

// LockWaits returns this shard's edges of the wait-for graph, one line each: waiter, holder and the number of
// the wait. Transactions appear under the names that their routers gave them; one without such a name holds
// locks only on this shard.
func (s *Shard) LockWaits() string {
	edges := s.locks.Edges()
	if len(edges) == 0 {
		return ""
	}
	name := s.lockNames()
	var b []byte
	for _, e := range edges {
		b = shardproto.LockWait{Waiter: name(e.Waiter), Holder: name(e.Holder), Number: e.Number}.Append(b)
	}
	return string(b)
}

// lockNames returns a function that names the owners of locks: by their router's name for the transaction or
// session, and otherwise by a name local to this shard.
func (s *Shard) lockNames() func(txn.ID) string {
	names := map[txn.ID]string{}
	s.mu.Lock()
	maps.Copy(names, s.mu.labels)
	for gid, t := range s.mu.open {
		names[t.tx.ID] = gid
	}
	s.txns.NameLockOwnersLocked(names)
	s.mu.Unlock()
	return func(id txn.ID) string {
		if n, ok := names[id]; ok {
			return n
		}
		return fmt.Sprintf("local:%d:%d", s.opts.ID, id)
	}
}

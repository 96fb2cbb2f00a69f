package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/protocol"
)

// hearsay keeps a router's primaries current while no route reaches the control store, by asking the
// nodes. A term has one primary, so the word of a node that serves a later term is as good as the map's.
type hearsay struct {
	store   consensus.Store
	peers   *forwarder
	current *newest
	wires   *wires
	log     *slog.Logger
}

// hearsayEvery is the pause between two checks of the control store, or two rounds of the nodes.
const hearsayEvery = time.Second

// run works until ctx ends.
func (h hearsay) run(ctx context.Context) {
	for retry.Tick(ctx, hearsayEvery) == nil {
		limited, cancel := context.WithTimeout(ctx, checkLimit)
		_, err := h.store.Get(limited, protocol.Key)
		if cancel(); err != nil && ctx.Err() == nil {
			h.askNodes(ctx)
		}
	}
}

// askNodes asks each node whether it is the primary of a later term.
func (h hearsay) askNodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	var turn sync.Mutex
	for _, s := range h.current.Load().Shards {
		// A node knows only its own uptime.
		query := fmt.Sprintf("SELECT node_id, term FROM helios.cluster_nodes WHERE shard = %d AND is_leader AND uptime_seconds IS NOT NULL AND term > %d", s.ID, s.Term)
		for _, n := range s.Nodes {
			calls.Go(func() {
				if rows, err := h.peers.ask(ctx, n.SQL, firstDatabase, query); err == nil && len(rows) == 1 {
					turn.Lock()
					defer turn.Unlock()
					h.note(s.ID, rows[0][0].AsText(), uint32(rows[0][1].AsInt()))
				}
			})
		}
	}
}

// note enters a primary in this router's copy of the map. The copy keeps its version, so the control
// store's next map replaces it.
func (h hearsay) note(id cluster.ShardID, primary string, term uint32) {
	known := h.current.Load()
	if s, ok := known.Shard(id); !ok || s.Term >= term || s.Closed() {
		return
	}
	next, err := known.WithPrimary(id, primary, term, nil)
	if err != nil { // the node has joined since this map
		return
	}
	next.Version = known.Version
	if h.current.amend(known, next) {
		h.log.Warn("the control store is unreachable: learned of a new primary from the nodes", "shard", id, "primary", primary, "term", term)
		h.wires.leave(known, next)
	}
}

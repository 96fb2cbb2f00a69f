package node

import (
	"context"
	"sync"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/internal/sql/notify"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// startNotifications runs the hub of a process until ctx ends. store is nil on a standalone server,
// which only its own --max-protocol holds back.
func startNotifications(ctx context.Context, w World, store consensus.Store, source notify.Source, threads *sync.WaitGroup) *notify.Hub {
	require := requireProtocol(store)
	hub := notify.NewHub(source, func(ctx context.Context) error {
		switch {
		case store == nil && w.versions.supported < protocol.Identity:
			return types.Errorf("55000", "notifications need protocol version %d", protocol.Identity).WithHint("Start the server without --max-protocol.")
		case store == nil || w.versions.inForce() >= protocol.Identity:
			return nil
		}
		return require(ctx, protocol.Identity)
	})
	hub.HeldMax = min(hub.HeldMax, int(memlimit.Divide(1).Listeners))
	threads.Go(func() { hub.Run(ctx) })
	return hub
}

// Notify implements session.Notifier: notifications are forwarded like writes.
func (t *routedTx) Notify(ctx context.Context, batch []byte) error {
	tx, err := t.primary(ctx)
	if err != nil {
		return err
	}
	return tx.(session.Notifier).Notify(ctx, batch)
}

// WriteMessage implements history.MessageWriter: messages are forwarded like writes.
func (t *routedTx) WriteMessage(ctx context.Context, m history.Message) (hlc.Timestamp, error) {
	tx, err := t.primary(ctx)
	if err != nil {
		return 0, err
	}
	return tx.(history.MessageWriter).WriteMessage(ctx, m)
}

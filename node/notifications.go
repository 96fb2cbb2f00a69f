package node

import (
	"context"
	"sync"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/internal/sql/notify"
	"github.com/heliosdb/helios/session"
)

// startNotifications runs the hub of a process until ctx ends.
func startNotifications(ctx context.Context, source notify.Source, threads *sync.WaitGroup) *notify.Hub {
	hub := notify.NewHub(source)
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

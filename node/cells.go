package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/reshard/driver"
	"github.com/heliosdb/helios/types"
)

// cellsEvery is how often the keeper of cells looks at the tables.
const cellsEvery = 10 * time.Second

// lockHolder names this router in the control store's locks. The listening address alone would not
// do: it is the same wildcard address on every machine, and a lock admits whoever has its holder's name.
func (f *front) lockHolder() string { return f.o.id + "-" + f.o.world.reachedAt(f.addr) }

// exclusive runs work while no other router of the cluster does any of that name.
func (f *front) exclusive(ctx context.Context, name string, work func(context.Context) error) error {
	holder := fmt.Sprintf("%s-%d", f.lockHolder(), f.turns.Add(1))
	err := consensus.NewLock(f.o.store, name, holder, jobTTL).Run(ctx, work)
	if errors.Is(err, consensus.ErrLockLost) {
		return types.Errorf("40001", "the router could not renew its lock %q within %v", name, jobTTL).
			WithHint("The router or the observers are paused, overloaded or partitioned. Retry when they respond.")
	}
	return err
}

// keepCells gives tables that are placed by vector their cells, while no other router does. It
// stands back while shards are added: both move rows.
func (f *front) keepCells() {
	for f.ctx.Err() == nil {
		err := f.exclusive(f.ctx, "cells", func(ctx context.Context) error {
			keeper := f.router.NewCellKeeper()
			for retry.Sleep(ctx, cmp.Or(f.o.cells, cellsEvery)) == nil {
				if err := f.unlessMoving(ctx, keeper.Tend); err != nil && ctx.Err() == nil {
					f.log.Warn("cells", "err", err)
				}
			}
			return ctx.Err()
		})
		if err != nil && f.ctx.Err() == nil {
			f.log.Info("keeper of cells", "err", err)
			retry.Sleep(f.ctx, time.Second) //nolint:errcheck // the loop looks
		}
	}
}

// unlessMoving runs work if no reshard job is open, and cuts it short, without an error, when one is started.
func (f *front) unlessMoving(ctx context.Context, work func(context.Context) error) error {
	moving := func() bool { return !driver.Idle(ctx, f.o.store) }
	if moving() {
		return nil
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- optional.Step(f.log, "cell maintenance", func() error { return work(working) }) }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(time.Second):
			if moving() {
				stop()
				if err := <-done; types.CodeOf(err) != "57014" && !errors.Is(err, context.Canceled) {
					return err
				}
				return nil
			}
		}
	}
}

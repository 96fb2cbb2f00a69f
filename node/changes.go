package node

import (
	"context"
	"log/slog"
	"sync"

	"github.com/heliosdb/helios/internal/changes/branch"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/walsender"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// changes is a process's part in the change stream. An engine takes its functions and views when it
// is built, and open then connects them to the engine's history, before any session begins.
type changes struct {
	pins   *feed.Pins
	sender *walsender.Server

	subscriber *subscriber
	branches   branch.Manager
	region     regionPart
	adviser    adviser
}

func (c *changes) functions() []*builtin.Func {
	c.adviser.host = func() *session.Host { return c.branches.Host }
	return append(append(feed.Functions(func() *feed.Pins { return c.pins }), branch.DiffFunction(&c.branches), session.MeasureRecallFunction()),
		c.adviser.functions()...)
}

func (c *changes) views(others feed.Views) feed.Views {
	return func(ctx context.Context, info *session.Info, rel *catalog.Relation) ([]types.Row, bool, error) {
		if rows, ok, err := c.subscriber.Rows(ctx, info, rel); ok {
			return rows, true, err
		}
		if rows, ok, err := c.regionViews(ctx, info, rel); ok {
			return rows, true, err
		}
		return c.pins.WithViews(others)(ctx, info, rel)
	}
}

// open serves a history; alone is true on a standalone server.
func (c *changes) open(source history.Source, newest func() *catalog.Catalog, cluster string, alone bool, log *slog.Logger) {
	c.pins = feed.NewPins(feed.PinsOptions{Source: source, Catalog: newest, Alone: alone, Logger: log})
	c.sender = walsender.New(c.pins, cluster)
	c.subscriber = newSubscriber(newest, log)
}

// host is openHost for sessions that can use the change stream.
func (c *changes) host(ctx context.Context, w World, d *door, threads *sync.WaitGroup, o session.Options) *session.Host {
	o.Snapshots, o.Slots, o.Subscriptions = c.pins, c.sender, c.subscriber
	c.subscriber.Work, c.adviser.work = o.Work, o.Work
	threads.Go(func() { c.pins.Run(ctx, !w.Quiet) })
	copier := newCopier(c.subscriber)
	if o.CopyTemplate = copier.Copy; !w.Quiet {
		threads.Go(func() { copier.Run(ctx) })
	}
	if w.region != nil {
		o.Trunk = &c.region
	}
	c.branches = branch.Manager{Host: openHost(ctx, w, d, threads, o), Pins: c.pins}
	return c.branches.Host
}

// sessions returns pgwire.Options.NewSession for a host.
func (c *changes) sessions(host *session.Host) func(context.Context, *pgwire.ConnInfo, pgwire.Client) (pgwire.Session, error) {
	return func(ctx context.Context, info *pgwire.ConnInfo, client pgwire.Client) (pgwire.Session, error) {
		s, err := host.Open(ctx, info, client)
		if err != nil || !info.Replication {
			return s, err
		}
		return c.sender.Wrap(ctx, s)
	}
}

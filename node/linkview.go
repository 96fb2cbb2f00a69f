package node

import (
	"context"
	"slices"
	"sync"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/cluster/detour"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// linkView provides the rows of helios.links.
type linkView struct {
	links  *links
	peers  *forwarder
	status func() ha.Status // nil on a router
}

// before returns views that answer helios.links, and leave the rest to others.
func (v linkView) before(others feed.Views) feed.Views {
	return func(ctx context.Context, info *session.Info, rel *catalog.Relation) ([]types.Row, bool, error) {
		switch {
		case rel.Schema+"."+rel.Name != "helios.links" && rel.Schema+"."+rel.Name != "pg_catalog.helios_links":
			return others(ctx, info, rel)
		case info != nil && info.Login == shard.RouterRole: // it asks everybody itself
			return v.own(), true, nil
		}
		// The link to a process that is silent shows among this one's own.
		theirs := v.links.askOthers(ctx, v.peers, "SELECT process, peer, address, state, via, since FROM helios.links")
		return append(v.own(), theirs...), true, nil
	}
}

// own returns the rows of this process.
func (v linkView) own() (rows []types.Row) {
	self, _ := v.links.members()
	if v.lostStore() {
		rows = append(rows, types.Row{types.Text(self.Name), types.Text("control store"), types.Null, types.Text("down"), types.Null, types.Null})
	}
	for _, o := range v.links.dialer.Outages() {
		state, via := "down", types.Null
		if o.Via != "" {
			state, via = "detour", types.Text(o.Via)
		}
		rows = append(rows, types.Row{types.Text(self.Name), types.Text(o.Peer), types.Text(o.Address), types.Text(state), via, types.FromTime(o.Since)})
	}
	return rows
}

// lostStore reports whether this process is a primary that serves without the control store.
func (v linkView) lostStore() bool {
	if v.status == nil {
		return false
	}
	s := v.status()
	return s.Role == ha.Primary && s.Failsafe
}

// askOthers returns the rows of a query from the other nodes and routers that answer in time.
func (l *links) askOthers(ctx context.Context, peers *forwarder, query string) []types.Row {
	ctx, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	self, members := l.members()
	answers := make([][]types.Row, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		if m.SQL != "" && m.Name != self.Name {
			calls.Go(func() { answers[i], _ = peers.ask(ctx, m.SQL, firstDatabase, query) })
		}
	}
	calls.Wait()
	return slices.Concat(answers...)
}

// members returns this process, and all that are known.
func (l *links) members() (self detour.Member, all []detour.Member) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.self, l.membersLocked()
}

package regionsync

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/types"
)

// patience bounds the waits that are only an attempt to avoid conflicts, and the wait for a join.
const patience = 20 * time.Second

// ask sends a request to a region, which may be this one.
func (a *Agent) ask(ctx context.Context, self status, region member, r request) (reply, error) {
	if region.ID == self.Self.ID {
		return a.handle(ctx, r, nil)
	}
	if !slices.ContainsFunc(a.peers.responding(""), func(s status) bool { return s.Self.ID == region.ID }) {
		for _, address := range region.Endpoints {
			_, _ = a.peers.poll(ctx, address, a.o.Cluster) // it may have just returned
		}
	}
	return a.peers.call(ctx, region, r)
}

// joined returns the status of a region that belongs to a group.
func (a *Agent) joined(ctx context.Context) (self status, err error) {
	for limit := time.Now().Add(patience); err == nil; err = retry.Sleep(ctx, stepEvery) {
		if self, err = a.status(ctx); err != nil || self.Group.ID != "" {
			break
		}
		if time.Now().After(limit) {
			return self, types.Errorf("55000", "region %q has not joined its peers yet", a.o.Name).WithDetail("%s", self.Error).
				WithHint("Start the regions of --ha-peers, or run helios region promote to begin without them.")
		}
	}
	return self, err
}

func (a *Agent) askTrunk(ctx context.Context, r request) (reply, error) {
	self, err := a.joined(ctx)
	if err != nil {
		return reply{}, err
	}
	return a.ask(ctx, self, self.Group.member(self.Group.term().Trunk), r)
}

// await waits until a region's status satisfies a condition. It fails if the region or the trunk is unreachable.
func (a *Agent) await(ctx context.Context, self status, region member, done func(status) bool) error {
	for {
		r, err := a.ask(ctx, self, region, request{Op: opStatus})
		if err != nil || done(r.Status) {
			return err
		}
		if r.Status.TrunkSilent {
			return types.Errorf("08006", "region %q cannot reach the trunk", region.Name)
		}
		if err := retry.Sleep(ctx, stepEvery/4); err != nil {
			return err
		}
	}
}

// command has the trunk carry out a request, and waits until this region has applied it.
func (a *Agent) command(ctx context.Context, r request) error {
	self, err := a.joined(ctx)
	if err != nil {
		return err
	}
	done, err := a.askTrunk(ctx, r)
	if err != nil {
		return err
	}
	return a.await(ctx, self, self.Self, func(s status) bool {
		return s.Group.ID != self.Group.ID || !s.Stale && s.Group.Index >= done.Status.Group.Index
	})
}

// exchange waits until some regions have applied everything that any of them has committed so far.
func (a *Agent) exchange(ctx context.Context, self status, regions ...member) error {
	var goals []status
	for _, m := range regions {
		r, err := a.ask(ctx, self, m, request{Op: opCapture})
		if err != nil {
			return err
		}
		goals = append(goals, r.Status)
	}
	for _, m := range regions {
		err := a.await(ctx, self, m, func(s status) bool {
			return s.Group.ID == self.Group.ID && s.Eligible && !slices.ContainsFunc(goals, func(goal status) bool {
				behind := cmp.Or(cmp.Compare(s.Group.term().Number, goal.Group.term().Number), cmp.Compare(s.Group.Index, goal.Group.Index)) < 0
				return behind || s.Group.Merged[goal.Self.ID] < goal.Sent
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// tryExchange is exchange between a region and the trunk, for as long as patience lasts.
func (a *Agent) tryExchange(ctx context.Context, self status, region member) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return a.exchange(ctx, self, self.Group.member(self.Group.term().Trunk), region)
}

// Sync waits until every region has applied what any has committed so far.
func (a *Agent) Sync(ctx context.Context) error {
	self, err := a.joined(ctx)
	if err != nil {
		return err
	}
	trunk, err := a.askTrunk(ctx, request{Op: opStatus})
	if err != nil {
		return err
	}
	return a.exchange(ctx, self, trunk.Status.Group.active()...)
}

// AwaitJoin implements session.Trunk. A region with data does not wait, so that it can be emptied.
func (a *Agent) AwaitJoin(ctx context.Context) error {
	self, err := a.status(ctx)
	if err == nil && self.Empty {
		_, err = a.joined(ctx)
	}
	return err
}

// Define implements session.Trunk. The trunk first gets the session's earlier writes.
func (a *Agent) Define(ctx context.Context, statement, role string, searchPath []string, settings map[string]string) error {
	self, err := a.joined(ctx)
	if err != nil {
		return err
	}
	if err := a.tryExchange(ctx, self, self.Self); err != nil && ctx.Err() == nil {
		return types.Errorf("55000", "the schema cannot be changed without the trunk: %s", types.AsError(err).Message).WithHint("See helios.regions.")
	}
	err = a.command(ctx, request{Op: opDefine, Definition: history.Definition{Statement: statement, Role: role, SearchPath: searchPath, Settings: settings}})
	if types.CodeOf(err) == "08006" {
		return types.Errorf("40003", "the trunk may or may not have run the statement: %w", err)
	}
	return err
}

// Repeat implements session.Trunk. If the statement changes something here, that may be the later change of another
// region, which the log has brought meanwhile. The trunk then runs the statement again, so that it is the later one everywhere.
func (a *Agent) Repeat(ctx context.Context, statement, role string, searchPath []string, settings map[string]string) error {
	changed := false
	err := a.transact(ctx, func(t *txn) error {
		if err := t.capture(ctx, nil); err != nil {
			return err
		}
		before := schemacopy.AccessOf(t.db.Catalog())
		if err := t.db.Replay(ctx, history.Definition{Statement: statement, Role: role}); err != nil {
			return err
		}
		t.dirty, changed = true, !reflect.DeepEqual(before, schemacopy.AccessOf(t.db.Catalog()))
		return nil
	})
	if err != nil || !changed {
		return err
	}
	return a.Define(ctx, statement, role, searchPath, settings)
}

// Add has the empty region at an endpoint join, or tells the group another endpoint of a member.
func (a *Agent) Add(ctx context.Context, name, endpoint string) error {
	if err := CheckEndpoint(endpoint); err != nil {
		return types.Errorf("22023", "%w", err)
	}
	self, err := a.joined(ctx)
	if err != nil {
		return err
	}
	other, err := a.peers.poll(ctx, endpoint, a.o.Cluster)
	if err != nil {
		return err
	}
	if other.Self.Name != name {
		return types.Errorf("22023", "the region at %s is named %q, not %q", endpoint, other.Self.Name, name)
	}
	if other.Group.ID != self.Group.ID {
		if _, err := a.peers.call(ctx, other.Self, request{Op: opInvite, Member: self.Group.member(self.Group.term().Trunk)}); err != nil {
			return err
		}
	}
	return a.command(ctx, request{Op: opAdmit, Member: member{ID: other.Self.ID, Name: name, Endpoints: []string{endpoint}}})
}

// CheckEndpoint requires HOST:PORT.
func CheckEndpoint(endpoint string) error {
	host, port, err := net.SplitHostPort(endpoint)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || host == "" || strings.ContainsAny(host, "/@?# ") {
		return fmt.Errorf("invalid endpoint %q: give the HOST:PORT of a region's --ha-bind", endpoint)
	}
	return nil
}

// Remove takes a region out once its commits so far are merged; with force, also if they cannot be.
func (a *Agent) Remove(ctx context.Context, name string, force bool) error {
	self, err := a.joined(ctx)
	if err != nil {
		return err
	}
	for _, m := range self.Group.active() {
		if m.Name != name {
			continue
		}
		if err := a.tryExchange(ctx, self, m); err != nil && !force {
			return types.Errorf("55000", "region %q may have writes that are not merged: %s", name, types.AsError(err).Message).
				WithHint("To give them up, use --force, or force => true.")
		}
	}
	return a.command(ctx, request{Op: opRemove, Member: member{Name: name}})
}

// Promote makes this region the trunk. It first catches up, if the trunk responds.
func (a *Agent) Promote(ctx context.Context) error {
	self, err := a.status(ctx)
	if err != nil {
		return err
	}
	if self.Group.ID == "" {
		return a.found(ctx, self)
	}
	if err := a.tryExchange(ctx, self, self.Self); err != nil {
		a.o.Logger.Warn("promoting without the trunk's last changes", "err", err)
	}
	return a.transact(ctx, func(t *txn) error {
		if t.trunk() {
			return nil
		}
		return t.promote(ctx)
	})
}

// CheckStrategy requires a strategy that needs no option of the table.
func CheckStrategy(s conflict.Strategy) error {
	if s != conflict.LastWriteWins && s != conflict.BranchWins && s != conflict.Merge {
		return fmt.Errorf("%q cannot be the default conflict strategy: use last_write_wins, branch_wins or merge", s)
	}
	return nil
}

// SetStrategy changes the strategy of the tables that name none.
func (a *Agent) SetStrategy(ctx context.Context, strategy string) error {
	if err := CheckStrategy(conflict.Strategy(strategy)); err != nil {
		return types.Errorf("22023", "%w", err)
	}
	return a.command(ctx, request{Op: opStrategy, Strategy: conflict.Strategy(strategy)})
}

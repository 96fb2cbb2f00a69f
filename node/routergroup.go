package node

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// routerGroup returns the other routers and proxies. It finds them by their protocol announcements,
// which expire, where the keys routers/<number> outlive their routers.
func (f *front) routerGroup() *routers.Group {
	self := f.o.world.reachedAt(f.addr)
	return routers.NewGroup(routers.Options{
		Self: f.number,
		List: func(ctx context.Context) ([]string, error) {
			announced, _, err := consensus.At[protocol.Cluster](f.o.store, protocol.Key).Load(ctx)
			return slices.DeleteFunc(slices.Sorted(maps.Keys(announced.Processes)), func(name string) bool {
				return name == self || announced.Processes[name].Kind != protocol.Router
			}), err
		},
		Call: func(ctx context.Context, addr, request string) (string, error) {
			conn, err := f.peers.client.Pool(addr, firstDatabase).Get(ctx)
			if err != nil {
				return "", err
			}
			defer conn.Release()
			return oneValue(ctx, conn, "SELECT helios.router_request($1)", request)
		},
	})
}

// routerRequest returns helios.router_request(text), by which this router answers the others.
func (f *front) routerRequest() *builtin.Func {
	return peerFunction("helios.router_request", func(_ context.Context, encoded string) (string, error) {
		var request routers.Request
		if err := json.Unmarshal([]byte(encoded), &request); err != nil {
			return "", types.Errorf("22023", "invalid router request: %w", err)
		}
		reply, known := f.host.Answer(request)
		if request.Op == routers.LockOwners {
			reply.LockOwners, known = router.LockOwners(f.router), true
		}
		if !known {
			return "", types.Errorf("0A000", "router request %q is not supported", request.Op)
		}
		reply.Router = f.number
		text, err := json.Marshal(reply)
		return string(text), err
	})
}

// peerFunction returns a function from text to text that only other routers may call.
func peerFunction(name string, answer func(ctx context.Context, request string) (string, error)) *builtin.Func {
	return &builtin.Func{
		Name: name, Args: []types.OID{types.TextOID}, Ret: types.TextOID, Strict: true, Volatility: 'v', Kind: 'f',
		Eval: func(c *builtin.Context, args []types.Value) (types.Value, error) {
			if c.SessionUser != shard.RouterRole {
				return types.Null, types.Errorf("42501", "permission denied for function %s", name)
			}
			reply, err := answer(cmp.Or(c.Ctx, context.Background()), args[0].AsText())
			return types.Text(reply), err
		},
	}
}

// keepNumber restores the router's address in a control store that has been rebuilt without it.
func (f *front) keepNumber() {
	for retry.Sleep(f.ctx, announceEvery) == nil {
		ctx, cancel := context.WithTimeout(f.ctx, announceEvery)
		doc := consensus.RouterAddress(f.o.store, f.number)
		addr, rev, err := doc.Load(ctx)
		if err == nil && addr == "" {
			_, _, err = doc.Swap(ctx, f.o.world.reachedAt(f.addr), rev)
		}
		if cancel(); err != nil {
			f.log.Debug("could not check the router's address in the control store", "err", err)
		}
	}
}

package node

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/monitor/console"
	"github.com/heliosdb/helios/internal/monitor/diagnostics"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// newDiagnostics describes the process that runs in a world with defaults.
func newDiagnostics(w World) *diagnostics.Process {
	return &diagnostics.Process{Version: w.versions.release, Logger: w.Logger}
}

// diagnostician gathers the diagnostics of a process and of the others of its cluster.
type diagnostician struct {
	name string // of this process
	self *diagnostics.Process

	// The other fields are zero on a standalone server.
	world     World
	secret    string
	store     consensus.Store
	observers []string // that this process was started with
	current   func() *cluster.Map
	routers   func(context.Context) map[string]diagnostics.Collector // the other ones; nil on a node
}

// function returns helios.diagnostics(seconds), which helios debug calls.
func (d diagnostician) function() *builtin.Func {
	text := types.T(types.TextOID)
	return setFunction(admin.Function{
		Name: "helios.diagnostics", Superuser: true, Args: []catalog.Column{{Name: "seconds", Type: types.T(types.Int4OID)}},
		Columns: []catalog.Column{{Name: "process", Type: text}, {Name: "file", Type: text}, {Name: "content", Type: types.T(types.ByteaOID)}},
		Rows: func(ctx context.Context, args []types.Value) (rows []types.Row, err error) {
			cpu := time.Duration(args[0].AsInt()) * time.Second
			if cpu < 0 || cpu > diagnostics.MaxDuration {
				return nil, types.Errorf("22023", "the CPU profile must take from 0 to %.0f seconds", diagnostics.MaxDuration.Seconds())
			}
			processes, err := d.processes(ctx)
			if err != nil {
				return nil, err
			}
			all := diagnostics.Gather(ctx, processes, cpu)
			for _, process := range slices.Sorted(maps.Keys(all)) {
				for _, file := range slices.Sorted(maps.Keys(all[process])) {
					rows = append(rows, types.Row{types.Text(process), types.Text(file), types.Bytes(all[process][file])})
				}
			}
			return rows, nil
		},
	})
}

// processes finds the processes by name. While the control store is down, those of the last cluster map
// and the configured observers remain.
func (d diagnostician) processes(ctx context.Context) (_ map[string]diagnostics.Collector, err error) {
	all := map[string]diagnostics.Collector{}
	if d.routers != nil {
		all = d.routers(ctx)
	}
	if d.store != nil {
		if d.world.proof, err = auth.Proof(d.secret); err != nil {
			return nil, err
		}
		for name, addr := range d.addresses(ctx) {
			all[name] = diagnostics.Remote(addr, dialOptions(d.world))
		}
	}
	all[d.name] = func(ctx context.Context, cpu time.Duration) (diagnostics.Files, error) {
		return d.self.Collect(ctx, cpu), nil
	}
	return all, nil
}

// addresses returns the gRPC addresses of nodes and observers, by name.
func (d diagnostician) addresses(ctx context.Context) map[string]string {
	addrs := map[string]string{}
	if m := d.current(); m != nil {
		for _, s := range m.Shards {
			for _, n := range s.Nodes {
				addrs[n.ID] = n.Native
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, observerCheck)
	defer cancel()
	nodes, _ := registered(ctx, d.store) // a silent store leaves the list above
	for _, n := range nodes {
		addrs[n.ID] = n.Native
	}
	for _, addr := range d.observers {
		if !slices.ContainsFunc(nodes, func(n consensus.Node) bool { return sameHostPort(n.Native, addr) }) {
			addrs[memberName(addr)] = addr
		}
	}
	return addrs
}

// routerDiagnostics returns helios.diagnostics of a router, and the function by which it answers the others.
func routerDiagnostics(f *front) []*builtin.Func {
	name := func(addr string) string { return "router-" + addr }
	routers := func(ctx context.Context) map[string]diagnostics.Collector {
		all := map[string]diagnostics.Collector{}
		for _, addr := range f.group.Members(ctx) {
			all[name(addr)] = func(ctx context.Context, cpu time.Duration) (files diagnostics.Files, err error) {
				conn, err := f.peers.client.Pool(addr, firstDatabase).Get(ctx)
				if err != nil {
					return nil, err
				}
				defer conn.Release()
				reply, err := oneValue(ctx, conn, "SELECT helios.router_diagnostics($1)", cpu.String())
				if err != nil {
					return nil, err
				}
				return files, json.Unmarshal([]byte(reply), &files)
			}
		}
		return all
	}
	own := peerFunction("helios.router_diagnostics", func(ctx context.Context, duration string) (string, error) {
		cpu, err := time.ParseDuration(duration)
		if err != nil {
			return "", types.Errorf("22023", "invalid duration: %w", err)
		}
		reply, err := json.Marshal(f.diagnostics.Collect(ctx, min(cpu, diagnostics.MaxDuration)))
		return string(reply), err
	})
	return []*builtin.Func{own, diagnostician{
		name: name(f.o.world.reachedAt(f.addr)), self: f.diagnostics, world: f.o.world, secret: f.o.secret,
		store: f.o.store, observers: f.o.observers, current: f.current.Load, routers: routers,
	}.function()}
}

// withProfiles adds Go's profiles to the routes of an HTTP port, for superusers who log in as at the console.
func withProfiles(others http.Handler, g *gatekeeper) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", others)
	mux.HandleFunc("GET "+diagnostics.ProfilePath, func(w http.ResponseWriter, r *http.Request) {
		if !console.Confidential(r) {
			http.Error(w, "profiles need HTTPS, except at a loopback address of their own machine", http.StatusForbidden)
			return
		}
		if err := g.checkSuperuser(r); err != nil {
			w.Header().Set("WWW-Authenticate", `Basic realm="helios", charset="UTF-8"`)
			http.Error(w, types.AsError(err).Message, http.StatusUnauthorized)
			return
		}
		diagnostics.Profiles(w, r)
	})
	return mux
}

// checkSuperuser requires the HTTP Basic credentials of a superuser that could log in to the first database.
func (g *gatekeeper) checkSuperuser(r *http.Request) error {
	user, password, ok := r.BasicAuth()
	cat := g.catalog()
	switch {
	case !ok:
		return types.Errorf("28000", "profiles need the name and password of a superuser")
	case cat == nil:
		return types.Errorf("57P03", "the database system is starting up")
	}
	info, err := console.ConnInfo(r, user, cat.Database().Name)
	if err != nil {
		return err
	}
	if _, err := g.checkPassword(r.Context(), info, password); err != nil {
		return err
	}
	if role, ok := g.catalog().Role(user); !ok || !role.Superuser || !role.Login {
		return types.Errorf("42501", "role %q is not a superuser that may log in", user)
	}
	return nil
}

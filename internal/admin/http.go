package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Source is what the HTTP port shows; *NodeViews and *ClusterViews are the two.
type Source interface {
	prometheus.Collector
	// Rows gives the rows of a view.
	Rows(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error)
	// Health says what the process knows at once, asking nobody.
	Health() Health
	// Ready tells why clients should not be sent here; nil if they should. Leads tells why
	// those should not that write.
	Ready() error
	Leads() error
}

// Health is the answer of /health.
type Health struct {
	Status  string       `json:"status"` // healthy, starting while clients cannot be served; of a proxy also degraded and no_primary
	Primary string       `json:"primary,omitempty"`
	Nodes   []NodeHealth `json:"nodes"`
}

// NodeHealth is one node in Health.
type NodeHealth struct {
	ID    string          `json:"id"`
	Shard cluster.ShardID `json:"shard,omitempty"`
	Role  string          `json:"role"`
	State string          `json:"state,omitempty"`
}

// NewHandler serves the HTTP port: /health answers 200 while the process lives, /ready 200
// while clients can be served and else 503 with the reason, /ready?role=primary the same for
// clients that write, /ready?synced the same by the source's method Synced if it has one,
// /dispensable by its method Dispensable if it has one, /metrics in Prometheus' format,
// /nodes the rows of helios.cluster_nodes as JSON. /metrics and /nodes are for this machine,
// the networks that are allowed, and clients with a certificate: others get 403.
func NewHandler(source Source, allowed []netip.Prefix) (http.Handler, error) {
	registry := prometheus.NewRegistry()
	for _, c := range []prometheus.Collector{source, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})} {
		if err := registry.Register(c); err != nil {
			return nil, err
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, source.Health())
	})
	ready := readyHandler(func(context.Context) error { return source.Ready() }, func(context.Context) error { return source.Leads() })
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, r *http.Request) {
		if node, ok := source.(interface{ Synced() error }); ok && r.URL.Query().Has("synced") {
			writeReady(w, node.Synced())
			return
		}
		ready(w, r)
	})
	mux.HandleFunc("GET /dispensable", dispensableHandler(func(context.Context) error {
		if node, ok := source.(interface{ Dispensable() error }); ok {
			return node.Dispensable()
		}
		return nil
	}))
	mux.Handle("GET /metrics", trusted(allowed, promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError})))
	mux.Handle("GET /nodes", trusted(allowed, nodesHandler(source)))
	return mux, nil
}

// readyHandler answers /ready, and /ready?role=primary by what leads says.
func readyHandler(ready, leads func(context.Context) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch role := r.URL.Query().Get("role"); role {
		case "":
			writeReady(w, ready(r.Context()))
		case "primary":
			writeReady(w, leads(r.Context()))
		default:
			writeJSON(w, http.StatusBadRequest, map[string]string{"error": "the only valid value of role is primary"})
		}
	}
}

func writeReady(w http.ResponseWriter, err error) {
	if err != nil {
		writeJSON(w, http.StatusServiceUnavailable, map[string]string{"status": "not ready", "reason": types.AsError(err).Message})
		return
	}
	writeJSON(w, http.StatusOK, map[string]string{"status": "ready"})
}

// NewObserverHandler serves the HTTP port of an observer: /health answers 200 while the
// process lives, /ready while the control store has a leader, /ready?role=primary never, and
// /dispensable unless the store needs this observer for its majority.
func NewObserverHandler(id string, store consensus.Store) http.Handler {
	leader := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, askLimit)
		defer cancel()
		if _, err := store.Get(ctx, "map"); err != nil {
			return types.Errorf("57P03", "the control store has no leader")
		}
		return nil
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, r *http.Request) {
		writeJSON(w, http.StatusOK, Health{Status: status(leader(r.Context())), Nodes: []NodeHealth{{ID: id, Role: "observer"}}})
	})
	mux.HandleFunc("GET /ready", readyHandler(leader, func(context.Context) error {
		return types.Errorf("25006", "this node is an observer")
	}))
	mux.HandleFunc("GET /dispensable", dispensableHandler(func(ctx context.Context) error { return observerDispensable(ctx, store) }))
	return mux
}

// nodesHandler answers with an array of objects, one for each node.
func nodesHandler(source Source) http.HandlerFunc {
	def := byName(clusterNodes)
	rel := def.relation(def.oid, "helios", def.name)
	return func(w http.ResponseWriter, r *http.Request) {
		rows, _, err := source.Rows(r.Context(), nil, rel)
		if err != nil {
			writeJSON(w, http.StatusServiceUnavailable, map[string]string{"error": types.AsError(err).Message})
			return
		}
		nodes := make([]map[string]any, len(rows))
		for i, row := range rows {
			nodes[i] = object(rel.Columns, row)
		}
		writeJSON(w, http.StatusOK, nodes)
	}
}

// object makes a row a JSON object by its columns' names.
func object(cols []catalog.Column, row types.Row) map[string]any {
	o := make(map[string]any, len(cols))
	for i, c := range cols {
		v := row[i]
		switch {
		case v.IsNull():
			o[c.Name] = nil
		case c.Type.OID == types.BoolOID:
			o[c.Name] = v.AsBool()
		case c.Type.OID == types.Int4OID || c.Type.OID == types.Int8OID:
			o[c.Name] = v.AsInt()
		default:
			o[c.Name] = types.ToText(c.Type, v)
		}
	}
	return o
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	body, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	// An error here is the client's going away: there is nobody to tell.
	_, _ = w.Write(append(body, '\n'))
}

// trusted lets pass who asks from this machine or an allowed network, or shows a certificate that
// the server's TLS settings have verified.
func trusted(allowed []netip.Prefix, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !near(allowed, r.RemoteAddr) && (r.TLS == nil || len(r.TLS.VerifiedChains) == 0) {
			http.Error(w, "allowed only from this machine, from the networks in --http-allow, or with a client certificate", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// near tells whether an address with its port is this machine's or in an allowed network.
func near(allowed []netip.Prefix, remote string) bool {
	from, err := netip.ParseAddrPort(remote)
	if err != nil {
		return false
	}
	addr := from.Addr().Unmap().WithZone("")
	return addr.IsLoopback() || slices.ContainsFunc(allowed, func(n netip.Prefix) bool { return n.Contains(addr) })
}

// NewServer serves a handler with limits on time and headers, for node to run.
func NewServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler: h, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
	}
}

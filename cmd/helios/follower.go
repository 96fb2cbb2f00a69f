package main

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"
)

// followerHealth is the state of a command that follows a database, for its --http address.
type followerHealth struct {
	address string
	failure atomic.Pointer[error]
}

func (h *followerHealth) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&h.address, "http", "", "`address` that serves /metrics and /health while the command follows")
}

// set takes the error that is being retried, or nil after progress.
func (h *followerHealth) set(err error) { h.failure.Store(&err) }

func (h *followerHealth) err() error {
	if p := h.failure.Load(); p != nil {
		return *p
	}
	return nil
}

func (h *followerHealth) handler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "helios_follower_up", Help: "0 while the command retries an error, and otherwise 1."}, func() float64 {
		if h.err() != nil {
			return 0
		}
		return 1
	}))
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	routes.HandleFunc("GET /health", func(w http.ResponseWriter, r *http.Request) {
		peer, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid address is not local
		switch err := h.err(); {
		case err == nil:
			fmt.Fprintln(w, "ok")
		case peer.Addr().IsLoopback():
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		default: // the error may quote a row
			http.Error(w, "failing: see the command's log", http.StatusServiceUnavailable)
		}
	})
	return routes
}

// while serves the address, if there is one, until follow returns.
func (h *followerHealth) while(follow func() error) error {
	if h.address == "" {
		return follow()
	}
	l, err := net.Listen("tcp", h.address)
	if err != nil {
		return fmt.Errorf("--http: %w", err)
	}
	server := &http.Server{Handler: h.handler(), ReadHeaderTimeout: 10 * time.Second}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) }) // it ends with Close
	defer serving.Wait()
	defer server.Close()
	return follow()
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// followerHealth is the state of a command that follows a database, for its --http address.
type followerHealth struct {
	address string
	failure atomic.Pointer[error]

	// A follower that has shown no progress for stallAfter is failing, although a silent server has
	// yet to cause an error. 0 is for followers that report no progress while they are idle.
	stallAfter time.Duration
	progressed atomic.Pointer[time.Time]
}

func (h *followerHealth) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&h.address, "http", "", "`address` that serves /metrics and /health while the command follows")
}

// set takes the error that is being retried, or nil after progress.
func (h *followerHealth) set(err error) {
	if h.failure.Store(&err); err == nil {
		h.progress()
	}
}

func (h *followerHealth) progress() { h.progressed.Store(new(time.Now())) }

func (h *followerHealth) err() error {
	if p := h.failure.Load(); p != nil && *p != nil {
		return *p
	}
	if since := h.progressed.Load(); since != nil && h.stallAfter > 0 && time.Since(*since) > h.stallAfter {
		return fmt.Errorf("no progress for %v: the repository or the cluster does not answer", time.Since(*since).Round(time.Second))
	}
	return nil
}

func (h *followerHealth) handler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "helios_follower_up", Help: "0 while the command retries an error or is stalled, and otherwise 1."}, func() float64 {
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

// follow serves the address, if there is one, until run returns. It calls run again for as long as that
// fails because a server is unreachable: a follower outlasts such an outage once it runs, and a service
// manager may start it during one.
func (h *followerHealth) follow(ctx context.Context, notice func(string), run func() error) error {
	return h.while(func() error {
		reported := ""
		for backoff := retry.NewBackoff(100*time.Millisecond, 2*time.Second); ; {
			err := run()
			if !unreachable(err) || ctx.Err() != nil {
				return err
			}
			if h.set(err); failureOf(err).Message != reported {
				reported = failureOf(err).Message
				notice("retrying: " + reported)
			}
			if retry.Sleep(ctx, backoff.Next()) != nil {
				return err
			}
		}
	})
}

// unreachable reports whether err says that a server is down, starting or failing over. A refused login,
// a wrong certificate and a missing file are not among these.
func unreachable(err error) bool {
	if pgclient.Code(err) != "" {
		return pgclient.HasCode(err, "08", "40", "53300", "57P")
	}
	if _, unresolved := errors.AsType[*net.DNSError](err); unresolved { // a container's name resolves only while it runs
		return true
	}
	op, network := errors.AsType[*net.OpError](err)
	return network && op.Op != "remote error" || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.DeadlineExceeded)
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

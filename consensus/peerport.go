package consensus

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
)

// servePeersLater opens the peer port of a member that started alone and without TLS, as soon as
// the store has a second member, and serves it until ctx ends. Without TLS the port asks nothing of
// its callers, so it stays closed while nobody needs it.
func servePeersLater(ctx context.Context, server *embed.Etcd, addr string) error {
	for len(server.Server.Cluster().Members()) < 2 {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(100 * time.Millisecond):
		}
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	peers := &http.Server{
		Handler: etcdhttp.NewPeerHandler(server.GetLogger(), server.Server), ReadHeaderTimeout: time.Minute,
		ErrorLog: log.New(io.Discard, "", 0), // etcd's handlers abort requests by panicking, as while it stops
	}
	defer context.AfterFunc(ctx, func() { _ = peers.Close() })() // Serve returns the error that matters
	if err := peers.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

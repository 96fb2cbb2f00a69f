package consensus

import (
	"context"
	"strconv"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

// separateWatches gives each watch of etcd's in-process client a stream of its own.
//
// A shared stream deadlocks when about twenty of its watches end at once. It has no buffer, the client
// reads no reply while it sends a cancellation, and the server reads no request while its replies wait.
// The only watch of a stream ends by closing the stream.
type separateWatches struct {
	clientv3.Watcher
	started atomic.Uint64
}

// Watch implements clientv3.Watcher, which shares a stream only among watches with equal metadata.
func (w *separateWatches) Watch(ctx context.Context, key string, opts ...clientv3.OpOption) clientv3.WatchChan {
	ctx = metadata.AppendToOutgoingContext(ctx, "helios-watch", strconv.FormatUint(w.started.Add(1), 10))
	return w.Watcher.Watch(ctx, key, opts...)
}

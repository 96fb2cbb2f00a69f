package consensus

import (
	"context"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// TestManyWatchesEndAtOnce cancels far more watches than etcd buffers replies for, as a process with
// many nodes does when it stops. All of them must end, and a remaining watch must still see changes.
func TestManyWatchesEndAtOnce(t *testing.T) {
	member := openLone(t, Options{})
	remaining := member.client.Watch(t.Context(), "k")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var watches sync.WaitGroup
	for range 2000 {
		events := member.client.Watch(ctx, "other", clientv3.WithCreatedNotify())
		<-events
		watches.Go(func() {
			for range events {
			}
		})
	}
	cancel()
	watchdog := time.AfterFunc(time.Minute, func() { member.client.Watcher.Close() })
	watches.Wait()
	if _, err := member.client.Put(t.Context(), "k", "v"); err != nil {
		t.Fatal(err)
	}
	if change := <-remaining; !watchdog.Stop() || len(change.Events) != 1 {
		t.Fatalf("the watches were stuck, and the remaining one got %d events", len(change.Events))
	}
}

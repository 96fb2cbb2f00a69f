package stream

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/wal"
)

// burst is a tail that delivers many records at once, and then blocks until ctx ends.
type burst struct {
	grpc.ServerStreamingClient[rpc.TailRecord]
	ctx     context.Context
	records []*rpc.TailRecord
}

func (b *burst) Recv() (*rpc.TailRecord, error) {
	if len(b.records) == 0 {
		<-b.ctx.Done()
		return nil, b.ctx.Err()
	}
	r := b.records[0]
	b.records = b.records[1:]
	return r, nil
}

// openShard starts a primary that owns no units.
func openShard(t *testing.T) *shard.Shard {
	t.Helper()
	s, err := shard.Open(shard.Options{ID: 2, Slots: 16, FS: vfs.NewMem(), Dir: "data", Wall: func() int64 { return time.Now().UnixMilli() }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := errors.Join(s.Start(t.Context()), s.Bootstrap(t.Context(), "heliosdb", "helios", "verifier", false)); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestFollowInBatches checks that a target logs all received records of the tail together. With one
// commit per record it would never catch up with a busy source.
func TestFollowInBatches(t *testing.T) {
	const records = 500
	s := openShard(t)
	ctx, cancel := context.WithCancel(t.Context())
	tail := &burst{ctx: ctx}
	for i := range records {
		v := storage.Version{Key: fmt.Appendf(tablecodec.UnitPrefix(20000, 0), "%d", i), Time: s.Visible() + hlc.Timestamp(i), Tombstone: true}
		tail.records = append(tail.records, &rpc.TailRecord{End: uint64(i + 1), Type: 1, Payload: rpc.AppendEntry(nil, v.Key, record.AppendVersion(nil, v))})
	}
	c := &copier{target: NewTarget(ctx, TargetOptions{Shard: s})}
	before := s.Log().End()
	ended := make(chan error, 1)
	go func() { ended <- c.follow(ctx, tail, cancel) }()
	for c.progress.reached(s.Log().End()) != records && len(ended) == 0 {
		time.Sleep(time.Millisecond)
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	r, err := s.Log().ReadFrom(before)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	ingests, versions := 0, 0
	for end := s.Log().End(); r.Pos() < end; {
		rec, err := r.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if rec.Type != wal.TypeIngest {
			continue
		}
		ingests++
		batch, err := storage.DecodeBatch(rec.Payload)
		if err != nil {
			t.Fatal(err)
		}
		versions += batch.Count()
	}
	if versions != records || ingests > records/10 {
		t.Errorf("%d versions came in %d records, want %d in few", versions, ingests, records)
	}
}

// TestRecordsAreFilled sends small chunks to a target that keeps up with them. Only records of the full size bypass
// its memtable.
func TestRecordsAreFilled(t *testing.T) {
	const chunks = 105
	for _, rate := range []int64{0, 1e8} {
		queue, limit := make(chan batch, chunks), throttle.New(rate)
		out, size := &recordCutter{queue: queue, limit: limit}, limit.Batch(fetchBytes)
		for i := range chunks {
			var x batch
			x.add(storage.Version{Time: hlc.Timestamp(i), Value: make([]byte, size/10-record.VersionHeadBytes)})
			if err := out.add(t.Context(), x); err != nil {
				t.Fatal(err)
			}
		}
		if err := out.flush(t.Context()); err != nil || len(queue) != 11 {
			t.Fatalf("at rate %d: %d records, want 11: %v", rate, len(queue), err)
		}
		close(queue)
		var next hlc.Timestamp
		for x := range queue {
			for _, v := range x.versions {
				if next++; v.Time != next-1 || x.bytes > size {
					t.Fatalf("at rate %d: version %d in place of %d, in a record of %d bytes", rate, v.Time, next-1, x.bytes)
				}
			}
		}
		if next != chunks {
			t.Errorf("at rate %d: %d versions, want %d", rate, next, chunks)
		}
	}
}

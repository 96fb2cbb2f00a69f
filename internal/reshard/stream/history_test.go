package stream

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// chunkedSource answers Copy with chunks of random lengths, and breaks some of its streams. It may then
// collect the key at which it stood, if that is deleted.
type chunkedSource struct {
	rpc.ReshardClient
	grpc.ClientStream
	rt        *rapid.T
	all, rest []storage.Version
	newest    map[string]storage.Version
	sent      []byte // the last key
	breaks    int
	ended     bool
}

func (s *chunkedSource) Copy(_ context.Context, req *rpc.CopyRequest, _ ...grpc.CallOption) (grpc.ServerStreamingClient[rpc.CopyChunk], error) {
	for s.rest = s.all; len(s.rest) > 0 && string(s.rest[0].Key) < string(req.GetResumeAfter()); {
		s.rest = s.rest[1:]
	}
	return s, nil
}

func (s *chunkedSource) Recv() (*rpc.CopyChunk, error) {
	if s.ended {
		return nil, io.EOF
	}
	if s.breaks < 3 && rapid.IntRange(0, 9).Draw(s.rt, "break") == 9 {
		if s.breaks++; s.newest[string(s.sent)].Tombstone && rapid.Bool().Draw(s.rt, "collect") {
			s.all = slices.DeleteFunc(s.all, func(v storage.Version) bool { return bytes.Equal(v.Key, s.sent) })
		}
		return nil, io.ErrUnexpectedEOF
	}
	n := min(len(s.rest), rapid.IntRange(1, 4).Draw(s.rt, "versions"))
	var buf, last []byte
	for _, v := range s.rest[:n] {
		buf, last = rpc.AppendEntry(buf, v.Key, record.AppendVersion(nil, v)), v.Key
	}
	s.rest, s.sent = s.rest[n:], last
	s.ended = n == 0 || len(s.rest) == 0 && rapid.Bool().Draw(s.rt, "last")
	return &rpc.CopyChunk{Chunk: rpc.NewChunk(buf, n, last), Last: s.ended}, nil
}

// TestTombstonesFollowWhatTheyHide holds that a fetch logs every version, and none after a tombstone that
// hides it. Garbage collection may remove that tombstone between any two records. The newest version
// comes last, because it may be a tombstone to a partial index.
func TestTombstonesFollowWhatTheyHide(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) { rapid.SyncTest(rt, checkFetchOrder) })
}

func checkFetchOrder(rt *rapid.T) {
	source := &chunkedSource{rt: rt, newest: map[string]storage.Version{}}
	for key := range rapid.IntRange(0, 4).Draw(rt, "keys") {
		for at := rapid.IntRange(1, 8).Draw(rt, "history"); at > 0; at-- {
			v := storage.Version{Key: []byte{byte(key)}, Time: hlc.Timestamp(at), Tombstone: rapid.Bool().Draw(rt, "tombstone")}
			if !v.Tombstone {
				v.Value = make([]byte, rapid.SampledFrom([]int{1, batchBytes / 2}).Draw(rt, "size"))
			}
			if source.all = append(source.all, v); v.Time > source.newest[string(v.Key)].Time {
				source.newest[string(v.Key)] = v
			}
		}
	}
	queue, done := make(chan batch, 1), make(chan []storage.Version, 1)
	go func() {
		var logged []storage.Version
		for x := range queue {
			logged = append(logged, x.versions...)
		}
		done <- logged
	}()
	func() {
		defer close(queue)
		out := &recordCutter{queue: queue, limit: throttle.New(0)}
		if err := errors.Join(new(copier).fetchRange(rt.Context(), source, nil, piece{}, out), out.flush(rt.Context())); err != nil {
			rt.Fatal(err)
		}
	}()
	deleted, last, logged := map[string]hlc.Timestamp{}, map[string]hlc.Timestamp{}, map[string]bool{}
	for _, v := range <-done {
		last[string(v.Key)], logged[fmt.Sprint(v.Key, v.Time)] = v.Time, true
		if v.Time < deleted[string(v.Key)] && !v.Tombstone {
			rt.Fatalf("version %d of key %x follows its tombstone", v.Time, v.Key)
		} else if v.Tombstone {
			deleted[string(v.Key)] = max(deleted[string(v.Key)], v.Time)
		}
	}
	for _, v := range source.all {
		if !logged[fmt.Sprint(v.Key, v.Time)] {
			rt.Fatalf("version %d of key %x is not logged", v.Time, v.Key)
		}
	}
	for key, at := range last {
		if at != source.newest[key].Time {
			rt.Fatalf("key %x ends with version %d, which is not its newest", key, at)
		}
	}
}

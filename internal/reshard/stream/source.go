package stream

import (
	"bytes"
	"context"
	"errors"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/shard/logtail"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/wal"
)

// source is the gRPC service from which the target of a move copies.
type source struct {
	rpc.UnimplementedReshardServer
	cluster   string
	shard     *shard.Shard
	retention *logtail.Retention
}

// NewSource returns the service that streams a shard's rows and log to the targets of moves. It
// serves only callers from the named cluster, and only while the node is primary. Each open tail
// retains the log that it has yet to send.
func NewSource(cluster string, s *shard.Shard, retention *logtail.Retention) rpc.ReshardServer {
	return &source{cluster: cluster, shard: s, retention: retention}
}

// chunkBytes is the size at which the source sends a chunk. Small chunks let a throttled target slow
// the source evenly; the target merges them when it can go faster.
var chunkBytes = threshold.Of("stream.chunkBytes", 128<<10, 256, 8<<10)

// chunkBuffers are where chunks are assembled, since their size is not known in advance. The slack
// holds the version that crosses chunkBytes.
var chunkBuffers = sync.Pool{New: func() any { return new(make([]byte, 0, chunkBytes+chunkBytes/8)) }}

// checkFence rejects a request that is meant for another cluster or shard, or that reaches a node
// which is not the current primary. It returns the fence for the responses.
func (s *source) checkFence(f *rpc.Fence) (*rpc.Fence, error) {
	id := uint32(s.shard.ID())
	term, leading := s.shard.Leading()
	switch {
	case f.GetCluster() != s.cluster || f.GetShard() != id:
		return nil, status.Errorf(codes.FailedPrecondition, "this is shard %d of cluster %s", id, s.cluster)
	case !leading || f.GetTerm() > term:
		return nil, status.Error(codes.Unavailable, "this node is not the primary")
	}
	return &rpc.Fence{Cluster: s.cluster, Shard: id, Term: term}, nil
}

// Copy sends every version in a key range or a grid that a read above the garbage collection horizon can see.
func (s *source) Copy(req *rpc.CopyRequest, wire grpc.ServerStreamingServer[rpc.CopyChunk]) error {
	fence, err := s.checkFence(req.GetFence())
	if err != nil {
		return err
	}
	ranges, err := requestedRanges(wire.Context(), s.shard, req)
	if err != nil {
		return err
	}
	pooled := chunkBuffers.Get().(*[]byte)
	defer chunkBuffers.Put(pooled)
	var last, value []byte
	buf, count := *pooled, 0
	send := func(end bool) error {
		horizon, err := shard.CopiedHistory{Shard: s.shard}.Horizon()
		if err != nil {
			return err
		}
		chunk := rpc.NewChunk(bytes.Clone(buf), count, bytes.Clone(last))
		err = wire.Send(&rpc.CopyChunk{Fence: fence, Snapshot: uint64(horizon), Last: end, Chunk: chunk})
		buf, count = *pooled, 0
		return err
	}
	add := func(v storage.Version) error {
		value = record.AppendVersion(value[:0], v)
		if buf = rpc.AppendEntry(buf, v.Key, value); len(v.Key) <= chunkBytes { // a longer key may not fit into a message twice
			last = append(last[:0], v.Key...)
		}
		if count++; len(buf) < chunkBytes {
			return nil
		}
		return send(false)
	}
	for _, r := range ranges {
		if err := shard.EachToCopy(s.shard, r[0], r[1], add); err != nil {
			return status.Error(codes.Internal, err.Error())
		}
	}
	return send(true)
}

// Tail sends the current log position, and then the versions that each later record commits in the
// moving units. A prepared transaction is sent when it commits, even if it was prepared before the
// call. While the target fetches rows it does not read this stream: Send then blocks, and the
// backlog stays in the log on disk rather than in memory.
func (s *source) Tail(req *rpc.TailRequest, wire grpc.ServerStreamingServer[rpc.TailRecord]) error {
	fence, err := s.checkFence(req.GetFence())
	if err != nil {
		return err
	}
	name := readerName(wire.Context())
	defer s.retention.Open(name, s.shard.Applied())()
	tail, err := shard.NewTail(s.shard, unitsOf(req.GetMoving()))
	if err != nil {
		return err
	}
	var sent uint64
	err = tail.Run(wire.Context(), func(end uint64, versions []storage.Version) error {
		s.retention.Advance(name, wal.LSN(end))
		for _, m := range tailMessages(sent, end, versions, tailMessageBytes) {
			m.Fence = fence
			if err := wire.Send(m); err != nil {
				return err
			}
		}
		sent = end
		return nil
	})
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// readerName identifies a tail for log retention. The peer address is unique, because each copy
// has its own connection.
func readerName(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return "move"
	}
	return "move to " + p.Addr.String()
}

// unitsOf is the inverse of movingOf.
func unitsOf(m *rpc.Moving) []placement.Unit {
	var units []placement.Unit
	for _, n := range m.GetSlots() {
		units = append(units, placement.Unit{N: n})
	}
	for _, c := range m.GetCells() {
		units = append(units, placement.Unit{Space: c.GetTable(), N: c.GetCell()})
	}
	return units
}

// movingOf returns the wire form of a set of units.
func movingOf(units []placement.Unit) *rpc.Moving {
	m := &rpc.Moving{}
	for _, u := range units {
		if u.Space == 0 {
			m.Slots = append(m.Slots, u.N)
		} else {
			m.Cells = append(m.Cells, &rpc.Cell{Table: u.Space, Cell: u.N})
		}
	}
	return m
}

// tailMessageBytes bounds the payload of a tail's message, unless one version is longer. A record that fits into a
// message may not do so once each of its rows has a timestamp.
var tailMessageBytes = threshold.Of("stream.tailMessageBytes", rpc.MaxMessageBytes/2, 1<<10, 64<<10)

// tailMessages packs the versions of the record from start to end into one or more messages. Only the last
// advances the target's position.
func tailMessages(start, end uint64, versions []storage.Version, limit int) []*rpc.TailRecord {
	last := &rpc.TailRecord{End: start, Commit: start}
	messages := []*rpc.TailRecord{last}
	var value, entry []byte
	for _, v := range versions {
		value = record.AppendVersion(value[:0], v)
		if entry = rpc.AppendEntry(entry[:0], v.Key, value); last.Type > 0 && len(last.Payload)+len(entry) > limit {
			last = &rpc.TailRecord{End: start, Commit: start}
			messages = append(messages, last)
		}
		last.Payload, last.Type = append(last.Payload, entry...), last.Type+1
	}
	last.End, last.Commit = end, end
	return messages
}

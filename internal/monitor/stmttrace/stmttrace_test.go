package stmttrace

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"
)

const ms = time.Millisecond

// served returns the report of a shard that waits for a lock and then commits.
func served(wait, commit time.Duration) string {
	var shard Trace
	shard.Start()
	since := time.Now()
	time.Sleep(wait)
	shard.WaitedForLock(since)
	_ = shard.Commit(func() error { time.Sleep(commit); return nil })
	return shard.StopAndReport()
}

func TestStatementOverShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trace := new(Trace)
		ctx := NewContext(t.Context(), trace)
		trace.Start()
		slow, fast := From(ctx).Send(2), From(ctx).Send(1)
		slow.Answered(served(50*ms, 0))
		fast.Answered(served(0, 0))
		_ = trace.Commit(func() error {
			trace.Send(2).Answered(served(0, 7*ms))
			return nil
		})
		want := Summary{RoundTrips: 2, Shards: []Shard{{1, 1, ms}, {2, 2, 57 * ms}}, LockWait: 50 * ms, Commit: 7 * ms}
		if got := trace.Summary(); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestCommitOnTheShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var trace Trace
		trace.Start()
		late := trace.Send(3)
		trace.Start()
		late.Answered(served(9*ms, 0))
		trace.Send(1).Answered(served(0, 4*ms))
		trace.Stop()
		trace.Send(1).Answered("")
		From(t.Context()).Send(1).Answered("")
		want := Summary{RoundTrips: 1, Shards: []Shard{{1, 1, 4 * ms}}, Commit: 4 * ms}
		if got := trace.Summary(); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

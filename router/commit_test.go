package router

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

func TestChooseCommit(t *testing.T) {
	for facts, want := range map[commitFacts]commitKind{
		{moment: midTransaction, shards: 1}:                                         commitLater,
		{moment: midTransaction, shards: 2, stageable: true}:                        commitLater,
		{moment: withLastWrite, shards: 1}:                                          commitOnePhasePipelined,
		{moment: withLastWrite, shards: 1, preparesAtCommit: true}:                  commitOnePhasePipelined,
		{moment: withLastWrite, shards: 1, validates: true}:                         commitLater,
		{moment: withLastWrite, shards: 2}:                                          commitTwoPhasePipelined,
		{moment: withLastWrite, shards: 2, stageable: true}:                         commitParallelPipelined,
		{moment: withLastWrite, shards: 2, stageable: true, preparesAtCommit: true}: commitLater,
		{moment: atCommit}:                             commitNothing,
		{moment: atCommit, shards: 1}:                  commitOnePhase,
		{moment: atCommit, shards: 3}:                  commitTwoPhase,
		{moment: atCommit, shards: 3, stageable: true}: commitParallel,
	} {
		if got := chooseCommit(facts); got != want {
			t.Errorf("%+v: kind %d, want %d", facts, got, want)
		}
	}
}

func TestMayBeForgotten(t *testing.T) {
	began := time.Now()
	for age, want := range map[time.Duration]bool{time.Minute: false, shardproto.CommitKept - time.Second: true, time.Hour: true} {
		if mayBeForgotten(began, began.Add(age)) != want {
			t.Errorf("%v after the request: %t", age, !want)
		}
	}
}

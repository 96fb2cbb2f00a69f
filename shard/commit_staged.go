package shard

import "github.com/heliosdb/helios/internal/cluster/shardproto"

// mayStage reports whether the shard can take part in staged (one-round) commits (T29). An asynchronous one
// cannot: a PREPARE record that it lost would undo the acknowledged rows of the other participants.
func (o *EngineOptions) mayStage() bool {
	return o.Async == nil || !o.Async()
}

// reportStaging reports to the router whether a transaction can still commit in one round, if that has
// changed for the connection. Large writes rule it out. So do notifications, because their key must not get
// an intent, and data written to every shard, such as pins, which routers expect on the first shard as soon
// as they have committed.
func reportStaging(t *Tx) {
	inParts := t.tx.Spilled() || t.tx.Overflowed()
	small := t.tx.Writes() <= shardproto.StagedKeysMax && t.tx.Bytes() <= shardproto.StagedBytesMax && !inParts
	t.c.setStaging(small && !t.notifies && t.everywhere == 0 && t.e.o.mayStage())
}

// resetStaging runs at the end of a transaction. If the connection last reported that staged (one-round) commits
// are ruled out, it reports them as allowed again, provided that the shard permits them. The router needs this in
// advance, because it may stage the next transaction together with its first statement.
func resetStaging(t *Tx) {
	if t.c.staging == noStaging {
		t.c.setStaging(t.e.o.mayStage())
	}
}

func (c *conn) setStaging(may bool) {
	if value := stagingValue(may); c.info.Login == RouterRole && value != c.staging {
		c.staging = value
		c.info.ParameterStatus(shardproto.StagingParameter, value)
	}
}

const noStaging = "off"

func stagingValue(may bool) string {
	if may {
		return shardproto.MayStage
	}
	return noStaging
}

package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// serialTx is the router's part of a SERIALIZABLE transaction that may write (T27). Its reads go
// over the transaction's own links, and each of those shards validates them at the commit.
type serialTx struct {
	// mover marks a background move of rows. The move reads under locks, so shards do not record its reads. But
	// they must check its writes against the reads of other committing serializable transactions, or a moved
	// row would escape that validation.
	mover bool
	wrote bool // a link has been used for a write or a lock; the statement's mu guards it
	// parents are the partitioned tables that were read. Fragments name only partitions.
	parents []types.OID
}

// SetModes replaces the transaction's options, such as its isolation level. It implements session.ModeSetter.
func (t *Tx) SetModes(o session.TxOptions) { t.o = o }

// beginSerial is called before each statement of a SERIALIZABLE transaction. It sets up read validation, and
// records the partitioned tables that q reads. A read-only transaction, or a query that is the whole
// transaction, needs only its snapshot.
func (t *Tx) beginSerial(ctx context.Context, q *plan.Query) error {
	if t.serial == nil {
		if t.o.ReadOnly || t.o.Alone && q.ReadOnly {
			return nil
		}
		// Validation must see all reads, so nothing prepares with its statement.
		t.serial, t.preparesAtCommit = &serialTx{wrote: len(t.links) > 0}, true
	}
	for _, rel := range q.Relations {
		if rel.Partitioned() && !slices.Contains(t.serial.parents, rel.OID) {
			t.serial.parents = append(t.serial.parents, rel.OID)
		}
	}
	return nil
}

// checksKeys reports whether the session runs the statement internally, to enforce a foreign or deferrable
// key.
func (s *statement) checksKeys() bool { return s.env != nil && s.env.Follows != exec.FollowsNone }

// recordsReads reports whether the statement must read over the transaction's own links, so that shards can
// validate its reads at a serializable commit. The reads of a key check (see checksKeys) matter only if the
// check fails and the transaction goes on, so they are recorded only while a savepoint is open.
func (s *statement) recordsReads() bool {
	return s.t.serial != nil && !s.t.serial.mover && (!s.checksKeys() || len(s.t.savepoints) > 0)
}

// describe sets the fields of a statement context that a serializable transaction needs.
func (x *serialTx) describe(c *shardproto.Context, s *statement) {
	c.Serializable, c.SerialSnapshot, c.ChecksKeys = true, s.t.fixed, x.mover || s.checksKeys()
}

// noteWrite makes the first written shard the coordinator shard, which then need not prepare its rows.
// DDL overrides that: see chooseCoordinator.
func (x *serialTx) noteWrite(order []cluster.ShardID, id cluster.ShardID) {
	if x != nil && !x.wrote {
		x.wrote = true
		i := slices.Index(order, id)
		order[0], order[i] = order[i], order[0]
	}
}

// endReads runs before a serializable transaction commits or prepares. One that has only read is serialized
// at its snapshot, and releases its shards without validation. One that has written registers its reads of
// partitioned tables' definitions on the coordinator shard.
func (t *Tx) endReads(ctx context.Context) error {
	if !t.serial.wrote {
		err := t.each(func(l *link) error { l.rollback(ctx); return nil })
		clear(t.links)
		if t.order = nil; t.r.o.Reads != nil {
			t.s.noteSeen(t.r.Heard())
		}
		return err
	}
	if len(t.serial.parents) == 0 || len(t.order) == 0 {
		return nil
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	w := (&statement{t: t, r: t.r, m: m, settings: t.settings()}).newBatch()
	w.reads = true
	for _, oid := range t.serial.parents {
		w.add(t.order[0], remote.Statement{SQL: shardproto.ReadDefinition, Params: []remote.Param{param(types.T(types.OIDOID), types.Int(int64(oid)))}}, nil, nil)
	}
	return clientError(w.run(ctx, false))
}

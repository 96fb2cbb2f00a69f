package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// claimDeferrable takes a shared lock on a value of a deferrable unique key that the transaction gives to a
// row, and remembers it. Others may give the same value to their rows; the conflict is resolved when the key
// is checked (internal/shard/txn/settle.go).
func (t *Tx) claimDeferrable(ctx context.Context, e tablecodec.Entry) error {
	key := e.ValueLock()
	if err := t.tx.Lock(ctx, key, txn.KeyShare, txn.Block, 0); err != nil {
		return err
	}
	if t.claims == nil {
		t.claims = make(map[types.OID][]string)
	}
	t.claims[e.Index.OID] = append(t.claims[e.Index.OID], string(key))
	return nil
}

// awaitDeferrableKeys runs before a statement that checks deferred unique keys, and does nothing for others. For
// each value that the transaction has claimed in the statement's tables (see claimDeferrable), it waits until the
// value can be checked against the other transactions that claim it. It then forgets those claims.
func (t *Tx) awaitDeferrableKeys(ctx context.Context, m statementContext, q *plan.Query) error {
	if !m.ChecksDeferred {
		return nil
	}
	for _, rel := range q.Relations {
		for _, x := range rel.AllIndexes() {
			for _, key := range t.claims[x.OID] {
				if err := t.tx.Settle(ctx, key); err != nil {
					return err
				}
			}
			delete(t.claims, x.OID)
		}
	}
	return nil
}

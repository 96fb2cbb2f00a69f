package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// claimDeferrable notes that a row gets a value of a deferrable unique key. Others may give it to rows of
// theirs, too: who is right is seen when the key is checked (txn/settle.go).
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

// awaitDeferrableKeys waits until the deferrable keys of the tables that a statement reads can be checked, if
// the statement is to do that.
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

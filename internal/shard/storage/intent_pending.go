package storage

import (
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// pending lists the store's prepared transactions, each from before its intents are written until
// after they are gone. It is immutable, and replaced under the apply lock.
//
// All intents of a key share one physical key. Pebble keeps each write and deletion of that physical key until the
// next flush, and an iterator steps over them one by one: thousands, for a row that every transaction updates.
// Readers therefore seek past the intent's key unless this list says that an intent may be there. The list also
// holds copies of small transactions' intents, so that Apply can prepare and resolve those transactions without
// reading Pebble.
type pending []*pendingTx

// pendingTx is the pending list's entry for a prepared transaction, or for one part of a large one.
type pendingTx struct {
	gid         string
	first, last string // bound its keys, unless unbounded
	unbounded   bool

	// Copies of what is stored; nil for a large transaction.
	row     []byte
	intents map[string][]byte
}

var (
	// pendingMax is the length of the pending list above which reading Pebble is cheaper than searching the
	// list.
	pendingMax = threshold.Of("storage.pendingMax", 64, 1, 8)
	// A transaction is copied if it is below pendingCopyBytes, or has few keys and is below pendingWideBytes,
	// as a batch of rows with vectors does.
	pendingCopyBytes = threshold.Of("storage.pendingCopyBytes", 64<<10, 128, 4<<10)
	pendingWideBytes = threshold.Of("storage.pendingWideBytes", 512<<10, 512, 16<<10)
	pendingWideKeys  = threshold.Of("storage.pendingWideKeys", 1024, 2, 32)
)

// worthCopying reports whether a batch is small enough for the pending list to keep copies of its intents.
func worthCopying(b *Batch) bool {
	return b.Size() < pendingCopyBytes || b.Size() < pendingWideBytes && b.Count() <= pendingWideKeys
}

// add keeps a copy of an intent's stored value, if the transaction keeps copies.
func (tx *pendingTx) add(key, stored []byte) {
	if tx.intents != nil {
		tx.intents[string(key)] = slices.Clone(stored)
	}
}

// newPendingTx returns the pending list's entry for a batch that is about to be prepared. If copied is set, the
// entry keeps copies of the stored intents and of the transaction's row, which the caller must add.
func newPendingTx(gid string, b *Batch, copied bool) *pendingTx {
	var first, last []byte
	keys := 0
	for op := range b.Ops() {
		if op.Kind == OpLock || op.Kind == OpPutMeta || op.Kind == OpDeleteMeta {
			continue
		}
		if keys++; keys == 1 || string(op.Key) < string(first) {
			first = op.Key
		}
		if string(op.Key) > string(last) {
			last = op.Key
		}
	}
	tx := &pendingTx{gid: gid, first: string(first), last: string(last)}
	if copied {
		tx.intents = make(map[string][]byte, keys)
	}
	return tx
}

// find returns the stored intent at key, or nil. If known is false, the caller must read Pebble.
func (p pending) find(key []byte) (stored []byte, known bool) {
	if len(p) > pendingMax {
		return nil, false
	}
	for _, tx := range p {
		if tx.intents != nil {
			if stored, ok := tx.intents[string(key)]; ok {
				return stored, true
			}
		} else if tx.unbounded || tx.first <= string(key) && string(key) <= tx.last {
			return nil, false
		}
	}
	return nil, true
}

// mayHave reports whether key can have an intent.
func (p pending) mayHave(key []byte) bool {
	stored, known := p.find(key)
	return stored != nil || !known
}

// named returns the transaction of a gid, or nil.
func (p pending) named(gid string) *pendingTx {
	if i := slices.IndexFunc(p, func(tx *pendingTx) bool { return tx.gid == gid }); i >= 0 {
		return p[i]
	}
	return nil
}

func (p pending) with(tx *pendingTx) *pending {
	next := append(slices.Clip(p), tx)
	return &next
}

func (p pending) without(gid string) *pending {
	next := slices.DeleteFunc(slices.Clone(p), func(tx *pendingTx) bool { return tx.gid == gid })
	return &next
}

// uncopied returns the list without its copies of intents, which a range deletion would make stale.
func (p pending) uncopied() *pending {
	next := make(pending, len(p))
	for i, tx := range p {
		next[i] = &pendingTx{gid: tx.gid, first: tx.first, last: tx.last, unbounded: tx.unbounded}
	}
	return &next
}

// loadPending rebuilds the pending list and the staged batches from the stored prepared transactions.
func (s *Store) loadPending() error {
	var list pending
	err := s.each(spacePrepared, nil, nil, func(gid, value []byte) error {
		ts, kept, err := decodePrepared(value)
		if err != nil || !kept.Staged() {
			list = append(list, &pendingTx{gid: string(gid), unbounded: true})
			return err
		}
		staged, err := describeStaged(string(gid), ts, kept)
		if err == nil {
			s.staged.add(staged)
		}
		return err
	})
	s.pending.Store(&list)
	return err
}

// mayHaveIntent reports whether a snapshot must look for an intent at key, judging by the pending list as it was
// when the cursor was opened. Intents prepared after that can be ignored, because they commit above every snapshot
// that existed then.
func (c *cursor) mayHaveIntent(key []byte) bool { return c.pending == nil || c.pending.mayHave(key) }

// appendFirst extends a prefix to the first physical key that a snapshot must read: that of the intent if
// there may be one, otherwise that of the newest possible version.
func (c *cursor) appendFirst(prefix []byte) []byte {
	if c.mayHaveIntent(userKey(prefix)) {
		return appendIntent(prefix)
	}
	return appendTime(prefix, hlc.Max)
}

// mayBeHot reports whether the key with the given physical prefix has an intent of a transaction that is small
// enough for the pending list to copy. Such a row may be updated often and have many obsolete intents in Pebble, so
// a seek past them is faster than a step.
func (c *cursor) mayBeHot(prefix []byte) bool {
	if c.pending == nil {
		return false
	}
	stored, _ := c.pending.find(userKey(prefix))
	return stored != nil
}

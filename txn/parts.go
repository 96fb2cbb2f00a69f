package txn

import (
	"cmp"
	"errors"
	"slices"

	"github.com/heliosdb/helios/storage"
)

// Parts gives the writes of the keys from lo to before hi (nil: no end), each key once and in
// order, in batches of about so many bytes: those of a transaction that memory cannot hold.
// The locks between come with them, as Batch gives them. Nothing may be written meanwhile.
func (t *Tx) Parts(lo, hi []byte, bytes int, each func(*storage.Batch) error) (err error) {
	locks := t.lockedKeys(lo, hi)
	own := t.buf.own(lo, hi, false, now)
	defer func() { err = errors.Join(err, own.close()) }()
	b := new(storage.Batch)
	full := func() error {
		if b.Size() < bytes {
			return nil
		}
		last := b
		b = new(storage.Batch)
		b.Grow(0, int64(bytes+bytes/16)) // growing by append would copy each part five times
		return each(last)
	}
	for !own.empty() {
		w := own.next()
		for len(locks) > 0 && locks[0].key <= w.key {
			if locks[0].key < w.key || locks[0].mode < Update {
				b.Lock([]byte(locks[0].key), uint8(locks[0].mode))
			}
			locks = locks[1:]
		}
		w.add(b, []byte(w.key))
		if err := full(); err != nil {
			return err
		}
	}
	if err := own.err(); err != nil {
		return err
	}
	for _, l := range locks {
		b.Lock([]byte(l.key), uint8(l.mode))
		if err := full(); err != nil {
			return err
		}
	}
	if b.Count() == 0 {
		return nil
	}
	return each(b)
}

type lockedKey struct {
	key  string
	mode Mode
}

// lockedKeys are the keys of a range that the transaction has locked, in order.
func (t *Tx) lockedKeys(lo, hi []byte) []lockedKey {
	var out []lockedKey
	for key, mode := range t.locks.Of(t.ID) {
		if key >= string(lo) && (hi == nil || key < string(hi)) {
			out = append(out, lockedKey{key, mode})
		}
	}
	slices.SortFunc(out, func(a, b lockedKey) int { return cmp.Compare(a.key, b.key) })
	return out
}

package txn

import (
	"errors"

	"github.com/heliosdb/helios/internal/shard/storage"
)

// Parts gives the writes of the keys from lo to before hi (nil: no end), each key once and in
// order, in batches of about so many bytes: those of a transaction that memory cannot hold.
// The locks between come with them, as Batch gives them. Nothing may be written meanwhile.
func (t *Tx) Parts(lo, hi []byte, bytes int, each func(*storage.Batch) error) (err error) {
	locks := t.scanLocks(lo, hi)
	own := t.buf.own(lo, hi, false, now)
	defer func() { err = errors.Join(err, own.close(), locks.close()) }()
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
		for ; locks.key != nil && string(locks.key) < w.key; locks.next() {
			b.Lock(locks.key, uint8(locks.mode))
			if err := full(); err != nil {
				return err
			}
		}
		for ; locks.key != nil && string(locks.key) == w.key; locks.next() {
			if locks.mode < Update { // in the same batch as its write
				b.Lock(locks.key, uint8(locks.mode))
			}
		}
		w.add(b, []byte(w.key))
		if err := full(); err != nil {
			return err
		}
	}
	if err := own.err(); err != nil {
		return err
	}
	for ; locks.key != nil; locks.next() {
		b.Lock(locks.key, uint8(locks.mode))
		if err := full(); err != nil {
			return err
		}
	}
	if b.Count() == 0 {
		return nil
	}
	return each(b)
}

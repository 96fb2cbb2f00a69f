package storage

import "fmt"

// Replacing returns a copy of e, a Prepare effect, that overwrites the intents of abandoned transactions instead of
// failing with ErrIntent. abandoned must return true only for a transaction that can never commit; Apply calls it
// with the apply lock held. If abandoned is nil, e is returned unchanged.
func (e Effect) Replacing(abandoned func(gid string) bool) Effect {
	if abandoned != nil {
		e.abandoned = new(abandoned)
	}
	return e
}

// replaceIntent lets eff overwrite the intent that is stored at key, or returns ErrIntent.
func (w *writer) replaceIntent(eff Effect, key, stored []byte) error {
	s, value := cutStub(stored)
	_, gid, err := decodeIntentRawGID(key, value)
	if err != nil {
		return err
	}
	if string(gid) != w.replaced {
		if eff.abandoned == nil || !(*eff.abandoned)(string(gid)) {
			return fmt.Errorf("%w: key %x", ErrIntent, key)
		}
		w.replaced = string(gid)
		w.store.pending.Store(w.store.pending.Load().uncopied())
		w.store.logger.Warn("replacing intents of an abandoned transaction", "gid", w.replaced, "by", eff.gid)
	}
	return deleteValue(w.Batch, key, s)
}

// isForeign reports whether a stored intent belongs to another transaction than gid. An abort meets such
// an intent if its own was replaced, or removed with its range.
func isForeign(gid string, key, stored []byte) bool {
	_, value := cutStub(stored)
	_, owner, err := decodeIntentRawGID(key, value)
	return err == nil && string(owner) != gid
}

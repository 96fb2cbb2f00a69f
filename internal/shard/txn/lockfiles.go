package txn

import (
	"hash/maphash"

	"github.com/heliosdb/helios/internal/shard/storage"
)

// lockFiles are the older locks of an overflow. Each is a draft without a value, numbered by its mode and then by
// its number in the overflow, so a key's last visible draft is its strongest lock.
type lockFiles struct{ draftFiles }

// modeShift is the position of a lock's mode in the number of its draft.
const modeShift = 48

func lockOfDraft(n int) (mode Mode, number int) { return Mode(n >> modeShift), n & (1<<modeShift - 1) }

// write adds a log whose first entry has a given number. Readers see its locks once the caller has advanced end.
func (f *lockFiles) write(log *lockLog, first int) error {
	return f.files.write(func(yield func(storage.Draft) bool) {
		for _, s := range log.sorted(nil, nil) {
			key := log.key(s.at)
			f.filter.add(maphash.Bytes(keyFilterSeed, key))
			if !yield(storage.Draft{Key: key, Number: int(log.entries[s.at].mode)<<modeShift | (first + s.at), Deleted: true}) {
				return
			}
		}
	})
}

// scan returns the strongest lock of each key from lo to before hi.
func (f *lockFiles) scan(lo, hi []byte) *drafts {
	sees := f.sees(now)
	return f.files.scan(lo, hi, false, func(n int) bool {
		_, number := lockOfDraft(n)
		return sees(number)
	})
}

// find returns the strongest lock of a key. f may be nil. It scans, because a point read would load the filter
// of each file, which the small cache cannot keep.
func (f *lockFiles) find(key string, hash uint64) (found overflowed, err error) {
	if f == nil || !f.filter.mayHave(hash) {
		return found, nil
	}
	drafts := f.scan([]byte(key), []byte(key+"\x00"))
	if drafts.Next() {
		mode, number := lockOfDraft(drafts.Draft().Number)
		found = overflowed{1 << mode, number}
	}
	return found, drafts.Close()
}

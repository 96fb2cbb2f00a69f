package txn

import (
	"bytes"
	"slices"
)

// lockScan merges a transaction's locks in the table, in its overflow's log and in its files, in key order. A
// row or value comes once, in its strongest mode; a table comes once for each mode.
type lockScan struct {
	lockedKey // the current lock, which is valid until next; a nil key ends the scan
	table     []lockedKey
	log       *lockLog
	inLog     []sortedLock
	files     *drafts // nil: none
	inFiles   bool    // files has a current draft
}

type lockedKey struct {
	key  []byte
	mode Mode
}

// scanLocks returns a scan at the first of the locks from lo to before hi (nil: no end). It may leave out those
// of LockNew. The caller must close it.
func (t *Tx) scanLocks(lo, hi []byte) *lockScan {
	s := new(lockScan)
	for key, mode := range t.locks.Of(t.ID) {
		if key >= string(lo) && (hi == nil || key < string(hi)) {
			s.table = append(s.table, lockedKey{[]byte(key), mode})
		}
	}
	slices.SortFunc(s.table, func(a, b lockedKey) int { return bytes.Compare(a.key, b.key) })
	if o := t.overflow(); o != nil && o.logged.most != "" {
		lo = []byte(max(string(lo), o.logged.least))
		if hi == nil || o.logged.most < string(hi) {
			hi = []byte(o.logged.most + "\x00")
		}
		if bytes.Compare(lo, hi) < 0 {
			if s.log, s.inLog = &o.log, o.log.sorted(lo, hi); o.files != nil {
				s.files = o.files.scan(lo, hi)
				s.inFiles = s.files.Next()
			}
		}
	}
	s.next()
	return s
}

// least returns the least key that is left, or nil.
func (s *lockScan) least() (least []byte) {
	offer := func(key []byte) {
		if least == nil || bytes.Compare(key, least) < 0 {
			least = key
		}
	}
	if len(s.table) > 0 {
		offer(s.table[0].key)
	}
	if len(s.inLog) > 0 {
		offer(s.log.key(s.inLog[0].at))
	}
	if s.inFiles {
		offer(s.files.Draft().Key)
	}
	return least
}

func (s *lockScan) next() {
	least := s.least()
	if least == nil {
		s.key = nil
		return
	}
	s.key, s.mode = append(s.key[:0], least...), KeyShare
	if len(s.table) > 0 && bytes.Equal(s.table[0].key, s.key) {
		s.mode, s.table = s.table[0].mode, s.table[1:]
	}
	for len(s.inLog) > 0 && bytes.Equal(s.log.key(s.inLog[0].at), s.key) {
		s.mode, s.inLog = max(s.mode, s.log.entries[s.inLog[0].at].mode), s.inLog[1:]
	}
	if s.inFiles && bytes.Equal(s.files.Draft().Key, s.key) {
		mode, _ := lockOfDraft(s.files.Draft().Number)
		s.mode, s.inFiles = max(s.mode, mode), s.files.Next()
	}
}

// close returns the error that has cut the scan short, if any.
func (s *lockScan) close() error {
	if s.files == nil {
		return nil
	}
	return s.files.Close()
}

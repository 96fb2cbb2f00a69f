package shard

import (
	"errors"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
)

// The default floor of free disk space is a share of the disk, within bounds. The floor leaves space to
// delete, log and compact the existing data.
const (
	floorShare = 20 // the floor is 1/20 of the disk
	floorLeast = 256 << 20
	floorMost  = 1 << 30
)

// A measurement of free space is valid for a second, or until an eighth of the floor may have been written.
const (
	spaceEvery = time.Second
	spaceShare = 8
)

// removalShare limits large deletions, which also write: a tombstone for each row and index entry. One larger
// than removalFree must leave 1/removalShare of the floor free.
const removalShare = 2

var removalFree = threshold.Of[int64]("shard.removalFree", 1<<20, 256, 16<<10)

// writtenTwice is the factor by which writes consume disk space: they go to the log, and then to the store.
const writtenTwice = 2

// diskSpace tracks the free space on a shard's disk. It refuses writes (53100) while there is still enough for
// everything else, because neither the log nor the store survives a full disk.
type diskSpace struct {
	fs  vfs.FS
	dir string
	min int64 // the configured floor; 0 for the default, negative for none

	measuring syncutil.Mutex // held during a query of the file system, which may be slow; taken before mu

	// Commits return their grants under the shard's lock, so nobody may wait for the disk with mu held.
	mu struct {
		syncutil.Mutex
		free, floor int64
		total       int64 // 0 before the first measurement
		since       time.Time
		taken       int64 // bytes admitted since the last measurement
		granted     int64 // bytes reserved for commits and not written yet
		written     int64 // total bytes of grants written
	}
}

// admit charges a write of the given size against the free space, twice, because it goes to both the log and
// the store. It returns SQLSTATE 53100 (disk full) if too little space would remain.
func (s *diskSpace) admit(bytes int64) error { return s.admitWrite(bytes, false) }

// admitWrite is admit with a removal flag, which lets a transaction that only deletes rows use part of the
// floor.
func (s *diskSpace) admitWrite(bytes int64, removal bool) error {
	return s.ifAvailable(writtenTwice*bytes, removal, func(n int64) { s.mu.taken += n })
}

// scarce reports whether writes are refused for lack of space, or soon will be.
func (s *diskSpace) scarce() bool {
	if s.min < 0 || s.lockCurrent() != nil {
		return false
	}
	defer s.mu.Unlock()
	return s.checkFree(s.mu.floor/spaceShare, false) != nil
}

// ifAvailable returns 53100 unless need bytes of disk space are available. Otherwise it calls count with
// them, with mu held.
func (s *diskSpace) ifAvailable(need int64, removal bool, count func(int64)) error {
	if s.min < 0 {
		return nil
	}
	if err := s.lockCurrent(); err != nil {
		return err
	}
	defer s.mu.Unlock()
	err := s.checkFree(need, removal)
	if err == nil {
		count(need)
	}
	return err
}

// lockCurrent locks mu, after measuring the free space again if the last measurement is outdated. On error mu
// is not held.
func (s *diskSpace) lockCurrent() error {
	s.mu.Lock()
	if s.isCurrent() {
		return nil
	}
	s.mu.Unlock()
	if err := s.refresh(); err != nil {
		return err
	}
	s.mu.Lock()
	return nil
}

// isCurrent reports whether the last measurement of free space is still valid. mu must be held.
func (s *diskSpace) isCurrent() bool {
	return time.Since(s.mu.since) < spaceEvery && s.mu.taken <= s.mu.floor/spaceShare
}

// refresh measures the free space, unless another goroutine has just done so.
func (s *diskSpace) refresh() error {
	s.measuring.Lock()
	defer s.measuring.Unlock()
	s.mu.Lock()
	known := s.isCurrent()
	s.mu.Unlock()
	if known {
		return nil
	}
	return s.measure()
}

// checkFree returns 53100 if writing need bytes would leave less free space than the floor. mu must be held.
func (s *diskSpace) checkFree(need int64, removal bool) error {
	free, floor := s.mu.free-s.mu.granted, s.mu.floor
	if removal {
		floor /= removalShare
	}
	if free-need >= floor {
		return nil
	}
	if removal {
		return types.Errorf("53100", "could not delete this many rows at once: the disk has %d MB free, and %d MB must stay free", free>>20, floor>>20).
			WithHint("Delete the rows in several transactions. Each frees its space within minutes.")
	}
	return types.Errorf("53100", "could not write: the disk has %d MB free, and %d MB must stay free", free>>20, floor>>20).
		WithHint("Reads still work, as do DELETE, TRUNCATE and DROP, which free space within minutes. The server's --free-space-min sets the threshold.")
}

// reservation is disk space reserved for what a transaction is about to log. The mu of its diskSpace guards it.
type reservation struct{ left int64 }

// reserve reserves disk space in g for logging the given bytes, or returns 53100.
func (s *diskSpace) reserve(g *reservation, bytes int64, removal bool) error {
	return s.ifAvailable(writtenTwice*bytes, removal, func(n int64) {
		g.left += n
		s.mu.granted += n
	})
}

// checkReserved is called before a transaction logs the given bytes out of its reservation g. It returns 53100 if
// the disk lacks space for them despite the reservation, since other processes write to it too.
func (s *diskSpace) checkReserved(g *reservation, bytes int64, removal bool) error {
	s.mu.Lock()
	need := writtenTwice*bytes - g.left
	s.mu.Unlock()
	return s.ifAvailable(need, removal, func(int64) {})
}

// wrote converts the given bytes of a reservation into used space, once they are written.
func (s *diskSpace) wrote(g *reservation, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := min(writtenTwice*bytes, g.left)
	g.left -= n
	s.mu.granted -= n
	s.mu.taken += n
	s.mu.written += n
}

// wroteAll ends a reservation, when the record is applied or never will be.
func (s *diskSpace) wroteAll(g *reservation) { s.wrote(g, math.MaxInt64/writtenTwice) }

// Room admits the given bytes of temporary files, or returns 53100 if the disk is too full.
func (s *Shard) Room(bytes int64) error { return s.space.admit(bytes / writtenTwice) }

// spaceCheckedTaker wraps the receiver of a base backup, and fails with 53100 when the disk gets too full.
type spaceCheckedTaker struct {
	storage.Taker
	space *diskSpace
	taken int64 // bytes since the last check of free space
}

var roomStep = threshold.Of[int64]("shard.roomStep", 1<<20, 1<<10, 32<<10)

func (t *spaceCheckedTaker) Put(key, value []byte) error {
	if t.taken += int64(len(key) + len(value)); t.taken >= roomStep {
		if err := t.space.admit(t.taken / writtenTwice); err != nil {
			return err
		}
		t.taken = 0
	}
	return t.Taker.Put(key, value)
}

// Cramped reports whether free disk space is close to its floor, so that data kept only for others, such as
// log and pinned versions, should be released.
func (s *Shard) Cramped() bool { return s.space.spare() < 0 }

// spare returns the free bytes above the level at which the disk is cramped.
func (s *diskSpace) spare() int64 {
	if s.min < 0 {
		return math.MaxInt64
	}
	if err := s.lockCurrent(); err != nil {
		return 0 // writers get the error
	}
	defer s.mu.Unlock()
	return s.mu.free - crampedFloors*s.mu.floor
}

// crampedFloors is the multiple of the floor below which the disk counts as cramped, and retained log is
// given up.
const crampedFloors = 2

// startLeast caps the free space that opening a shard requires: enough for a new log segment and for what
// replay flushes.
const startLeast = 128 << 20

// checkStartup refuses to open a shard on a nearly full disk, because the log or the store would soon end the
// process.
func (s *diskSpace) checkStartup() error {
	if s.min < 0 {
		return nil
	}
	if err := s.refresh(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if need := min(s.mu.floor/2, startLeast); s.mu.free < need {
		return types.Errorf("53100", "the disk has %d MB free, startup needs %d MB: free some space, or lower --free-space-min", s.mu.free>>20, need>>20)
	}
	return nil
}

// measure queries the file system for its free space, and computes the floor. s.measuring must be held. A file
// system that cannot report its size has no floor. The answer may miss what commits write during the query, so that
// is subtracted.
func (s *diskSpace) measure() error {
	s.mu.Lock()
	taken, written := s.mu.taken, s.mu.written
	s.mu.Unlock()
	usage, err := s.fs.GetDiskUsage(s.dir)
	s.mu.Lock()
	defer s.mu.Unlock()
	if errors.Is(err, vfs.ErrUnsupported) {
		s.min = -1
		s.mu.free, s.mu.floor = 1<<62, 0
		return nil
	}
	if err != nil {
		return types.Errorf("58030", "could not determine the free disk space: %w", err)
	}
	s.mu.free, s.mu.floor = int64(min(usage.AvailBytes, 1<<62))-(s.mu.written-written), s.min
	if s.min == 0 {
		s.mu.floor = max(floorLeast, min(floorMost, int64(usage.TotalBytes/floorShare)))
	}
	s.mu.since, s.mu.taken, s.mu.total = time.Now(), s.mu.taken-taken, int64(min(usage.TotalBytes, 1<<62))
	return nil
}

// lastUsage returns the last measurement, and does not wait for the disk.
func (s *diskSpace) lastUsage() (free, total int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(max(s.mu.free, 0), s.mu.total), s.mu.total
}

// admitWrite must be called before a transaction writes more rows. It returns 53100 if the disk lacks space
// for the transaction.
func (t *Tx) admitWrite() error {
	t.grew = true
	return t.e.space.admit(t.tx.Bytes())
}

// admitDelete must be called before a transaction deletes more rows. It checks the disk space each time the
// writes have grown by removalFree.
func (t *Tx) admitDelete() error {
	bytes := t.tx.Bytes()
	if bytes < t.shrunk+removalFree {
		return nil
	}
	t.shrunk = bytes
	return t.e.space.admitWrite(bytes, !t.grew)
}

// reserveSpace must be called before a transaction's record is logged. It reserves disk space for the record,
// and fails if Drain has terminated the transaction.
func (t *Tx) reserveSpace() error {
	if t.ended.Load() {
		return commit.NotPrimary()
	}
	if t.isSmallDeletion() {
		return nil
	}
	return t.e.space.reserve(&t.reserved, t.tx.Bytes(), !t.grew)
}

// isSmallDeletion reports whether a transaction only deletes a few rows, and so may commit however full the
// disk is.
func (t *Tx) isSmallDeletion() bool { return !t.grew && t.tx.Bytes() <= removalFree }

// releaseResources releases a transaction's locks and disk reservation, and wakes the readers of its
// notifications. It is called when the record is applied or never will be.
func (t *Tx) releaseResources() {
	t.tx.End()
	t.e.space.wroteAll(&t.reserved)
	t.wakeListeners()
}

package shard

import (
	"errors"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/types"
)

// The floor for free space that a shard keeps when its node names none: a share of the disk
// within bounds. Below it what is there can still be deleted, logged and compacted.
const (
	floorShare = 20 // one in
	floorLeast = 256 << 20
	floorMost  = 1 << 30
)

// What is known about the disk counts for a moment, or until an eighth of the floor may have
// been written.
const (
	spaceEvery = time.Second
	spaceShare = 8
)

// Who removes rows writes, too: a tombstone for each row and index entry. More than removalFree of
// them have to leave a part of the floor free.
const removalShare = 2 // one in

var removalFree = threshold.Of[int64]("shard.removalFree", 1<<20, 256, 16<<10)

// writtenTwice: what a transaction writes goes to the log, and to the store behind it.
const writtenTwice = 2

// diskSpace watches the disk under a shard: writes are turned away (53100) while there is room
// for everything else, because neither the log nor the store survives a full disk.
type diskSpace struct {
	fs  vfs.FS
	dir string
	min int64 // configured, 0 for the default, negative for none

	measuring syncutil.Mutex // held while the file system is asked, which may take long; taken before mu

	// Commits give back their grants under the shard's lock, so nobody waits for a disk with mu held.
	mu struct {
		syncutil.Mutex
		free, floor int64
		since       time.Time
		taken       int64 // bytes that were let through since
		granted     int64 // bytes that commits were given and have not written yet
		written     int64 // bytes of grants that were written, ever
	}
}

// admit lets a transaction that holds so many bytes write on, or says 53100.
func (s *diskSpace) admit(bytes int64) error { return s.admitWrite(bytes, false) }

// admitWrite is take, also for a transaction that only removes rows.
func (s *diskSpace) admitWrite(bytes int64, removal bool) error {
	return s.ifAvailable(writtenTwice*bytes, removal, func(n int64) { s.mu.taken += n })
}

// ifAvailable has so many bytes counted if they may be written, or says 53100. count runs with mu held.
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

// lockCurrent takes mu, once what is known about the disk is new enough.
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

// isCurrent tells whether what is known about the disk still counts; mu is held.
func (s *diskSpace) isCurrent() bool {
	return time.Since(s.mu.since) < spaceEvery && s.mu.taken <= s.mu.floor/spaceShare
}

// refresh asks the file system, unless somebody else has meanwhile.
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

// checkFree tells whether so many bytes may be written; mu is held.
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

// reservation is room for what a transaction is about to log: nobody else gets it until that is
// written. The mu of its space guards it.
type reservation struct{ left int64 }

// reserve lets a transaction log so many bytes, or says 53100.
func (s *diskSpace) reserve(g *reservation, bytes int64, removal bool) error {
	return s.ifAvailable(writtenTwice*bytes, removal, func(n int64) {
		g.left += n
		s.mu.granted += n
	})
}

// checkReserved tells whether there is room for a part of what was granted: others write to the disk, too.
func (s *diskSpace) checkReserved(g *reservation, bytes int64, removal bool) error {
	s.mu.Lock()
	need := writtenTwice*bytes - g.left
	s.mu.Unlock()
	return s.ifAvailable(need, removal, func(int64) {})
}

// wrote takes back the grant of so many bytes, which are written.
func (s *diskSpace) wrote(g *reservation, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := min(writtenTwice*bytes, g.left)
	g.left -= n
	s.mu.granted -= n
	s.mu.taken += n
	s.mu.written += n
}

// wroteAll takes back all of a grant: the record is applied, or never will be.
func (s *diskSpace) wroteAll(g *reservation) { s.wrote(g, math.MaxInt64/writtenTwice) }

// Room lets temporary files grow by so many bytes, or says 53100.
func (s *Shard) Room(bytes int64) error { return s.space.admit(bytes / writtenTwice) }

// spaceCheckedTaker takes a copy as long as there is room for it.
type spaceCheckedTaker struct {
	storage.Taker
	space *diskSpace
	taken int64 // bytes since it asked for room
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

// Cramped reports whether the disk is close to its floor: what only others need should go.
func (s *Shard) Cramped() bool { return s.space.spare() < 0 }

// spare returns the free bytes above the level at which the disk is cramped.
func (s *diskSpace) spare() int64 {
	if s.min < 0 {
		return math.MaxInt64
	}
	if err := s.lockCurrent(); err != nil {
		return 0 // who writes is told
	}
	defer s.mu.Unlock()
	return s.mu.free - crampedFloors*s.mu.floor
}

// crampedFloors: log is given up while there is still so much more free than must be.
const crampedFloors = 2

// startLeast is the most of the floor that a start asks for: for a new segment of the log,
// and for what replaying it flushes.
const startLeast = 128 << 20

// checkStartup refuses to open a shard on a disk that is as good as full: the log or the store would
// end the process soon after.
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

// measure asks the file system; asking is held. One that does not know its size has no floor. What
// commits write meanwhile may be missing in the answer.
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
	s.mu.since, s.mu.taken = time.Now(), s.mu.taken-taken
	return nil
}

// admitWrite is asked before a transaction writes more rows.
func (t *Tx) admitWrite() error {
	t.grew = true
	return t.e.space.admit(t.tx.Bytes())
}

// admitDelete is asked before a transaction removes more rows.
func (t *Tx) admitDelete() error {
	bytes := t.tx.Bytes()
	if bytes < t.shrunk+removalFree {
		return nil
	}
	t.shrunk = bytes
	return t.e.space.admitWrite(bytes, !t.grew)
}

// reserveSpace is asked before a transaction's record is logged.
func (t *Tx) reserveSpace() error {
	if t.ended.Load() {
		return commit.NotPrimary()
	}
	if t.isSmallDeletion() {
		return nil
	}
	return t.e.space.reserve(&t.reserved, t.tx.Bytes(), !t.grew)
}

// isSmallDeletion tells whether a transaction only removes rows, and few.
func (t *Tx) isSmallDeletion() bool { return !t.grew && t.tx.Bytes() <= removalFree }

// releaseResources gives back what a transaction has of the shard: its record is applied, or never will be.
func (t *Tx) releaseResources() {
	t.tx.End()
	t.e.space.wroteAll(&t.reserved)
	t.wakeListeners()
}

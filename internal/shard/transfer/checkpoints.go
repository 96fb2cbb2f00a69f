package transfer

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/wal"
)

// OutgoingDir is the subdirectory of a data directory that holds the checkpoints.
const OutgoingDir = "outgoing"

var (
	// keepInterrupted is how long a base backup without progress can still be resumed.
	keepInterrupted = threshold.Of("transfer.keepInterrupted", time.Hour, 30*time.Second, 5*time.Minute)
	// keepSent is how long a receiver has to store the last keys, install them and begin to stream.
	keepSent = threshold.Of("transfer.keepSent", 2*time.Minute, 10*time.Second, time.Minute)
)

// Checkpoints tracks what a node retains for the base backups that it sends: for each standby, a checkpoint and a
// position in the log. It is safe for concurrent use.
type Checkpoints struct {
	fs  vfs.FS
	dir string
	mu  struct {
		syncutil.Mutex
		backups map[uint64]*backup // by keyOf
	}
}

type backup struct {
	snapshot uint64  // 0: it has no checkpoint
	log      wal.LSN // the standby needs nothing below
	expires  time.Time
	evicted  bool // its checkpoint took too much space, so it gets no other
}

// keyOf hashes a standby's name, which comes from the network and so must not become part of a path.
func keyOf(standby string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(standby))
	return h.Sum64()
}

const checkpointName = "%016x-%016x"

func (c *Checkpoints) path(key, snapshot uint64) string {
	return c.fs.PathJoin(c.dir, fmt.Sprintf(checkpointName, key, snapshot))
}

// OpenCheckpoints finds the checkpoints in a data directory. Each retains the whole log until its standby returns.
func OpenCheckpoints(fs vfs.FS, dataDir string) (*Checkpoints, error) {
	c := &Checkpoints{fs: fs, dir: fs.PathJoin(dataDir, OutgoingDir)}
	c.mu.backups = map[uint64]*backup{}
	names, err := fs.List(c.dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, name := range names {
		var key, snapshot uint64
		if _, err := fmt.Sscanf(name, checkpointName, &key, &snapshot); err == nil && c.mu.backups[key] == nil {
			c.mu.backups[key] = &backup{snapshot: snapshot, expires: time.Now().Add(keepInterrupted)}
		} else if err := fs.RemoveAll(fs.PathJoin(c.dir, name)); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Find returns the directory of a standby's checkpoint, or "" unless that still holds the given snapshot.
func (c *Checkpoints) Find(standby string, snapshot uint64) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.mu.backups[keyOf(standby)]; b == nil || snapshot == 0 || b.snapshot != snapshot {
		return ""
	}
	return c.path(keyOf(standby), snapshot)
}

// Any reports whether there is a checkpoint on the disk.
func (c *Checkpoints) Any() (bool, error) {
	names, err := c.fs.List(c.dir)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return len(names) > 0, err
}

// ErrEvicted reports that a standby's checkpoint was given up to free disk space.
var ErrEvicted = errors.New("the disk lacks space for the checkpoint of a base backup")

// Begin starts a standby's base backup anew, and has create make its checkpoint. It returns the number of the new
// snapshot even with an error, after which the caller may send the backup without a checkpoint.
func (c *Checkpoints) Begin(standby string, create func(dir string) error) (snapshot uint64, err error) {
	key, snapshot := keyOf(standby), 1+rand.Uint64N(1<<63)
	old := c.update(key, func(b *backup) { b.snapshot, b.log = 0, 0 })
	if old.evicted {
		return snapshot, ErrEvicted
	}
	if err := errors.Join(c.remove(key, old.snapshot), create(c.path(key, snapshot))); err != nil {
		return snapshot, errors.Join(err, c.remove(key, snapshot))
	}
	concurrent := c.update(key, func(b *backup) { b.snapshot = snapshot })
	return snapshot, c.remove(key, concurrent.snapshot)
}

// update notes progress of a backup, changes it, and returns its previous state.
func (c *Checkpoints) update(key uint64, change func(*backup)) (old backup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.backups[key] == nil {
		c.mu.backups[key] = &backup{}
	}
	b := c.mu.backups[key]
	old, b.expires = *b, time.Now().Add(keepInterrupted)
	change(b)
	return old
}

func (c *Checkpoints) remove(key, snapshot uint64) error {
	if snapshot == 0 {
		return nil
	}
	return c.fs.RemoveAll(c.path(key, snapshot))
}

// Discard deletes a standby's checkpoint of a snapshot, which cannot be read.
func (c *Checkpoints) Discard(standby string, snapshot uint64) error {
	c.update(keyOf(standby), func(b *backup) {
		if b.snapshot == snapshot {
			b.snapshot = 0
		}
	})
	return c.remove(keyOf(standby), snapshot)
}

// RetainLog records that a standby's backup progresses, and needs the log from an LSN on.
func (c *Checkpoints) RetainLog(standby string, from wal.LSN) {
	c.update(keyOf(standby), func(b *backup) { b.log = from })
}

// Sent records that all of a standby's backup was sent, so that it soon expires.
func (c *Checkpoints) Sent(standby string) {
	c.update(keyOf(standby), func(b *backup) { b.expires = time.Now().Add(keepSent) })
}

// Lowest returns the lowest LSN that a backup needs, or end if that is lower.
func (c *Checkpoints) Lowest(end wal.LSN) wal.LSN {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.mu.backups {
		end = min(end, b.log)
	}
	return end
}

// Expire forgets the backups that are over or abandoned. With cramped it deletes all other checkpoints too, because
// they keep files that compactions have replaced.
func (c *Checkpoints) Expire(cramped bool) (err error) {
	doomed := map[uint64]uint64{}
	c.mu.Lock()
	for key, b := range c.mu.backups {
		if time.Now().After(b.expires) {
			doomed[key] = b.snapshot
			delete(c.mu.backups, key)
		} else if cramped {
			doomed[key], b.snapshot, b.evicted = b.snapshot, 0, true
		}
	}
	c.mu.Unlock()
	for key, snapshot := range doomed {
		err = errors.Join(err, c.remove(key, snapshot))
	}
	return err
}

// Package transfer keeps the state by which a base backup continues after either side has restarted.
//
// The source sends from a checkpoint of its store, which shares that store's files and outlives the process;
// [Checkpoints] owns these. The receiver builds a new store beside its own, and records in a [Progress] up to which
// key that store is durable. Package ha sends the log from the checkpoint's position along with the keys, so the
// source retains only the log that is in transit.
package transfer

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/wal"
)

// Progress says how much of a base backup a receiver has on disk.
type Progress struct {
	Source   string  `json:"source"`             // the node that sends it
	Snapshot uint64  `json:"snapshot"`           // identifies the state that is sent; 0: the backup cannot be resumed
	At       wal.LSN `json:"at"`                 // the position of that state
	Next     []byte  `json:"next,omitempty"`     // all physical keys below it have arrived
	Complete bool    `json:"complete,omitempty"` // all keys have arrived
}

const progressFile = "PROGRESS"

// ReadProgress returns the progress of the store that is being built in dir; ok is false if it has none.
func ReadProgress(fs vfs.FS, dir string) (p Progress, ok bool) {
	p, err := integrity.ReadNote[Progress](fs, fs.PathJoin(dir, progressFile))
	return p, err == nil
}

// Write durably stores the progress of the store in dir.
func (p Progress) Write(fs vfs.FS, dir string) error {
	return integrity.WriteNote(fs, fs.PathJoin(dir, progressFile), p)
}

// RemoveProgress durably removes the progress of the store in dir, if it has one.
func RemoveProgress(fs vfs.FS, dir string) error {
	if _, ok := ReadProgress(fs, dir); !ok {
		return nil
	}
	if err := fs.Remove(fs.PathJoin(dir, progressFile)); err != nil {
		return err
	}
	return integrity.SyncDir(fs, dir)
}

package wal

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// Adopt is Reset, after which the log has the records of the closed log in dir, which must begin at base. It shares
// that log's files, so the caller must delete dir and never open it. A crash may leave the log merely reset, and
// Adopt can then be repeated.
func (l *Log) Adopt(base Base, dir string) error {
	other, found, err := readState(l.opts.FS, dir)
	if err != nil {
		return err
	}
	if !found || other.start != base.LSN || other.pending != nothing {
		return fmt.Errorf("%w: %s has no log that begins at %v", ErrRefused, dir, base.LSN)
	}
	failed, err := l.reset(base, func() error { return l.finishAdoption(dir, other) })
	if failed {
		l.reportFailure(err)
	}
	return err
}

// finishAdoption replaces the segments by those in dir, and then the pending reset by their state.
func (l *Log) finishAdoption(dir string, other state) error {
	fs := l.opts.FS
	if err := l.removeSegments(); err != nil {
		return err
	}
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if start, ok := parseSegmentName(name); ok && start >= other.start && start <= other.newest {
			if err := vfs.LinkOrCopy(fs, fs.PathJoin(dir, name), l.segmentPath(start)); err != nil {
				return err
			}
		}
	}
	if err := integrity.SyncDir(fs, l.opts.Dir); err != nil {
		return err
	}
	if err := l.saveState(other); err != nil {
		return err
	}
	segments, err := l.listSegments()
	if err != nil {
		return err
	}
	l.mu.segments = segments
	return l.recoverLast()
}

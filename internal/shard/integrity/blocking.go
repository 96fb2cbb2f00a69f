package integrity

import (
	"errors"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Stopped tells the monitor why the node cannot start or go on, and prepares the next start if that is damage. It
// corrects a flipped bit, and records any other damage as blocking. It corrects a doubtful flip only if the node
// has started as blocked, and so has found no other copy.
func (m *Monitor) Stopped(reason error) {
	e, ok := errors.AsType[*Error](reason)
	if !ok || m == nil {
		return
	}
	m.Report(e)
	m.mu.Lock()
	defer m.mu.Unlock()
	f := finding{Reason: e.forOperator(), At: time.Now(), Blocking: true}
	if e.Flip != nil && (!e.Flip.Doubtful || m.openedBlocked) {
		if err := e.Flip.correct(m.fs, e.File); err != nil {
			m.log.Warn("could not correct a flipped bit", "file", e.File, "err", err)
		} else {
			m.log.Warn("corrected a flipped bit that stopped this node", "file", e.File, "offset", e.Flip.Offset, "byte", e.Flip.Written)
			f.Reason, f.Blocking = e.Error()+"; one flipped bit was corrected", false
		}
	}
	if err := m.store(f); err != nil {
		m.log.Warn("could not record the damage", "err", err)
	}
}

func (f Flip) correct(fs vfs.FS, path string) error {
	if _, err := fs.Stat(path); err != nil { // OpenReadWrite would create it
		return err
	}
	file, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.WriteAt([]byte{f.Written}, f.Offset)
	return errors.Join(err, file.Sync(), file.Close())
}

// Blocked reports whether damage that could not be corrected has stopped the node.
func (m *Monitor) Blocked() bool {
	f := m.finding.Load()
	return f != nil && f.Blocking
}

// SetAside moves the named entries of a blocked node's data directory into a subdirectory, which only an operator
// deletes. After a crash, either none has moved or Open moves the rest.
func (m *Monitor) SetAside(names []string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := *m.finding.Load()
	f.Blocking, f.Moving, m.openedBlocked = false, names, false
	if err := m.store(f); err != nil {
		return err
	}
	return m.finishMove(f)
}

// HasSetAside reports whether files that were set aside are still on the disk.
func (m *Monitor) HasSetAside() (bool, error) {
	if m == nil {
		return false, nil
	}
	names, err := m.fs.List(m.path(asideDir))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return len(names) > 0, err
}

func (m *Monitor) finishMove(f finding) error {
	if len(f.Moving) == 0 {
		return nil
	}
	to := m.fs.PathJoin(m.dir, asideDir, f.At.UTC().Format("20060102T150405.000"))
	if err := errors.Join(m.fs.MkdirAll(to, 0o700), SyncDir(m.fs, m.path(asideDir)), SyncDir(m.fs, m.dir)); err != nil {
		return err
	}
	for _, name := range f.Moving {
		if err := m.fs.Rename(m.path(name), m.fs.PathJoin(to, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	if err := errors.Join(SyncDir(m.fs, to), SyncDir(m.fs, m.dir)); err != nil {
		return err
	}
	m.log.Warn("set the damaged files aside, to copy the shard again", "dir", to)
	f.Moving = nil
	return m.store(f)
}

// Restart calls run, which starts a node, and calls it again each time new damage has stopped the node. It returns
// any other result, and damage about which Stopped can do no more.
func Restart(run func() error) error {
	for seen := map[string]int{}; ; {
		err := run()
		e, ok := errors.AsType[*Error](err)
		if !ok || seen[e.Error()] > 1 || seen[e.Error()] == 1 && e.Flip == nil {
			return err
		}
		seen[e.Error()]++
	}
}

package integrity

import (
	"errors"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/syncutil"
)

// Names in the data directory.
const (
	findingFile = "DAMAGED"
	checkFile   = "CHECKED"
	asideDir    = "set-aside"
)

// Monitor holds the damaged state of one data directory, and checks its files. It is safe for concurrent use. A nil
// Monitor ignores all reports and sources, and is never damaged.
type Monitor struct {
	fs  vfs.FS
	dir string
	log *slog.Logger

	openedBlocked bool // and the files are still in place; guarded by mu

	finding   atomic.Pointer[finding] // nil: no damage is known
	logIntact atomic.Uint64           // see LogIntactFrom
	checked   atomic.Int64            // position.Checked, in Unix seconds
	interval  atomic.Int64            // of RunChecks
	found     chan struct{}
	suspected chan struct{}

	mu struct {
		syncutil.Mutex // also held while the finding changes
		sources        map[string]Source
	}
}

// finding is the content of findingFile.
type finding struct {
	Reason   string    `json:"reason"`
	At       time.Time `json:"at"`
	Blocking bool      `json:"blocking,omitempty"` // the node cannot run with these files
	Moving   []string  `json:"moving,omitempty"`   // entries of the data directory that SetAside has yet to move
}

// Open reads the state of a data directory, and completes an interrupted SetAside.
func Open(fs vfs.FS, dir string, log *slog.Logger) (*Monitor, error) {
	m := &Monitor{fs: fs, dir: dir, log: log, found: make(chan struct{}, 1), suspected: make(chan struct{}, 1)}
	m.mu.sources = map[string]Source{}
	m.checked.Store(time.Now().Unix())
	f, err := ReadNote[finding](fs, m.path(findingFile))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return m, nil
	case IsDamage(err): // the file's presence is the state
		f = finding{Reason: err.Error(), At: time.Now()}
	case err != nil:
		return nil, err
	}
	m.finding.Store(&f)
	m.openedBlocked = f.Blocking
	log.Warn("this node has damaged files", "since", f.At, "reason", f.Reason)
	return m, m.finishMove(f)
}

func (m *Monitor) path(name string) string { return m.fs.PathJoin(m.dir, name) }

// Damaged reports whether damage was found, and no base backup has replaced the files since.
func (m *Monitor) Damaged() bool { return m != nil && m.finding.Load() != nil }

// Found returns a channel, for one receiver, that is signalled when the node becomes damaged.
func (m *Monitor) Found() <-chan struct{} {
	if m == nil {
		return nil
	}
	return m.found
}

// Report durably marks the node as damaged, unless it is already.
func (m *Monitor) Report(e *Error) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Damaged() {
		return
	}
	m.log.Error("found a damaged file", "reason", e.forOperator())
	if err := m.store(finding{Reason: e.forOperator(), At: time.Now()}); err != nil {
		m.log.Warn("could not record the damage: after a restart it must be found again", "err", err)
	}
	signal(m.found)
}

// ReportLog is Report for a part of the log, at an LSN.
func (m *Monitor) ReportLog(e *Error, lsn uint64) {
	if m == nil {
		return
	}
	m.Report(e)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.logIntact.Store(max(m.logIntact.Load(), lsn+1))
}

// LogIntactFrom returns an LSN above all damage that this process has found in the log.
func (m *Monitor) LogIntactFrom() uint64 {
	if m == nil {
		return 0
	}
	return m.logIntact.Load()
}

func (m *Monitor) store(f finding) error {
	defer m.finding.Store(&f)
	return WriteNote(m.fs, m.path(findingFile), f)
}

// Clear ends the damaged state. The caller must have durably replaced the log and the store. Files that were set
// aside stay, because they may be the only copy of commits that a failover took back.
func (m *Monitor) Clear() error {
	if !m.Damaged() {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := errors.Join(m.fs.RemoveAll(m.path(findingFile)), SyncDir(m.fs, m.dir)); err != nil {
		return err
	}
	m.finding.Store(nil)
	m.logIntact.Store(0)
	m.log.Warn("a base backup has replaced the damaged files")
	if _, err := m.fs.Stat(m.path(asideDir)); err == nil {
		m.log.Warn("the damaged files are kept: delete them unless the failover has lost commits", "dir", m.path(asideDir))
	}
	m.Suspect() // the disk has failed once
	return nil
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

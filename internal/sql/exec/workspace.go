package exec

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/types"
)

// Workspace is what the statements of a node share for their sorts, hashes and kept rows:
// a bound on the memory of all together, and room for files. It is safe for concurrent use.
type Workspace struct {
	o WorkspaceOptions

	memory  admission.Pool
	files   atomic.Int64 // made since the start
	written atomic.Int64 // bytes written to them
}

// WorkspaceOptions say what a node has to give.
type WorkspaceOptions struct {
	// Memory bounds what all statements hold together; 0: nothing does.
	Memory int64
	// Create makes an empty file that is gone when it is closed, or the process ends; nil:
	// there is no place for files, and everything stays in memory.
	Create func() (TempFile, error)
	// Room is asked before bytes are written to files; 53100 when the disk needs them. May be nil.
	Room func(bytes int64) error
}

// TempFile is written from its beginning to its end and read anywhere.
type TempFile interface {
	io.Writer
	io.ReaderAt
	io.Closer
}

// NewWorkspace makes a workspace.
func NewWorkspace(o WorkspaceOptions) *Workspace {
	return &Workspace{o: o, memory: admission.Pool{Limit: o.Memory}}
}

// Usage tells the memory held now, and how many files have been made and bytes written to
// them since the start.
func (w *Workspace) Usage() (memory, files, written int64) {
	return w.memory.Held(), w.files.Load(), w.written.Load()
}

// Limit returns the memory that all statements may hold, or 0 if there is no limit.
func (w *Workspace) Limit() int64 { return w.o.Memory }

// Reserve takes bytes, or returns them if negative. Beyond the limit it takes nothing and returns
// 53200. w may be nil.
func (w *Workspace) Reserve(bytes int64) error { return Memory{Work: w}.Reserve(bytes) }

// Reserve is Workspace.Reserve, but with a Claim it waits for what other statements hold.
func (m Memory) Reserve(bytes int64) error {
	if m.Work == nil {
		return nil
	}
	err := m.Work.memory.Charge(m.Claim, bytes)
	if errors.Is(err, admission.ErrFull) {
		return errShared(m.Work.o.Memory).WithHint("Ask for fewer rows, lower work_mem so that more spills to disk, or raise --memory.")
	}
	return err
}

// crowded tells that little is left for everyone: who can go to a file does so early.
func (w *Workspace) crowded() bool {
	return w.o.Memory > 0 && w.memory.Held() > admission.UnderStrain(w.o.Memory/4*3)
}

// Memory says how much a statement, or a cursor's rows, may take.
type Memory struct {
	// Work is the node's; nil: there are no files, and Limit alone counts.
	Work *Workspace
	// Operator is what one sort, hash or list of rows holds before it goes to a file
	// (work_mem); 0: it never does.
	Operator int64
	// Limit bounds what all operators of the statement hold together, and Files what they
	// write; 0: nothing does.
	Limit, Files int64
	// Claim is the session's part of Work; nil: the statement fails rather than wait for other statements.
	Claim *admission.Claim
}

// ledger counts what one statement holds.
type ledger struct {
	Memory
	held    atomic.Int64
	written atomic.Int64 // to files that are still there
	closed  atomic.Bool

	mu struct {
		sync.Mutex
		open map[*spill]struct{}
	}
}

// take counts memory that is held from now on: 53200 beyond the statement's limit or the
// node's.
func (l *ledger) take(bytes int64) error {
	if err := l.pass(bytes); err != nil {
		return err
	}
	if l.Limit > 0 && bytes > 0 && l.held.Load() > l.Limit {
		return types.Errorf("53200", "out of memory").
			WithDetail("The statement needs more than its limit of %d bytes for sorting, grouping and joining.", l.Limit).
			WithHint("Ask for fewer rows, add a LIMIT or an index, or raise work_mem.")
	}
	return nil
}

// pass counts memory of rows on their way through the statement, which has no limit of its own
// for them: 53200 beyond the node's.
func (l *ledger) pass(bytes int64) error {
	if l.closed.Load() { // an operator that is closed after its statement
		return nil
	}
	err := l.Reserve(bytes)
	if err != nil { // the operator has the memory already, and gives it back when it is closed
		l.Work.memory.Force(l.Claim, bytes)
	}
	if l.held.Add(bytes); l.closed.Load() { // during a wait
		l.giveBack()
	}
	return err
}

// giveBack returns all that the ledger has counted.
func (l *ledger) giveBack() {
	if l.Work != nil {
		l.Work.memory.Force(l.Claim, -l.held.Swap(0))
	}
}

func errShared(limit int64) *types.Error {
	return types.Errorf("53200", "out of memory").
		WithDetail("The running statements of this node have reached their shared limit of %d MB.", limit>>20)
}

// unsharedVariablesMax bounds the variables of routines where no workspace does, as in an index.
const unsharedVariablesMax = 512 << 20

// Variables counts the memory of the variables of one interpreter. It is for one goroutine.
type Variables struct{ held int64 }

// Reserve takes bytes from a workspace, which may be nil, or returns them if negative. Beyond the
// limit it takes nothing and returns 53200.
func (v *Variables) Reserve(w *Workspace, bytes int64) error {
	const hint = "The variables of running functions count towards the limit."
	switch {
	case w == nil || w.o.Memory == 0:
		if v.held+bytes > unsharedVariablesMax {
			return errShared(unsharedVariablesMax).WithHint(hint)
		}
	case w.Reserve(bytes) != nil:
		return errShared(w.o.Memory).WithHint(hint)
	}
	v.held += bytes
	return nil
}

// close gives everything back, whatever the operators have left.
func (l *ledger) close() error {
	if !l.closed.Swap(true) {
		l.giveBack()
	}
	l.mu.Lock()
	open := l.mu.open
	l.mu.open = nil
	l.mu.Unlock()
	var err error
	for s := range open {
		err = errors.Join(err, s.f.Close())
	}
	return err
}

// account is the memory of one operator. It takes from the ledger in steps.
type account struct {
	l     *ledger
	held  int64
	taken int64 // from the ledger, at least what is held
	peak  int64
}

const accountStep = 16 << 10

func (a *account) grow(bytes int64) error {
	a.held += bytes
	a.peak = max(a.peak, a.held)
	if a.held <= a.taken {
		return nil
	}
	more := max(a.held-a.taken, accountStep)
	a.taken += more
	return a.l.take(more)
}

// free gives some of the memory back.
func (a *account) free(bytes int64) {
	a.held -= bytes
	if less := a.taken - a.held; less > 2*accountStep {
		a.taken -= less
		_ = a.l.take(-less) // giving back never fails
	}
}

// close gives all memory back.
func (a *account) close() {
	_ = a.l.take(-a.taken)
	a.held, a.taken = 0, 0
}

// leastWork is what an operator may hold however crowded the node is.
const leastWork = 64 << 10

// full tells that the operator should go on with a file.
func (a *account) full() bool {
	return a.l.Work != nil && a.l.Work.o.Create != nil && a.l.tight(a.held)
}

// tight tells that so much is more than an operator should hold if it can do without.
func (l *ledger) tight(held int64) bool {
	return l.Operator > 0 && (held > l.Operator || held > leastWork && l.Work != nil && l.Work.crowded())
}

// errDisk words a failed write or read of a temporary file.
func errDisk(what string, err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		return types.Errorf("53100", "could not %s temporary file: no space left on device", what)
	}
	if code := types.CodeOf(err); code != "XX000" && code != "58030" {
		return err
	}
	return types.Errorf("58030", "could not %s temporary file: %w", what, err)
}

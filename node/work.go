package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/session"
)

// openWork returns the options that bound the memory of a node's sessions: the shares of their statements,
// and files in a directory of its own, which is emptied first. Without a directory the files
// lie with the system's temporary ones, for which an image may have no directory yet. A file has
// no name from the moment it is made, so that nothing is left of it whatever ends the process.
func openWork(w World, dir string, room func(bytes int64) error) (session.Options, error) {
	fs, prefix := w.FS, ""
	if dir == "" {
		fs, dir, prefix = vfs.Default, os.TempDir(), fmt.Sprintf("helios-%d-", os.Getpid())
		_ = fs.MkdirAll(dir, 0o777|os.ModeSticky) // else who needs a file is told
	} else {
		dir = fs.PathJoin(dir, "tmp")
		if err := fs.RemoveAll(dir); err != nil {
			return session.Options{}, fmt.Errorf("temporary files: %w", err)
		}
		if err := makeDir(fs, dir); err != nil {
			return session.Options{}, fmt.Errorf("temporary files: %w", err)
		}
	}
	var made atomic.Int64
	create := func() (exec.TempFile, error) {
		name := fs.PathJoin(dir, prefix+strconv.FormatInt(made.Add(1), 10))
		f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
		if err != nil {
			return nil, err
		}
		if err := fs.Remove(name); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		return encryptFile(f)
	}
	memory := w.WorkBytes
	if memory == 0 {
		memory = workMemory()
	}
	shares := memlimit.Divide(max(w.sharers, 1))
	shares.Admission.Create = func() (admission.File, error) {
		f, err := create()
		if err != nil || room == nil {
			return f, err
		}
		return guardedFile{f, room}, nil
	}
	return session.Options{
		Work:      exec.NewWorkspace(exec.WorkspaceOptions{Memory: memory, Create: create, Room: room}),
		Admission: cmp.Or(w.Admission, admission.NewGate(shares.Admission)), PlanCacheBytes: int(shares.Plans),
	}, nil
}

// guardedFile refuses the writes for which the disk lacks free space.
type guardedFile struct {
	exec.TempFile
	room func(bytes int64) error
}

func (f guardedFile) Write(b []byte) (int, error) {
	if err := f.room(int64(len(b))); err != nil {
		return 0, err
	}
	return f.TempFile.Write(b)
}

// keepStatistics has a node analyse the tables that its clients change, until ctx ends.
func keepStatistics(ctx context.Context, w World, threads *sync.WaitGroup, host *session.Host) {
	if !w.Quiet {
		threads.Go(func() { host.KeepStatistics(ctx) })
	}
}

// txMemory bounds what the open transactions of a node hold together.
func txMemory(w World) *txn.Budget {
	if w.TxMemory != nil {
		return w.TxMemory
	}
	return txn.NewBudget(cmp.Or(w.TxBytes, max(txLeast, memlimit.Divide(1).Transactions)))
}

// vectorMemory bounds the cache of a node's vector indexes.
func vectorMemory(w World) int64 { return cmp.Or(w.VectorBytes, memlimit.Divide(1).Vectors) }

// workMemory bounds what the statements of a node hold together.
func workMemory() int64 { return memlimit.Divide(1).Statements }

// sharedWorld returns the world of one of several nodes that divide the memory of this process.
func sharedWorld(nodes int) World {
	s := memlimit.Divide(nodes)
	return World{
		CacheBytes: min(s.Blocks, cacheMost), VectorBytes: s.Vectors, WorkBytes: s.Statements, TxBytes: max(txLeast, s.Transactions),
		sharers: nodes,
	}
}

// logMemoryBudget reports the budget once a process has started, because its default suits only a process that has
// the machine to itself.
func logMemoryBudget(log *slog.Logger) {
	log.Info("memory budget; --memory sets it", "budget_mb", memlimit.Budget()>>20, "available_mb", memlimit.Available()>>20)
}

package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// etcd reports damaged data by logging a panic or a fatal error, from any of its goroutines. While a
// member starts, the functions here turn that into an error that names the files and the cause.

// startEtcd starts a member. After a fatal error its ports and files stay open: the process should end.
func startEtcd(cfg *embed.Config, log *slog.Logger, up *atomic.Bool) (*embed.Etcd, error) {
	if err := checkDatabase(datadir.ToBackendFileName(cfg.Dir)); err != nil {
		return nil, err
	}
	if err := checkLog(datadir.ToWALDir(cfg.Dir)); err != nil {
		return nil, err
	}
	hook := &startHook{failed: make(chan error, 1)}
	defer hook.over.Store(true)
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.New(newLogCore(log, up), zap.WithPanicHook(hook), zap.WithFatalHook(hook)))
	type result struct {
		server *embed.Etcd
		err    error
	}
	started := make(chan result, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				started <- result{nil, fmt.Errorf("the files are probably damaged: etcd failed with %v", p)}
			}
		}()
		server, err := embed.StartEtcd(cfg)
		started <- result{server, err}
	}()
	select {
	case r := <-started:
		if r.err != nil {
			return nil, fmt.Errorf("data in %s: %w", cfg.Dir, r.err)
		}
		return r.server, nil
	case err := <-hook.failed:
		return nil, fmt.Errorf("data in %s: %w", cfg.Dir, err)
	}
}

// startHook is what zap does after it has logged a panic or a fatal error.
type startHook struct {
	failed chan error
	over   atomic.Bool // the start is: nobody reads failed
}

func (h *startHook) OnWrite(entry *zapcore.CheckedEntry, fields []zapcore.Field) {
	if h.over.Load() {
		if entry.Level == zapcore.FatalLevel {
			zapcore.WriteThenFatal.OnWrite(entry, fields)
		}
		zapcore.WriteThenPanic.OnWrite(entry, fields)
	}
	encoder := zapcore.NewMapObjectEncoder()
	for _, field := range fields {
		field.AddTo(encoder)
	}
	text := entry.Message
	for _, key := range slices.Sorted(maps.Keys(encoder.Fields)) {
		text += fmt.Sprintf(", %s: %v", key, encoder.Fields[key])
	}
	select {
	case h.failed <- errors.New(text):
	default:
	}
	runtime.Goexit()
}

// checkDatabase reads all of a member's database, if it has one. bbolt panics on a damaged page, and
// within etcd it does so where nobody can recover.
func checkDatabase(path string) (err error) {
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
		if err != nil {
			err = fmt.Errorf("the file %s is damaged or cannot be read: %w", path, err)
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: 10 * time.Second})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	return db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error { return b.ForEach(func(_, _ []byte) error { return nil }) })
	})
}

// checkLog reads the first record of each log segment. etcd syncs that record before it names a
// segment, so no crash can tear it; yet etcd would take its damage for a torn write and truncate the file.
func checkLog(dir string) error {
	names, err := fileutil.ReadDir(dir, fileutil.WithExt(".wal"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		file, err := os.Open(path)
		if err == nil {
			err = errors.Join(wal.NewDecoder(fileutil.NewFileReader(file)).Decode(new(walpb.Record)), file.Close())
		}
		if err != nil {
			return fmt.Errorf("the file %s is damaged or cannot be read: %w", path, err)
		}
	}
	return err
}

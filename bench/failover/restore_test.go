package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/heliosdb/helios/backup"
)

// BenchmarkRestore backs up a loaded shard through its proxy, and restores the backup into a second database, while
// a client updates random rows of the first. During the restore, its client, the proxy and the primary are killed in
// turn. It takes the flags of BenchmarkSeed, and needs four times -seed.mb of disk. It reports the rates of both
// commands, restarts included; the share of the time that the comparison took; and the largest share of the rows
// that one kill undid, which leaves out the pieces that were under way.
//
//	make build && go test ./bench/failover -run '^$' -bench Restore -benchtime 1x -timeout 0 -seed.mb 10000
func BenchmarkRestore(b *testing.B) {
	binary, err := filepath.Abs(*seedHelios)
	if _, missing := os.Stat(binary); err != nil || missing != nil {
		b.Skipf("%s is missing: run make build", *seedHelios)
	}
	for range b.N {
		s, err := startShard(b.Context(), options{helios: binary}, b.TempDir(), "semi-sync", "default", 1)
		must(b, err)
		b.Cleanup(func() { must(b, s.stop()) })
		r := &restoring{seeding: &seeding{B: b, shard: s}}
		must(b, r.onPrimary(b.Context(), r.load))
		r.run()
	}
}

// restoring is one run of BenchmarkRestore.
type restoring struct {
	*seeding
	repository *backup.Repository
	rows       int64     // in the snapshot
	compared   time.Time // when the comparison began
}

func (r *restoring) run() {
	defer r.keepWriting()()
	var err error
	r.repository, err = backup.Open(r.Context(), r.TempDir(), backup.Options{Create: true})
	must(r.B, err)
	began := time.Now()
	snapshot, err := r.repository.Backup(r.Context(), r.shard.proxy(), backup.BackupOptions{})
	must(r.B, err)
	r.ReportMetric(float64(*seedMB)/time.Since(began).Seconds(), "backup-MB/s")

	r.rows, began = snapshot.Rows, time.Now()
	r.updated.Store(0)
	for err = r.restore(); errors.Is(err, errKilled); {
		err = r.restore()
	}
	must(r.B, err)
	took := time.Since(began)
	r.ReportMetric(float64(took), "ns/op")
	r.ReportMetric(float64(*seedMB)/took.Seconds(), "MB/s")
	r.ReportMetric(float64(r.updated.Load())/took.Seconds(), "updates/s")
	r.ReportMetric(float64(r.kills), "kills")
	r.ReportMetric(100*r.undone, "%undone/kill")
	r.ReportMetric(100*time.Since(r.compared).Seconds()/took.Seconds(), "%comparing")
}

var errKilled = errors.New("the restore was killed")

// restore runs the command once, and deals the kills. The command itself compares the rows with the backup's.
func (r *restoring) restore() error {
	ctx, kill := context.WithCancelCause(r.Context())
	defer kill(nil)
	var restarts error
	reports := 0
	watch := func(p backup.Progress) {
		if p.Phase == "comparing" && r.compared.IsZero() {
			r.compared = time.Now()
		}
		if p.Phase != "loading" || ctx.Err() != nil {
			return
		}
		share := float64(p.Rows) / float64(r.rows)
		if reports++; reports == 2 { // the first report begins the phase, and the second has what earlier runs left
			r.undone = max(r.undone, r.furthest-share)
		}
		if r.furthest = max(r.furthest, share); r.kills >= *seedKills || share <= float64(r.kills+1)/float64(*seedKills+1) {
			return
		}
		if name := []string{"", "proxy", "n1"}[r.kills%3]; name == "" {
			kill(errKilled)
		} else {
			r.shard.kill(name)
			restarts = errors.Join(restarts, r.shard.start(name))
		}
		r.kills++
	}
	done, err := r.repository.Restore(ctx, r.shard.proxy(), backup.RestoreOptions{
		Database: "heliosdb", As: "restored", Reporter: backup.Reporter{Progress: watch},
	})
	if err == nil && done.Rows != int64(*seedMB*seedRowsPerMB) {
		r.Errorf("restored %d rows, want %d", done.Rows, *seedMB*seedRowsPerMB)
	}
	return errors.Join(err, restarts, context.Cause(ctx))
}

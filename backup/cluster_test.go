package backup

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

func (w *world) wantSnapshots(n int) {
	w.Helper()
	if got := w.objects(snapshotFolder + "/*"); len(got) != n {
		w.Errorf("got snapshots %v, want %d", got, n)
	}
}

func (w *world) wantRefusal() {
	w.Helper()
	_, err := w.r.Backup(w.Context(), w.url, BackupOptions{})
	for _, err := range []error{err, w.r.Follow(w.Context(), w.url, FollowOptions{})} {
		if !errors.Is(err, ErrOtherCluster) {
			w.Errorf("got %v, want ErrOtherCluster", err)
		}
	}
}

// forgetClusters rewrites the manifests as clusters below protocol version 11 leave them.
func (w *world) forgetClusters() {
	w.Helper()
	for _, name := range w.objects(snapshotFolder + "/*") {
		m, err := w.r.readManifest(w.Context(), name)
		w.must(errors.Join(err, w.r.store.Delete(w.Context(), name)))
		m.Cluster = ""
		w.must(w.r.writeManifest(w.Context(), m))
	}
}

func TestRepositoryKnowsItsCluster(t *testing.T) {
	w, stranger := newWorld(t, nil, smallTable), newWorld(t, nil, "")
	for _, unidentified := range []bool{false, true} {
		w.dir = t.TempDir()
		w.open(nil)
		stranger.dir, stranger.r = w.dir, w.r
		w.backup()
		if unidentified {
			w.forgetClusters()
		} else {
			w.exec("heliosdb", "ALTER ROLE helios PASSWORD 'example'") // with a new salt
		}
		stranger.wantRefusal()
		last := w.backup()
		_, err := w.r.Backup(t.Context(), stranger.url, BackupOptions{Adopt: true})
		w.must(err)
		stranger.backup()
		if unidentified {
			w.forgetClusters()
		}
		w.wantRefusal()
		if pruned, err := w.r.Prune(t.Context(), time.Now().Add(time.Minute)); err != nil || pruned.Snapshots != 2 || pruned.Former != 1 {
			t.Errorf("got %+v, %v; want one snapshot of each cluster removed", pruned, err)
		}
		w.must(w.restoreAs("copy", last.At))
		w.want("copy", "SELECT count(*) FROM t", "200")
		w.exec("heliosdb", "DROP DATABASE copy WITH (FORCE)")
		_, err = w.r.PruneFormer(t.Context(), last.At.Time().Add(-time.Second))
		w.must(err)
		w.wantSnapshots(2)
		_, err = w.r.PruneFormer(t.Context(), time.Now().Add(time.Minute))
		w.must(errors.Join(err, w.r.Verify(t.Context(), Reporter{})))
		w.wantSnapshots(1)
	}
}

func TestFixtureRefusesAnotherCluster(t *testing.T) {
	w := newWorld(t, nil, "")
	w.dir = t.TempDir()
	w.must(os.CopyFS(w.dir, os.DirFS("testdata/format1")))
	w.open(nil)
	w.wantRefusal()
}

func TestUnreadableHistoryBeginsANewArchive(t *testing.T) {
	w := newWorld(t, nil, smallTable)
	for _, code := range []string{"55000", "XX000"} {
		w.archive()
		before := len(w.objects(snapshotFolder + "/*"))
		ctx, cancel := context.WithCancel(t.Context())
		s, err := newServer(w.url, "test", Reporter{})
		w.must(err)
		f := &follower{r: w.r, server: s, o: FollowOptions{Interval: time.Hour, OnArchived: func(Point) { cancel() }}}
		for range failuresMax {
			f.noteRead(&pgconn.PgError{Code: code})
		}
		w.fails(f.run(ctx), "canceled")
		w.wantSnapshots(before + 1)
		w.want("heliosdb", "SELECT count(*) FROM helios.replication_slots WHERE NOT temporary", "1")
	}
}

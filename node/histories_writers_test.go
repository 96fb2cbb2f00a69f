package node

import (
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/test/histories"
)

// writeAtOnce runs inserts in sessions of their own at the same time, in a cluster through two routers.
func (r *historyRun) writeAtOnce(inserts []histories.Step) {
	conns := []*pgx.Conn{r.conn}
	if r.Sharded && r.regions == nil {
		world := r.options.world
		world.Quiet = true
		second, err := r.startRouter("second router", "127.0.0.1:0", world)
		r.must(err)
		defer second.stop()
		conns = append(conns, r.connect(second.addr))
	}
	failures := make([]error, len(inserts))
	var writers sync.WaitGroup
	for i, s := range inserts {
		conn := inDatabase(r.t, conns[i%len(conns)], "heliosdb")
		writers.Go(func() {
			_, failures[i] = conn.Exec(r.t.Context(), s.Text)
			conn.Close(r.t.Context()) //nolint:errcheck // it has done its work
		})
	}
	writers.Wait()
	for i, s := range inserts {
		if _, want := r.oracle.Exec(r.t.Context(), s.Text); codeOf(failures[i]) != codeOf(want) {
			r.t.Errorf("%s\n got %v\nwant %v", s.Text, failures[i], want)
		}
	}
}

// restoreWhole restores all databases into an empty server or cluster, and requires the live tables and rows. It
// reads the history's archive if that is complete, and otherwise takes a snapshot.
func (r *historyRun) restoreWhole() {
	repository := r.archive
	if repository == nil || r.diverged {
		repository = newRepository(r.t)
		_, err := repository.Backup(r.t.Context(), r.url, backup.BackupOptions{})
		r.must(err)
	}
	target := newPair(r.t)
	var addr string
	if r.Seed/2%2 == 0 {
		addr = target.alone()
	} else {
		target.sharded(3)
		addr = target.front.addr
	}
	done, err := repository.Restore(r.t.Context(), conninfo(addr), backup.RestoreOptions{})
	r.must(err)
	if !slices.Contains(done.Databases, "heliosdb") {
		r.t.Fatalf("only %v are restored", done.Databases)
	}
	conn := target.connect(addr)
	for _, name := range done.Databases {
		if got, want := contents(r.t, inDatabase(r.t, conn, name)), contents(r.t, inDatabase(r.t, r.conn, name)); !slices.Equal(got, want) {
			r.t.Errorf("the restored database %s differs:\n got %.1500s\nwant %.1500s", name, got, want)
		}
	}
}

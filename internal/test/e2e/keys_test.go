//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// member gives a name to a row, and to another one once the first is deleted, not before.
func member(made *ids) func(ctx context.Context, conn *pgx.Conn) error {
	return func(ctx context.Context, conn *pgx.Conn) error {
		id := made.next.Add(2)
		gone := id - 1
		name := fmt.Sprint("Name ", id)
		if _, err := conn.Exec(ctx, "INSERT INTO members VALUES ($1, $2)", gone, name); err != nil {
			return err
		}
		_, err := conn.Exec(ctx, "INSERT INTO members VALUES ($1, lower($2))", id, name)
		var pg *pgconn.PgError
		if !errors.As(err, &pg) {
			return fmt.Errorf("%w: %q was given twice: %v", errWrong, name, err)
		}
		if pg.Code != "23505" {
			return err
		}
		if _, err := conn.Exec(ctx, "DELETE FROM members WHERE id = $1", gone); err != nil {
			return err
		}
		_, err = conn.Exec(ctx, "INSERT INTO members VALUES ($1, $2)", id, name)
		if err == nil {
			made.ack(id)
		}
		return err
	}
}

// TestKeysOverGrowth grows a pair to three shards while clients write a table with unique keys at
// the router, the primary and the standby. The pair's own addresses refuse that from some moment
// on; no key is ever taken twice, or refused when it is free.
func TestKeysOverGrowth(t *testing.T) {
	const filled = 20_000
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=1")
	conn := connect(t, c.url)
	mustExec(t, conn, "CREATE TABLE members (id bigint PRIMARY KEY, name text UNIQUE)")
	mustExec(t, conn, "CREATE UNIQUE INDEX members_lower ON members (lower(name))")
	mustExec(t, conn, fmt.Sprintf("INSERT INTO members SELECT -i, 'Old ' || i FROM generate_series(1, %d) i", filled))
	var made ids
	routed, direct := newLoad(t), newLoad(t)
	for range 4 {
		routed.client(c.url, paced(member(&made)))
	}
	for _, node := range []string{"a", "a", "b", "b"} {
		direct.client(c.nodeURL(1, node), paced(member(&made)))
	}
	eventually(t, time.Minute, "writes", func() (bool, string) {
		return routed.done.Load() > 100 && direct.done.Load() > 100, "too few"
	})
	direct.check()
	c.do("add", "2")
	c.do("add", "3")
	out := reshardTo(t, c, 3)
	so := routed.done.Load()
	eventually(t, time.Minute, "writes afterwards", func() (bool, string) { return routed.done.Load() > so+100, "too few" })
	direct.stop()
	routed.stop()
	routed.check("40001")
	direct.check("40001", "0A000")
	if lost := made.missing(t, conn, "members"); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged rows are lost, such as %d", len(lost), made.count(), lost[0])
	}
	t.Logf("routed=%d %s; direct=%d %s\n%s", routed.done.Load(), routed.failures(), direct.done.Load(), direct.failures(), lastLine(out))
	keysHold(t, c, conn)
}

// keysHold tries every way to take a key twice, then to take those that were freed, and counts.
func keysHold(t *testing.T, c *cluster, conn *pgx.Conn) {
	t.Helper()
	all := value[int64](t, conn, "SELECT count(*) FROM members")
	var held int64
	for shard := 1; shard <= 3; shard++ {
		held += value[int64](t, connect(t, c.nodeURL(shard, "a")), "SELECT count(*) FROM members")
	}
	if names := value[int64](t, conn, "SELECT count(DISTINCT lower(name)) FROM members"); held != all || names != all {
		t.Errorf("%d rows, the shards hold %d, with %d names", all, held, names)
	}
	ids := column[int64](t, conn, "SELECT id FROM members ORDER BY id % 101, id LIMIT 300")
	for _, id := range ids {
		for _, name := range []string{"name", "upper(name)"} {
			_, err := conn.Exec(t.Context(), "INSERT INTO members SELECT id + 1000000000, "+name+" FROM members WHERE id = $1", id)
			var pg *pgconn.PgError
			if !errors.As(err, &pg) || pg.Code != "23505" {
				t.Errorf("%s of %d a second time: %v, want 23505", name, id, err)
			}
		}
	}
	mustExec(t, conn, "CREATE TABLE gone AS SELECT * FROM members WHERE id % 5 = 0")
	mustExec(t, conn, "DELETE FROM members WHERE id % 5 = 0")
	mustExec(t, conn, "INSERT INTO members SELECT id + 2000000000, name FROM gone")
	if now := value[int64](t, conn, "SELECT count(*) FROM members"); now != all {
		t.Errorf("%d rows after keys were freed and taken, want %d", now, all)
	}
}

package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/sample"
)

// ownedTable is a layout of the table of TestOwnedRows. Others move its rows by lane and v.
type ownedTable struct {
	name, definition string
	arbiter          string // the columns of a unique key that no move changes; "" if there is none
}

const (
	ownedColumns = "CREATE TABLE t (id int, owner int, n int DEFAULT 0, lane int DEFAULT 0, v vector(2) DEFAULT '[1,0]', pad text, seen bool, "
	ownedLeaves  = `; CREATE TABLE t0 PARTITION OF t FOR VALUES WITH (modulus 3, remainder 0);
		CREATE TABLE t1 PARTITION OF t FOR VALUES WITH (modulus 3, remainder 1);
		CREATE TABLE t2 PARTITION OF t FOR VALUES WITH (modulus 3, remainder 2)`
)

var ownedTables = []ownedTable{
	{"hash", ownedColumns + "PRIMARY KEY (id))", "id"},
	{"partitions", ownedColumns + "PRIMARY KEY (id, lane)) PARTITION BY HASH (lane)" + ownedLeaves, ""},
	{"moving key", ownedColumns + "PRIMARY KEY (id, lane), UNIQUE (id))", "id"},
	{"global key", ownedColumns + "PRIMARY KEY (id)) WITH (helios.shard_key = 'lane')", "id"},
	{"range", ownedColumns + "PRIMARY KEY (id)) WITH (helios.strategy = 'range', helios.shard_key = 'lane', helios.split_at = '5, 50, 500')", "id"},
	{"reference", ownedColumns + "PRIMARY KEY (id)) WITH (helios.strategy = 'reference')", "id"},
	{"group", ownedColumns + "PRIMARY KEY (id, lane), UNIQUE (id)) WITH (helios.strategy = 'auto')", "id"},
	{"partitions without a key", ownedColumns + "x int) PARTITION BY HASH (lane)" + ownedLeaves, ""},
	{"vector", ownedColumns + `PRIMARY KEY (id)) WITH (helios.strategy = 'vector', helios.shard_key = 'v', helios.num_centroids = 6);
		INSERT INTO t (id, v) SELECT -g, ARRAY[sin(g), cos(g)] FROM generate_series(1, 1200) g; CALL helios.train('t'); DELETE FROM t`, "id"},
}

// ownedLoad is a run of TestOwnedRows. A narrow one repeats few forms, and so reaches the rare races between them.
type ownedLoad struct {
	table        ownedTable
	owners, rows int // rows of each
	others       int
	only         ownedWrite
}

type ownedWrite uint8

const (
	anyWrite     ownedWrite = iota
	reinsertFew             // six rows are deleted, and inserted by ON CONFLICT DO NOTHING
	incrementAll            // by a plain UPDATE, while others only move rows
)

// ownershipRules has the seeded bugs that TestOwnedRows must find, each with the load in which it shows soonest.
var ownershipRules = map[string]ownedLoad{
	"a lock is tested before its row is read": {table: ownedTables[0], owners: 12, rows: 6, only: reinsertFew},
	"an outdated run locks all its rows":      {table: ownedTables[1], owners: 1, rows: 150, others: 4, only: incrementAll},
}

// TestOwnedRows has each of several clients write rows of its own in every way, so that it knows what they must be. Others
// move, lock and update all rows meanwhile, and the router's messages, which resolve its commits, are delayed.
func TestOwnedRows(t *testing.T) {
	t.Parallel()
	rounds := 25
	if sample.Long() {
		rounds = 500
	}
	for i, table := range ownedTables {
		if sample.Has(t, i, 3) {
			t.Run(table.name, func(t *testing.T) { writeOwnedRows(t, ownedLoad{table: table, owners: 3, rows: 40, others: 3}, rounds) })
		}
	}
	for rule, load := range ownershipRules {
		t.Run(rule, func(t *testing.T) { writeOwnedRows(t, load, rounds) })
	}
}

func writeOwnedRows(t *testing.T, load ownedLoad, rounds int) {
	p := newPair(t)
	p.dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return delayedConn{conn}, nil
	}
	admin := p.sharded(2)
	for text := range strings.SplitSeq("CREATE EXTENSION vector;"+load.table.definition, ";") {
		mustExec(t, admin, text)
	}
	mustExec(t, admin, fmt.Sprintf("INSERT INTO t (id, owner, lane) SELECT g, g / %d, g FROM generate_series(0, %d) g", load.rows, load.owners*load.rows-1))
	var writers, others sync.WaitGroup
	stop := make(chan struct{})
	client := func(number int) *owner {
		random := rand.New(rand.NewPCG(sample.Number(t), uint64(number)))
		return &owner{t: t, conn: p.connect(p.front.addr), random: random, number: number, load: load}
	}
	for i := range load.others {
		o := client(load.owners + i)
		others.Go(func() { o.disturb(stop) })
	}
	for i := range load.owners {
		o := client(i)
		writers.Go(func() { o.run(rounds) })
	}
	writers.Wait()
	close(stop)
	others.Wait()
}

// delayedConn holds some of its writes back.
type delayedConn struct{ net.Conn }

func (c delayedConn) Write(b []byte) (int, error) {
	if rand.IntN(8) == 0 {
		time.Sleep(rand.N(500 * time.Microsecond))
	}
	return c.Conn.Write(b)
}

func mayBeRetried(err error) bool { return codeOf(err) == "40001" || codeOf(err) == "40P01" }

// owner is a client that alone inserts and deletes its rows, and changes their n.
type owner struct {
	t      *testing.T
	conn   *pgx.Conn
	random *rand.Rand
	number int
	load   ownedLoad
	rows   map[int]int // n by id
}

// disturb has a client without rows move, lock and update those of others, without changing what they know. The first
// such client takes all rows of an owner, and the others one row.
func (o *owner) disturb(stop <-chan struct{}) {
	const move = "UPDATE t SET lane = lane + 1, v = v * '[-1,-1]' WHERE %s"
	statements := []string{
		move, move, move, move, move, "UPDATE t SET seen = true WHERE %s", "UPDATE t SET seen = false WHERE %s",
		"SELECT FROM t WHERE %s FOR UPDATE", "SELECT FROM t WHERE %s FOR SHARE", "SELECT FROM t WHERE %s ORDER BY id FOR KEY SHARE",
	}
	if o.load.only == incrementAll {
		statements = statements[:1]
	}
	for {
		select {
		case <-stop:
			return
		case <-time.After(2 * time.Millisecond):
		}
		rows := fmt.Sprint("id = ", o.random.IntN(o.load.owners*o.load.rows))
		if o.number == o.load.owners {
			rows = fmt.Sprint("owner = ", o.random.IntN(o.load.owners))
		}
		text := fmt.Sprintf(statements[o.random.IntN(len(statements))], rows)
		if _, err := o.conn.Exec(o.t.Context(), text, pgx.QueryExecModeSimpleProtocol); err != nil && !mayBeRetried(err) {
			o.t.Errorf("%s: %v", text, err)
			return
		}
	}
}

func (o *owner) run(rounds int) {
	o.rows = map[int]int{}
	for i := range o.load.rows {
		o.rows[o.number*o.load.rows+i] = 0
	}
	for range rounds {
		ids := slices.Sorted(maps.Keys(o.rows))
		if o.load.only == anyWrite && o.random.IntN(3) == 0 {
			o.random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
			ids = ids[:1+o.random.IntN(8)]
		}
		if o.load.only == reinsertFew || o.load.only == anyWrite && o.random.IntN(3) == 0 {
			o.replace(ids)
		} else {
			o.increment(ids)
		}
		if o.check(); o.t.Failed() {
			return
		}
	}
}

// exec runs one of some statements until it commits, and requires it to affect one row for each id. In their text IDS
// stands for an array of the ids, and OWNER for the owner's number. The statement follows the one in before at once.
func (o *owner) exec(ids []int, before string, statements ...string) {
	array := "ARRAY" + strings.ReplaceAll(fmt.Sprint(ids), " ", ",")
	names := strings.NewReplacer("IDS", array, "OWNER", fmt.Sprint(o.number), "ARBITER", o.load.table.arbiter)
	texts := []string{names.Replace(statements[o.random.IntN(len(statements))])}
	if before != "" {
		texts = slices.Insert(texts, 0, "BEGIN", names.Replace(before), "COMMIT")
	} else if o.random.IntN(3) == 0 {
		texts = []string{"BEGIN", texts[0], "COMMIT"}
	}
	for len(texts) > 0 && !o.t.Failed() {
		results, err := o.conn.PgConn().Exec(o.t.Context(), strings.Join(texts, "; ")).ReadAll()
		committed := 0
		for i, r := range results {
			control := texts[i] == "BEGIN" || texts[i] == "COMMIT"
			if r.Err == nil && !control && r.CommandTag.RowsAffected() != int64(len(ids)) {
				o.t.Errorf("%s: %s, want %d rows", texts[i], r.CommandTag, len(ids))
			}
			if r.Err == nil && texts[i] == "COMMIT" {
				committed = i + 1
			}
		}
		if err == nil {
			return
		}
		if _, failed := o.conn.Exec(o.t.Context(), "ROLLBACK"); failed != nil || !mayBeRetried(err) {
			o.t.Errorf("%q: %v", texts, cmp.Or(failed, err))
		}
		texts = texts[committed:]
	}
}

func (o *owner) increment(ids []int) {
	statements := []string{
		"UPDATE t SET n = n + 1 WHERE id = ANY (IDS)",
		"UPDATE t SET n = n + 1 WHERE owner = OWNER AND id + 0 = ANY (IDS) RETURNING id",
		"UPDATE t SET n = n + 1, lane = lane + 1 WHERE id = ANY (IDS)",
		"UPDATE t SET n = n + 1 FROM unnest(IDS) g WHERE id = g",
		"UPDATE t SET n = n + 1 WHERE id IN (SELECT id FROM t WHERE id = ANY (IDS) ORDER BY id FOR UPDATE)",
		"WITH changed AS (UPDATE t SET n = n + 1 WHERE id = ANY (IDS) RETURNING id) SELECT id FROM changed",
		"MERGE INTO t USING unnest(IDS) g ON id = g WHEN MATCHED THEN UPDATE SET n = n + 1",
	}
	if o.load.table.arbiter != "" {
		statements = append(statements, "INSERT INTO t (id, owner) SELECT unnest(IDS), OWNER ON CONFLICT (ARBITER) DO UPDATE SET n = t.n + 1")
	}
	if o.load.only == incrementAll {
		statements = []string{"UPDATE t SET n = n + 1"}
	} else if o.random.IntN(8) == 0 {
		o.exec(ids, "", "SELECT id FROM t WHERE id = ANY (IDS) FOR UPDATE", "SELECT id FROM t WHERE id = ANY (IDS) ORDER BY id FOR SHARE")
	}
	o.exec(ids, "", statements...)
	for _, id := range ids {
		o.rows[id]++
	}
}

// replace deletes rows, and inserts them again while that commit may still be unresolved. A wide row takes longer to read.
func (o *owner) replace(ids []int) {
	deletion := []string{
		"DELETE FROM t WHERE id = ANY (IDS)", "DELETE FROM t USING unnest(IDS) g WHERE id = g",
		"MERGE INTO t USING unnest(IDS) g ON id = g WHEN MATCHED THEN DELETE",
	}[o.random.IntN(3)]
	insert := fmt.Sprintf("INSERT INTO t (id, owner, lane, pad) SELECT g, OWNER, g, repeat('x', %d) FROM unnest(IDS) g", 20_000*o.random.IntN(2))
	statements := []string{
		insert, insert + " ON CONFLICT DO NOTHING", insert + " ON CONFLICT DO NOTHING", insert + " ON CONFLICT DO NOTHING RETURNING id",
		"MERGE INTO t USING unnest(IDS) g ON id = g WHEN NOT MATCHED THEN INSERT (id, owner) VALUES (g, OWNER)",
	}
	if o.load.table.arbiter != "" {
		statements = append(statements, insert+" ON CONFLICT (ARBITER) DO UPDATE SET n = -1")
	}
	if o.load.only == reinsertFew {
		statements = statements[1:2]
	}
	o.exec(ids, deletion, statements...)
	for _, id := range ids {
		o.rows[id] = 0
	}
}

func (o *owner) check() {
	var want []string
	for _, id := range slices.Sorted(maps.Keys(o.rows)) {
		want = append(want, fmt.Sprint(id, "|", o.rows[id]))
	}
	got := selected(o.conn, fmt.Sprintf("SELECT id, n FROM t WHERE owner = %d ORDER BY id", o.number))
	if !o.t.Failed() && got != strings.Join(want, ";") {
		o.t.Errorf("owner %d has\n%s, want\n%s", o.number, got, strings.Join(want, ";"))
	}
}

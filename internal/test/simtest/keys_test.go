package simtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// The table claims has a unique column beside its shard key, and so a global unique index. Clients
// compete for its values, the tokens. The table accounts has balances whose sum never changes.

const accounts = 12

var keyTables = []string{
	"CREATE TABLE IF NOT EXISTS claims (id bigint PRIMARY KEY, token bigint UNIQUE)",
	"CREATE TABLE IF NOT EXISTS accounts (id bigint PRIMARY KEY, balance bigint)",
	fmt.Sprintf("INSERT INTO accounts SELECT i, 0 FROM generate_series(1, %d) i ON CONFLICT DO NOTHING", accounts),
	"CREATE TABLE IF NOT EXISTS turns (turn bigint)",
	"CREATE TABLE IF NOT EXISTS folders (id bigint PRIMARY KEY, name bigint UNIQUE, uses bigint)",
	"CREATE TABLE IF NOT EXISTS files (id bigint PRIMARY KEY, folder bigint REFERENCES folders ON DELETE CASCADE, name bigint UNIQUE, owner bigint REFERENCES accounts)",
}

// tokenNear draws one of the few tokens that are in demand while rows get ids near this one.
func tokenNear(id int64, rng *rand.Rand) int64 { return id/16 + rng.Int64N(4) }

// claim inserts a row with a token that another row may have, or gives a row another token.
func (w *workload) claim(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	x := w.begin("claim", "claims")
	id := x.rows[0].id
	_, err := run(ctx, conn, fmt.Sprintf("INSERT INTO claims VALUES (%d, %d)", id, tokenNear(id, rng)))
	w.settle(x, judge(err), err)
	if codeOf(err) == "23505" {
		_, _ = run(ctx, conn, fmt.Sprintf("UPDATE claims SET token = %d WHERE token = %d", tokenNear(id, rng)+2, tokenNear(id, rng)))
	} else if err == nil && id%2 == 0 {
		_, _ = run(ctx, conn, filing(id, rng))
	}
}

// filing returns an upsert by a global index, an insert of children, or a delete that cascades to them.
func filing(id int64, rng *rand.Rand) string {
	name := rng.IntN(3)
	switch rng.IntN(4) {
	case 0:
		return fmt.Sprintf("INSERT INTO files SELECT %d * 8 + name, id, %[1]d * 8 + name, 1 + name FROM folders", id)
	case 1:
		return fmt.Sprint("DELETE FROM folders WHERE name = ", name)
	}
	return fmt.Sprintf("INSERT INTO folders SELECT %d * 8 + g, g, 0 FROM generate_series(%d, %[2]d + 1) g ON CONFLICT (name) DO UPDATE SET uses = folders.uses + 1", id, name)
}

// transfer moves an amount between two accounts, in one statement or in a transaction.
func (w *workload) transfer(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	from, amount := 1+rng.IntN(accounts-1), 1+rng.IntN(1000)
	to := from + 1 + rng.IntN(accounts-from)
	if rng.IntN(2) == 0 {
		_, _ = run(ctx, conn, fmt.Sprintf("UPDATE accounts SET balance = balance + CASE id WHEN %d THEN -%d ELSE %[2]d END WHERE id IN (%[1]d, %[3]d)", from, amount, to))
		return
	}
	w.transaction(ctx, conn, w.begin("transfer", "keyed"), rng, credit(from, -amount), credit(to, amount))
}

func credit(account, amount int) string {
	return fmt.Sprintf("UPDATE accounts SET balance = balance + %d WHERE id = %d", amount, account)
}

// transferUnlocked moves an amount between two accounts that nobody else has locked, as a worker of a queue
// does. It writes the balances that it has read, so the sum changes if the locks let another write through.
func (w *workload) transferUnlocked(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	rows, err := query(ctx, conn, fmt.Sprintf("BEGIN; SELECT id, balance FROM accounts WHERE id > %d ORDER BY id LIMIT 2 FOR UPDATE %s",
		rng.IntN(accounts-1), pick(rng, []string{"NOWAIT", "SKIP LOCKED"})))
	if err == nil && len(rows) == 2 {
		const set = "UPDATE accounts SET balance = %s + %d WHERE id = %s; "
		_, err = run(ctx, conn, fmt.Sprintf(set+set+"COMMIT", rows[0][1], -5, rows[0][0], rows[1][1], 5, rows[1][0]))
	}
	if err != nil || len(rows) < 2 {
		rollBack(ctx, conn)
	}
}

// deadlock transfers between two accounts in both directions at once. One transaction must then fail as a whole.
func (w *workload) deadlock(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	slowly := func(from, to int) work {
		return func(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
			w.transaction(ctx, conn, w.begin("slow transfer", "keyed"), rng, credit(from, -7), "SELECT pg_sleep(0.1)", credit(to, 7))
		}
	}
	ids := rng.Perm(accounts)
	other := slowly(1+ids[0], 1+ids[1])
	if rng.IntN(2) == 0 { // as the victim, it runs again
		other = statement(fmt.Sprintf("WITH taken AS (%s RETURNING id) %s + 0 * (SELECT id FROM taken)", credit(1+ids[0], -7), credit(1+ids[1], 7)))
	}
	defer w.beside(ctx, rng, other)()
	slowly(1+ids[1], 1+ids[0])(ctx, conn, rng)
}

// takeTurn stores the next number in the table turns, which only an advisory lock keeps unique. The lock is on
// the first shard and the row on any, so a lock can be lost during the commit. A number therefore counts
// only if the client still held the lock afterwards.
func (w *workload) takeTurn(ctx context.Context, conn *pgconn.PgConn) {
	locked, err := query(ctx, conn, "SELECT pg_try_advisory_lock(1)")
	if err == nil && locked[0][0] != "t" {
		return
	}
	var turn, unlocked [][]string
	if err == nil {
		turn, err = query(ctx, conn, "INSERT INTO turns SELECT count(*) FROM turns RETURNING turn")
	}
	if err == nil {
		unlocked, err = query(ctx, conn, "SELECT pg_advisory_unlock(1)")
	}
	if err != nil { // the session may still hold the lock
		hangUp(conn)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if unlocked[0][0] == "t" {
		if w.mu.turns[turn[0][0]] {
			w.sim.fail("two clients have taken turn %s, each while it held the lock", turn[0][0])
		}
		w.mu.turns[turn[0][0]] = true
	}
}

// audit checks the sum of the balances, and that no token is there twice.
func (w *workload) audit(ctx context.Context, conn *pgconn.PgConn) error {
	rows, err := query(ctx, conn, "SELECT count(*), sum(balance) FROM accounts")
	if err != nil {
		return err
	}
	if got, want := fmt.Sprint(rows), fmt.Sprintf("[[%d 0]]", accounts); got != want {
		w.sim.fail("torn: the count and sum of the accounts are %s, want %s", got, want)
	}
	rows, err = query(ctx, conn, "SELECT token + 0 FROM claims GROUP BY 1 HAVING count(*) > 1")
	if len(rows) > 0 {
		w.sim.fail("the unique tokens %v are there twice", rows)
	}
	return err
}

// holdSnapshot reads the accounts twice in one snapshot, with up to the rest of a long outage in
// between. The second read may fail, but not differ. Half the time both are parts of one cursor's query.
func (w *workload) holdSnapshot(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	begin, read := "BEGIN ISOLATION LEVEL REPEATABLE READ; ", "SELECT id, balance FROM accounts ORDER BY id"
	if rng.IntN(2) == 0 {
		begin, read = fmt.Sprintf("BEGIN; DECLARE c CURSOR FOR (%s) UNION ALL (%[1]s); ", read), fmt.Sprint("FETCH ", accounts, " c")
	}
	before, err := query(ctx, conn, begin+read)
	if err == nil {
		for range rng.IntN(12) {
			w.sim.activity.lull(w.running)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), statementTimeout)
		defer cancel()
		if after, err := query(ctx, conn, read); err == nil && fmt.Sprint(after) != fmt.Sprint(before) {
			w.sim.fail("one snapshot has the accounts %v, and later %v", before, after)
		}
	}
	rollBack(ctx, conn)
}

// checkKeys checks at the end that each token is refused exactly if a row has it.
func (w *workload) checkKeys(ctx context.Context, conn *pgconn.PgConn) error {
	if err := w.audit(ctx, conn); err != nil {
		return err
	}
	w.mu.Lock()
	tokens := w.mu.last/16 + 6
	w.mu.Unlock()
	rows, err := query(ctx, conn, fmt.Sprintf(`BEGIN;
		INSERT INTO claims SELECT -1 - i, i FROM generate_series(0, %d) i ON CONFLICT (token) DO NOTHING;
		SELECT count(*), count(DISTINCT token + 0) FROM claims`, tokens-1))
	if got, want := fmt.Sprint(rows), fmt.Sprintf("[[%d %[1]d]]", tokens); err == nil && got != want {
		w.sim.fail("after a claim of every token, the counts of rows and tokens are %s, want %s", got, want)
	}
	rollBack(ctx, conn)
	return err
}

// checkCopies waits until nothing is in doubt, and has the cluster compare its indexes with their
// tables and its standbys with their primaries.
func (w *workload) checkCopies(ctx context.Context, conn *pgconn.PgConn) error {
	for _, sql := range []string{
		"SELECT gid FROM pg_prepared_xacts",
		"SELECT id FROM files WHERE folder NOT IN (SELECT id FROM folders)",
		"SELECT * FROM helios.check() WHERE result <> 'equal'",
		"SELECT * FROM helios.verify() WHERE result <> 'equal'",
	} {
		rows, err := query(ctx, conn, sql)
		if err != nil {
			return err
		}
		if len(rows) > 0 {
			time.Sleep(time.Second)
			return fmt.Errorf("%s returns %v", sql, rows)
		}
	}
	return nil
}

// checkRepair holds that a repair changes nothing in a cluster that has been found sound.
func (w *workload) checkRepair(ctx context.Context, conn *pgconn.PgConn) error {
	const positions = "SELECT schemaname, sequencename, last_value FROM pg_sequences ORDER BY 1, 2"
	var answers [3][][]string
	for i, sql := range []string{positions, "SELECT * FROM helios.repair() WHERE result = 'repaired'", positions} {
		var err error
		if answers[i], err = query(ctx, conn, sql); err != nil {
			return err
		}
	}
	if len(answers[1]) > 0 || !slices.EqualFunc(answers[0], answers[2], slices.Equal) {
		w.sim.fail("a repair of a healthy cluster has mended %v, and taken the sequences from %v to %v", answers[1], answers[0], answers[2])
	}
	return nil
}

func codeOf(err error) string {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		return pg.Code
	}
	return ""
}

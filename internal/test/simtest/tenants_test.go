package simtest

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/resource/admission"
)

// tenants places, reads and deletes orders of a few tenants. Each statement uses both tables of an order, and is relayed
// to its tenant's shard. Meanwhile one tenant floods its shard, their slots move, and VACUUM FULL erases deleted orders.
type tenants struct {
	w  *workload
	mu struct {
		sync.Mutex
		orders []order // by their IDs
	}
}

// order is a row of orders and its rows of items, with what their client was told.
type order struct {
	tenant          int
	placed, deleted outcome // deleted is failed until a client tries
}

const (
	tenantCount  = 3
	rowsPerOrder = 3
	tenantTables = "orders, items"
	// erasureLimit outlasts the waits of all nodes of a shard for their garbage horizons.
	erasureLimit = 10 * time.Minute
)

var createTenantTables = []string{
	"CREATE TABLE IF NOT EXISTS orders (tenant int, id int, secret text, PRIMARY KEY (tenant, id)) WITH (helios.shard_key = 'tenant')",
	`CREATE TABLE IF NOT EXISTS items (tenant int, id int, line int, secret text, PRIMARY KEY (tenant, id, line))
		WITH (helios.shard_key = 'tenant')`,
}

// secretOf returns the text in the rows of an order. It has no part that a compressor could take from another.
func secretOf(id int) string {
	sum := sha256.Sum256(fmt.Append(nil, id))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

func (t *tenants) known() []order {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.mu.orders)
}

func (t *tenants) note(id int, change func(*order)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.mu.orders[id])
}

func (t *tenants) workOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	tenant := rng.IntN(tenantCount)
	switch n := rng.IntN(16); {
	case n < 6:
		t.place(ctx, conn, tenant, rng)
	case n < 8:
		t.deleteOne(ctx, conn, rng)
	case n < 13:
		_ = t.read(ctx, conn, tenant, "")
	case n < 15:
		t.flood(ctx, conn, tenant, rng)
	default:
		t.move(ctx, conn, tenant, rng)
	}
}

// padding is a condition that holds, and makes its statement so long that it needs admission.
var padding = fmt.Sprintf("length('%s') > 0", strings.Repeat("x", admission.FreeBytes))

func (t *tenants) place(ctx context.Context, conn *pgconn.PgConn, tenant int, rng *rand.Rand) {
	t.mu.Lock()
	id := len(t.mu.orders)
	t.mu.orders = append(t.mu.orders, order{tenant: tenant, deleted: failed})
	t.mu.Unlock()
	_, err := run(ctx, conn, placeOrder(tenant, id, pick(rng, []string{"true", "true", "true", padding})))
	t.note(id, func(o *order) { o.placed = judge(err) })
}

func placeOrder(tenant, id int, condition string) string {
	return fmt.Sprintf(`WITH o AS (INSERT INTO orders VALUES (%d, %d, '%s') RETURNING id)
		INSERT INTO items SELECT %[1]d, id, line, '%[3]s' FROM o, generate_series(2, %d) line WHERE %s`,
		tenant, id, secretOf(id), rowsPerOrder, condition)
}

// deleteOne deletes an order that was confirmed, unless a client has tried that.
func (t *tenants) deleteOne(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	count := len(t.known())
	if count == 0 {
		return
	}
	id, tenant := rng.IntN(count), -1
	t.note(id, func(o *order) {
		if o.placed == acked && o.deleted == failed {
			tenant, o.deleted = o.tenant, unknown
		}
	})
	if tenant < 0 {
		return
	}
	tag, err := run(ctx, conn, deleteOrder(tenant, id))
	if err == nil && tag != fmt.Sprint("DELETE ", rowsPerOrder-1) {
		t.w.sim.fail("the deletion of order %d was answered %q", id, tag)
	}
	t.note(id, func(o *order) { o.deleted = judge(err) })
}

func deleteOrder(tenant, id int) string {
	return fmt.Sprintf(`WITH o AS (DELETE FROM orders WHERE tenant = %d AND id = %d RETURNING id)
		DELETE FROM items WHERE tenant = %[1]d AND id IN (SELECT id FROM o)`, tenant, id)
}

func readOrders(tenant int, condition string) string {
	return fmt.Sprintf(`WITH o AS MATERIALIZED (SELECT id FROM orders WHERE tenant = %d %s)
		SELECT id FROM o UNION ALL SELECT id FROM items WHERE tenant = %[1]d`, tenant, condition)
}

// read requires that a tenant has all rows of an order or none, as its client was told before the read.
func (t *tenants) read(ctx context.Context, conn *pgconn.PgConn, tenant int, condition string) error {
	before := t.known()
	rows, err := query(ctx, conn, readOrders(tenant, condition))
	if err != nil {
		return err
	}
	found := map[string]int{}
	for _, r := range rows {
		found[r[0]]++
	}
	for id, after := range t.known() {
		if after.tenant != tenant {
			continue
		}
		var was order
		if id < len(before) {
			was = before[id]
		}
		switch n := found[fmt.Sprint(id)]; {
		case n != 0 && n != rowsPerOrder:
			t.w.sim.fail("torn: tenant %d sees %d rows of order %d", tenant, n, id)
		case n == 0 && was.placed == acked && after.deleted == failed:
			t.w.sim.fail("lost: order %d of tenant %d", id, tenant)
		case n != 0 && (after.placed == failed || was.deleted == acked):
			t.w.sim.fail("there, though it failed or was deleted: order %d of tenant %d", id, tenant)
		}
		delete(found, fmt.Sprint(id))
	}
	if len(found) > 0 {
		t.w.sim.fail("tenant %d has the orders %v, which nobody placed", tenant, slices.Sorted(maps.Keys(found)))
	}
	return nil
}

// flood has several connections of a tenant read at once. They pause between the tables, since fake time stands still
// while they compute. So they queue for turns and for memory, and moves and writes pass amid their statements.
func (t *tenants) flood(ctx context.Context, conn *pgconn.PgConn, tenant int, rng *rand.Rand) {
	slowly := func(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
		condition := fmt.Sprintf("AND (SELECT pg_sleep(%f)::text = '')", between(rng, 5*time.Millisecond, 100*time.Millisecond).Seconds())
		if rng.IntN(2) == 0 {
			condition += " AND " + padding
		}
		if rng.IntN(4) == 0 { // it is cancelled, perhaps in a queue
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, between(rng, time.Millisecond, 50*time.Millisecond))
			defer cancel()
		}
		_ = t.read(ctx, conn, tenant, condition)
	}
	for range 3 {
		defer t.w.beside(ctx, rng, slowly)()
	}
	time.Sleep(between(rng, time.Millisecond, 30*time.Millisecond))
	_ = t.read(ctx, conn, (tenant+1)%tenantCount, "")
}

// move sends a tenant's slot to any shard, and floods it meanwhile.
func (t *tenants) move(ctx context.Context, conn *pgconn.PgConn, tenant int, rng *rand.Rand) {
	slot, _ := query(ctx, conn, fmt.Sprintf("SELECT helios_slot FROM orders WHERE tenant = %d LIMIT 1", tenant))
	if len(slot) == 1 && t.w.call(ctx, conn, fmt.Sprintf("move_slot(%s, %d)", slot[0][0], pick(rng, t.w.sim.groups).id)) == nil {
		for range 3 {
			t.flood(ctx, conn, tenant, rng)
		}
	}
}

// eraseOnce erases the tenants' tables, or those of all writes too. It may outlast a client's timeout, so as to meet faults.
func (t *tenants) eraseOnce(_ context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	ctx, cancel := context.WithTimeout(t.w.running, erasureLimit)
	defer cancel()
	_, _ = t.w.erase(ctx, conn, pick(rng, []string{tenantTables, tenantTables + ", counter, " + strings.Join(t.w.tables, ", ")}))
}

// check requires that the statements are relayed, that all tenants get their turns, and that their orders survive an erasure.
func (t *tenants) check(ctx context.Context, conn *pgconn.PgConn) error {
	for _, sql := range []string{placeOrder(0, 0, "true"), deleteOrder(0, 0), readOrders(0, "AND (SELECT pg_sleep(0)::text = '')")} {
		plan, err := query(ctx, conn, "EXPLAIN "+sql)
		if err != nil {
			return err
		}
		if !strings.Contains(plan[0][0], "Helios Relay") {
			t.w.sim.fail("%s is not relayed: %v", sql, plan)
		}
	}
	if err := t.checkErasure(ctx, conn); err != nil {
		return err
	}
	for tenant := range tenantCount {
		if err := t.read(ctx, conn, tenant, "AND "+padding); err != nil {
			return err
		}
	}
	return nil
}

// checkErasure requires that no file has a deleted order after VACUUM FULL, unless a slot or a branch may keep it.
func (t *tenants) checkErasure(ctx context.Context, conn *pgconn.PgConn) error {
	s := t.w.sim
	if s.decodes() || s.hasOutbox() || s.branches() {
		return nil
	}
	warnings, err := t.w.erase(ctx, conn, tenantTables)
	if slices.ContainsFunc(warnings, namesComparison) { // further tries would outlast a state that nobody has ended
		s.fail("a comparison that has ended keeps rows: %q", warnings)
	}
	if err != nil || slices.ContainsFunc(warnings, namesBaseBackup) { // which may last an hour
		return err
	}
	setAside := slices.ContainsFunc(warnings, namesSetAside)                      // those files stay, but all others must be erased
	if warnings = slices.DeleteFunc(warnings, namesSetAside); len(warnings) > 0 { // the snapshots of a killed router are held for a while
		return fmt.Errorf("VACUUM FULL warns: %q", warnings)
	}
	var secrets []string
	for id, o := range t.known() {
		if o.deleted == acked {
			secrets = append(secrets, secretOf(id))
		}
	}
	serving, err := query(ctx, conn, "SELECT DISTINCT shard FROM helios.slots")
	for _, m := range s.machines() {
		if !slices.ContainsFunc(serving, func(r []string) bool { return r[0] == fmt.Sprint(m.group.id) }) {
			continue
		}
		found := m.filesWith(secrets...)
		if setAside {
			found = slices.DeleteFunc(found, namesSetAside)
		}
		if len(found) > 0 {
			s.fail("after an erasure, %v", found)
		}
	}
	return err
}

// scarcity is what the statements of one process wait for. The zero value is ample.
type scarcity struct {
	turns *admission.Turns
	gate  *admission.Gate
}

// newScarcity gives a process with tenants one processor, which is saturated for three seconds in four, and memory for
// one padded statement at a time.
func (s *sim) newScarcity() scarcity {
	if !s.shape.tenants {
		return scarcity{}
	}
	const padded = admission.ByteCost * admission.FreeBytes
	slots := func() int { return min(1, 3-int(time.Since(s.began)/time.Second)%4) }
	create := func() (admission.File, error) { return vfs.NewMem().Create("message", vfs.WriteCategoryUnspecified) }
	return scarcity{
		turns: admission.NewTurns(admission.TurnOptions{Slots: slots}),
		gate:  admission.NewGate(admission.Options{Running: 3 * padded / 2, Ceiling: 1 << 30, Buffers: padded, Create: create}),
	}
}

// free returns an error if a statement has a turn or memory, or waits for one.
func (c scarcity) free(name string) error {
	if c.gate == nil {
		return nil
	}
	bytes, waiting := c.gate.Usage()
	if turns := c.turns.Statements(); bytes != 0 || waiting != 0 || turns != 0 {
		return fmt.Errorf("%s counts %d bytes, %d statements that wait for memory, and %d that have or await turns", name, bytes, waiting, turns)
	}
	return nil
}

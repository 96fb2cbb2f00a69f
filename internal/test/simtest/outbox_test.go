package simtest

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
)

// outbox sends events that only a replication slot carries: rows on several shards that their transaction deletes
// again, and messages. In the end the slot must have those of each committed transaction once, and in order.
type outbox struct {
	w    *workload
	sent []*write
}

// hasOutbox reports whether the run has an outbox.
func (s *sim) hasOutbox() bool {
	return s.shape.sharded() && slices.Contains([]uint64{2, 12, 14}, s.seed%16)
}

var outboxTables = []string{
	"CREATE TABLE IF NOT EXISTS outbox (event text PRIMARY KEY, sender bigint)",
	"DO $$ BEGIN CREATE PUBLICATION events FOR TABLE outbox; EXCEPTION WHEN duplicate_object THEN END $$",
	`SET helios.max_pin_age = '20d'; SELECT pg_create_logical_replication_slot('outbox', 'pgoutput')
		WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'outbox')`,
}

// outboxEvents is what the slot has of one transaction, without its number.
var outboxEvents = []string{"M first", "I z", "I y", "I x", "I w", "U y", "M second", "I v", "D", "D", "D", "D", "D"}

func (o *outbox) sendOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	x := o.w.begin("events", "keyed")
	o.sent = append(o.sent, x)
	o.w.transaction(ctx, conn, x, rng, strings.Split(strings.ReplaceAll(`SELECT pg_logical_emit_message(true, '', '# first')
		INSERT INTO outbox VALUES ('# z'), ('# y'), ('# x'), ('# w')
		UPDATE outbox SET sender = 1 WHERE event = '# y'
		SELECT pg_logical_emit_message(true, '', '# second')
		INSERT INTO outbox VALUES ('# v')
		DELETE FROM outbox WHERE event IN ('# v', '# w', '# x', '# y', '# z')`, "#", fmt.Sprint(x.rows[0].id)), "\n")...)
}

// readOutbox returns the events in the slot, by the number of their transaction.
func readOutbox(ctx context.Context, conn *pgconn.PgConn) (map[string][]string, error) {
	rows, err := query(ctx, conn, `SELECT encode(data, 'hex') FROM pg_logical_slot_peek_binary_changes('outbox', NULL, NULL,
		'proto_version', '1', 'publication_names', 'events', 'messages', 'true')`)
	events := map[string][]string{}
	add := func(op string, text []byte) {
		number, name, _ := strings.Cut(string(text), " ")
		if op != "D" { // one statement deletes them, in any order
			op += " " + name
		}
		events[number] = append(events[number], op)
	}
	for _, row := range rows {
		data, _ := hex.DecodeString(row[0]) // Parse refuses what is cut short
		parsed, err := pglogrepl.Parse(data)
		if err != nil {
			return nil, err
		}
		switch m := parsed.(type) {
		case *pglogrepl.InsertMessage:
			add("I", m.Tuple.Columns[0].Data)
		case *pglogrepl.UpdateMessage:
			add("U", m.NewTuple.Columns[0].Data)
		case *pglogrepl.DeleteMessage:
			add("D", m.OldTuple.Columns[0].Data)
		case *pglogrepl.LogicalDecodingMessage:
			add("M", m.Content)
		}
	}
	return events, err
}

func (o *outbox) check(ctx context.Context, conn *pgconn.PgConn) error {
	if o.sendOnce(ctx, conn, stream(o.w.sim.seed, 89)); o.sent[len(o.sent)-1].outcome != acked {
		time.Sleep(time.Second) // a process may have yet to learn of the upgrade
		return fmt.Errorf("it could not be sent: %s", o.sent[len(o.sent)-1].note)
	}
	committed, err := readIDs(ctx, conn, "keyed")
	if err != nil {
		return err
	}
	events, err := readOutbox(ctx, conn)
	if err != nil {
		return err
	}
	for _, x := range o.sent {
		id := x.rows[0].id
		if got := events[fmt.Sprint(id)]; committed[id] > 0 && !slices.Equal(got, outboxEvents) || committed[id] == 0 && got != nil {
			o.w.sim.fail("transaction %d is committed %d times (%s), and the slot has %q", id, committed[id], x.note, got)
		}
	}
	o.w.sim.trace("the slot has the events of %d transactions", len(events))
	return nil
}

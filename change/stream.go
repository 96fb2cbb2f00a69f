// Package change reads the change stream of a Helios cluster or standalone server over an SQL
// connection: every commit of every database, in commit order, with whole cross-shard transactions.
//
// A range pin, created with helios.create_pin, keeps the changes until they are confirmed. Failovers
// and resharding do not show in the stream. If the pin is lost, reading fails; it never skips.
package change

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Stream reads the changes after a pin. It is for one goroutine.
type Stream struct {
	conn   *pgx.Conn
	pin    string
	at     hlc.Timestamp
	cat    *catalog.Catalog
	tables map[types.OID]*tablecodec.Table
}

// Op says what an Event reports.
type Op string

// The events of a commit come in this order.
const (
	DDL      Op = "ddl"      // Statement changed the schema
	Sequence Op = "sequence" // the sequence Relation has handed out values up to Value
	Truncate Op = "truncate" // Relation lost all its rows
	Delete   Op = "delete"
	Update   Op = "update"
	Insert   Op = "insert"
	Commit   Op = "commit" // the commit is complete
)

// Relation is the definition of a table or sequence: its schema, name and columns.
type Relation = catalog.Relation

// Event is one step of a commit.
type Event struct {
	Op       Op
	Time     hlc.Timestamp // of the commit
	Relation *Relation     // as of the commit; nil for DDL and Commit

	// Old and New have a value for each of Relation.Columns. Old is nil for Insert, New for Delete.
	Old, New types.Row

	Statement  string
	SearchPath []string // under which Statement ran

	Value  int64
	Called bool // as in setval
}

// Open returns the stream behind a range pin's position. The connection must be a superuser's; it
// remains the caller's, who may use it between calls.
func Open(ctx context.Context, conn *pgx.Conn, pin string) (*Stream, error) {
	s := &Stream{conn: conn, pin: pin, tables: map[types.OID]*tablecodec.Table{}}
	var at int64
	if err := conn.QueryRow(ctx, "SELECT helios.advance_pin($1, 0)", pin).Scan(&at); err != nil {
		return nil, fmt.Errorf("open pin %q: %w", pin, err)
	}
	rows, _ := conn.Query(ctx, "SELECT key, value FROM helios.pin_catalog($1, $2)", pin, at) // CollectRows reports the error
	stored, err := pgx.CollectRows(rows, pgx.RowToStructByPos[catalog.Change])
	if err == nil {
		s.at = hlc.Timestamp(at)
		s.cat, err = catalog.Stored{Version: uint64(at), Rows: stored}.Load()
	}
	if err != nil {
		return nil, fmt.Errorf("read the catalog at pin %q: %w", pin, err)
	}
	return s, nil
}

// Position returns the timestamp up to which all commits have been read.
func (s *Stream) Position() hlc.Timestamp { return s.at }

// Confirm advances the pin to Position, which lets Helios discard the changes up to there.
func (s *Stream) Confirm(ctx context.Context) error {
	_, err := s.conn.Exec(ctx, "SELECT helios.advance_pin($1, $2)", s.pin, int64(s.at))
	return err
}

// Read returns the events from Position up to the present; call it again for later ones. If the loop
// ends before a Commit event, the next Read repeats that commit from its beginning.
func (s *Stream) Read(ctx context.Context) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		rows, _ := s.conn.Query(ctx, "SELECT * FROM helios.changes($1, $2)", s.pin, int64(s.at)) // rows.Err reports the error
		defer rows.Close()
		r := reading{Stream: s, next: s.cat, tables: s.tables}
		for rows.Next() {
			var raw rawEvent
			if err := rows.Scan(&raw.time, &raw.op, &raw.relation, &raw.key, &raw.old, &raw.new, &raw.detail); err != nil {
				yield(Event{}, err)
				return
			}
			if e, err := r.decode(ctx, raw); (e.Op != "" || err != nil) && !yield(e, err) || err != nil {
				return
			}
		}
		if err := rows.Err(); err != nil {
			yield(Event{}, err)
		}
	}
}

// rawEvent is a row of helios.changes.
type rawEvent struct {
	time          int64
	op            string
	relation      *uint32
	key, old, new []byte
	detail        []byte
}

// reading is the state of an incomplete commit, which the Stream takes over at its end.
type reading struct {
	*Stream
	pending []catalog.Change
	next    *catalog.Catalog
	tables  map[types.OID]*tablecodec.Table
}

// decode returns the event of a row, or one without Op if the row is not for the caller.
func (r *reading) decode(ctx context.Context, raw rawEvent) (e Event, err error) {
	if raw.op == "catalog" {
		r.pending = append(r.pending, catalog.Change{Key: raw.key, Value: raw.new})
		return e, nil
	}
	if r.pending != nil {
		if r.next, err = r.next.Apply(uint64(raw.time), r.pending); err != nil {
			return e, err
		}
		r.pending, r.tables = nil, map[types.OID]*tablecodec.Table{}
	}
	e = Event{Op: Op(raw.op), Time: hlc.Timestamp(raw.time)}
	if raw.relation != nil {
		e.Relation, _ = r.next.ByOID(types.OID(*raw.relation))
	}
	switch e.Op {
	case "resolved":
		r.at = e.Time
		return Event{}, nil
	case Commit:
		r.at, r.cat, r.Stream.tables = e.Time, r.next, r.tables
	case DDL:
		var d history.Definition
		d, err = history.Decode[history.Definition](raw.detail)
		e.Statement, e.SearchPath = d.Statement, d.SearchPath
	case Sequence:
		err = json.Unmarshal(raw.detail, &struct {
			Value  *int64
			Called *bool
		}{&e.Value, &e.Called})
	case Insert, Update, Delete:
		if e.Old, err = r.decodeRow(ctx, e.Relation, raw.old); err == nil {
			e.New, err = r.decodeRow(ctx, e.Relation, raw.new)
		}
	}
	return e, err
}

func (r *reading) decodeRow(ctx context.Context, rel *catalog.Relation, stored []byte) (row types.Row, err error) {
	if stored == nil {
		return nil, nil
	}
	t := r.tables[rel.OID]
	if t == nil {
		if t, err = tablecodec.CompileColumns(ctx, r.next, rel); err != nil {
			return nil, err
		}
		r.tables[rel.OID] = t
	}
	return t.Decode(stored, nil)
}

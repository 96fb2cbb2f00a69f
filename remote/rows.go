package remote

import (
	"context"
	"encoding/binary"

	"github.com/heliosdb/helios/types"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// Column describes a result column.
type Column struct {
	Name   string
	Type   types.Type
	Format int16
	Table  types.OID
	Attr   int16
}

// Rows are the results of one flight of statements, read in order:
//
//	for rows.NextResult() {
//		for rows.Next() { use(rows.Raw()) }
//		rows.Tag()
//	}
//	err := rows.Close()
type Rows struct {
	conn   *Conn
	ctx    context.Context
	simple bool

	in      bool     // a result is being read
	bound   bool     // a statement is: what describes a result now is about it
	columns []Column // of the result, if they were sent with it
	prior   *prepared
	format  int16
	raw     [][]byte
	tag     string
	err     *types.Error // the first one
	ended   bool         // the node is ready for the next flight, or gone
	closed  bool

	coming    []coming    // results that were asked for
	at        int         // of them, the next to come
	preparing []*prepared // sent and not confirmed, in order
	used      []*prepared // prepared before and used by this flight
	dropping  []string    // closed and not confirmed, in order
}

// coming is a result that was asked for: of which statement, nil if it is used once.
type coming struct {
	*prepared
	format int16
}

// reset begins a flight; what the last one has allocated is used again.
func (r *Rows) reset(c *Conn, ctx context.Context) {
	*r = Rows{
		conn: c, ctx: ctx, raw: r.raw[:0],
		coming: r.coming[:0], preparing: r.preparing[:0], used: r.used[:0], dropping: r.dropping[:0],
	}
}

// NextResult goes to the next statement's result, past rows not read. It gives false at
// the end and at an error.
func (r *Rows) NextResult() bool {
	for r.Next() {
	}
	r.tag = ""
	for r.err == nil && !r.ended && !r.in && r.tag == "" {
		r.step()
	}
	return r.in || r.tag != ""
}

// Next goes to the next row of the result. It gives false at its end and at an error.
func (r *Rows) Next() bool {
	for r.in && !r.ended {
		if r.step() {
			return true
		}
	}
	return false
}

// step reads one message; true if it is a row.
func (r *Rows) step() bool {
	kind, body, err := r.conn.receive(r.ctx)
	if err != nil {
		r.fail(err)
		r.in, r.ended = false, true
		return false
	}
	switch kind {
	case 'D':
		return r.row(body)
	case 'C':
		tag, _ := cstring(body)
		if r.conn.tag != string(tag) {
			r.conn.tag = string(tag)
		}
		r.tag, r.in, r.bound = r.conn.tag, false, false
	case 'I':
		r.in, r.bound = false, false
	case '2':
		if r.at < len(r.coming) {
			next := r.coming[r.at]
			r.at++
			r.bound, r.columns, r.prior, r.format = true, nil, next.prepared, next.format
			r.in = r.prior != nil // else it is described first
		}
	case 'T', 'n':
		r.described(kind, body)
	case '3':
		if len(r.dropping) > 0 {
			r.dropping = r.dropping[1:]
		}
	case 'E':
		r.refused(body)
	case 'Z':
		r.in, r.ended = false, true
	case '1', 't', 'G': // the rows of a COPY are on their way
	default:
		r.fail(r.conn.lost(r.ctx, writeEnd{n: 1, err: errUnexpected(kind)}))
		r.in, r.ended = false, true
	}
	return false
}

// described takes the columns of a statement that is being prepared, or of a result.
func (r *Rows) described(kind byte, body []byte) {
	var columns []Column
	if kind == 'T' {
		var ok bool
		if columns, ok = readColumns(body); !ok {
			r.fail(types.Errorf("08P01", "the node sent an invalid row description"))
		}
	}
	switch {
	case r.simple:
		r.in, r.columns = kind == 'T', columns
	case r.bound:
		r.in, r.columns = true, columns
	case len(r.preparing) > 0:
		p := r.preparing[0]
		p.columns, p.ready, r.preparing = columns, true, r.preparing[1:]
	}
}

func readColumns(body []byte) ([]Column, bool) {
	var d pgproto3.RowDescription
	if d.Decode(body) != nil {
		return nil, false
	}
	columns := make([]Column, len(d.Fields))
	for i, f := range d.Fields {
		columns[i] = Column{
			Name:   string(f.Name),
			Type:   types.Type{OID: types.OID(f.DataTypeOID), Mod: f.TypeModifier},
			Format: f.Format,
			Table:  types.OID(f.TableOID),
			Attr:   int16(f.TableAttributeNumber),
		}
	}
	return columns, true
}

// refused takes the node's error: the rest of the flight is skipped.
func (r *Rows) refused(body []byte) {
	var e pgproto3.ErrorResponse
	if err := e.Decode(body); err != nil {
		r.fail(types.Errorf("08P01", "the node sent a malformed error message: %w", err))
	} else {
		r.conn.dismissed = r.conn.dismissed || e.Code == "57P01"
		r.fail(fromServer(pgconn.ErrorResponseToPgError(&e)))
	}
	r.in = false
}

// row splits a row into its values.
func (r *Rows) row(body []byte) bool {
	var ok bool
	if r.raw, ok = splitRow(r.raw[:0], body); !ok {
		r.fail(types.Errorf("08P01", "the node sent a malformed row"))
		r.in = false
	}
	return ok
}

func splitRow(raw [][]byte, body []byte) (_ [][]byte, ok bool) {
	if len(body) < 2 {
		return raw, false
	}
	n := int(binary.BigEndian.Uint16(body))
	body = body[2:]
	for range n {
		if len(body) < 4 {
			return raw, false
		}
		size := int(int32(binary.BigEndian.Uint32(body)))
		if body = body[4:]; size < 0 {
			raw = append(raw, nil)
			continue
		}
		if size > len(body) {
			return raw, false
		}
		raw = append(raw, body[:size:size])
		body = body[size:]
	}
	return raw, true
}

// Columns describe the result; nil if the statement returns no rows.
func (r *Rows) Columns() []Column {
	if r.columns != nil || r.prior == nil {
		return r.columns
	}
	columns := make([]Column, len(r.prior.columns))
	for i, c := range r.prior.columns {
		c.Format = r.format
		columns[i] = c
	}
	return columns
}

// Raw gives the row's values as the node encoded them; nil is NULL. They are valid until
// the next call of Next.
func (r *Rows) Raw() [][]byte { return r.raw }

// Tag is the command tag of the result, once all its rows were read.
func (r *Rows) Tag() string { return r.tag }

func (r *Rows) fail(err *types.Error) {
	if r.err == nil {
		r.err = err
	}
}

// Err is the first error so far.
func (r *Rows) Err() error {
	if r.err == nil {
		return nil
	}
	return r.err
}

// Close reads to the end, so that the connection is free again, and gives the first error.
// Closing again does nothing.
func (r *Rows) Close() error {
	if r.closed {
		return r.Err()
	}
	r.closed = true
	for !r.ended {
		r.step()
	}
	r.settle()
	r.conn.arrive()
	return r.Err()
}

// settle brings the statement cache in line with what the node has confirmed.
func (r *Rows) settle() {
	cache := r.conn.statements
	cache.forget(r.preparing)
	cache.putBack(r.dropping)
	if r.err != nil && Outdated(r.err) {
		cache.forget(r.used)
	}
}

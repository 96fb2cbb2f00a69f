package feed

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/net/conninfo"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// call is one call of a function of this file.
type call struct {
	session.Caller
	ctx  context.Context
	pins *Pins
	args []types.Value
}

// Functions returns the SQL interface of pins and the change stream. Only superusers may call it,
// because it shows the stored rows and the catalog of every database. pins is asked at each call,
// because an engine needs its functions before its history exists.
func Functions(pins func() *Pins) []*builtin.Func {
	text, big, oid, raw := types.TextOID, types.Int8OID, types.OIDOID, types.ByteaOID
	d := declarer{pins}
	return []*builtin.Func{
		d.scalar("create_pin", big, createPin, []types.OID{text, text, types.BoolOID}, types.Text(string(history.Range)), types.Bool(false)),
		d.scalar("advance_pin", big, advancePin, []types.OID{text, big}),
		d.scalar("renew_pin", types.VoidOID, renewPin, []types.OID{text}),
		d.scalar("drop_pin", types.VoidOID, dropPin, []types.OID{text}),
		d.set("changes", []builtin.Column{
			{Name: "commit_ts", Type: big},
			{Name: "op", Type: text},
			{Name: "relation", Type: oid},
			{Name: "key", Type: raw},
			{Name: "old", Type: raw},
			{Name: "new", Type: raw},
			{Name: "detail", Type: text},
		}, changes, []types.OID{text, big, big}, types.Int(0), types.Int(0)),
		d.set("pin_catalog", []builtin.Column{{Name: "key", Type: raw}, {Name: "value", Type: raw}},
			pinCatalog, []types.OID{text, big}, types.Int(0)),
		d.set("pin_rows", []builtin.Column{{Name: "unit", Type: big}, {Name: "key", Type: raw}, {Name: "value", Type: raw}},
			pinRows, []types.OID{text, oid, big, big, raw}, types.Int(0), types.Int(math.MaxUint32), types.Bytes([]byte{})),
		d.set("sequence_positions", []builtin.Column{{Name: "sequence", Type: oid}, {Name: "value", Type: big}, {Name: "called", Type: types.BoolOID}},
			sequencePositions, nil),
	}
}

type declarer struct{ pins func() *Pins }

func (d declarer) begin(f *builtin.Func, c *builtin.Context, args []types.Value) (call, error) {
	caller, err := session.CallerOf(c)
	if err != nil {
		return call{}, err
	}
	if !isSuperuser(caller.Info) {
		return call{}, types.Errorf("42501", "permission denied for function %s", f.Name)
	}
	return call{caller, cmp.Or(c.Ctx, caller.Info.Context()), d.pins(), args}, nil
}

func (d declarer) scalar(name string, ret types.OID, eval func(call) (types.Value, error), args []types.OID, defaults ...types.Value) *builtin.Func {
	f := &builtin.Func{Name: "helios." + name, Args: args, Defaults: defaults, Ret: ret, Strict: true, Volatility: 'v', Kind: 'f'}
	f.Eval = func(ctx *builtin.Context, args []types.Value) (types.Value, error) {
		c, err := d.begin(f, ctx, args)
		if err != nil {
			return types.Null, err
		}
		return eval(c)
	}
	return f
}

// errStopped ends a function whose reader wants no more rows.
var errStopped = errors.New("no more rows are wanted")

func (d declarer) set(name string, columns []builtin.Column, eval func(c call, emit func(...types.Value) error) error, args []types.OID, defaults ...types.Value) *builtin.Func {
	f := &builtin.Func{
		Name: "helios." + name, Args: args, Defaults: defaults, Ret: types.RecordOID, Columns: columns, Strict: true, Volatility: 'v', SRF: true, Kind: 'f',
	}
	f.EvalSet = func(ctx *builtin.Context, args []types.Value) (iter.Seq2[types.Row, error], error) {
		c, err := d.begin(f, ctx, args)
		return func(yield func(types.Row, error) bool) {
			err := eval(c, func(row ...types.Value) error {
				if !yield(row, nil) {
					return errStopped
				}
				return nil
			})
			if err != nil && !errors.Is(err, errStopped) {
				yield(nil, err)
			}
		}, err
	}
	return f
}

// SetFunction declares another set-returning function of schema helios that only superusers may call.
func SetFunction(name string, args []types.OID, columns []builtin.Column,
	eval func(ctx context.Context, info *session.Info, args []types.Value, emit func(...types.Value) error) error, defaults ...types.Value,
) *builtin.Func {
	d := declarer{pins: func() *Pins { return nil }}
	run := func(c call, emit func(...types.Value) error) error { return eval(c.ctx, c.Info, c.args, emit) }
	return d.set(name, columns, run, args, defaults...)
}

// CheckCaller refuses to create or drop a pin in a transaction that holds the catalog lock, for
// which it would wait for ever.
func CheckCaller(c session.Caller) error {
	if c.Defining {
		return types.Errorf("25001", "cannot create or drop a replication slot in a transaction that has changed the schema")
	}
	return nil
}

func createPin(c call) (types.Value, error) {
	pin := history.Pin{Name: c.args[0].AsText(), Kind: history.Kind(c.args[1].AsText()), Temporary: c.args[2].AsBool()}
	if pin.Kind != history.Range && pin.Kind != history.Point {
		return types.Null, types.Errorf("22023", "unknown kind of pin %q", pin.Kind).WithHint("Use 'range' or 'point'.")
	}
	if err := cmp.Or(CheckName(pin.Name), CheckCaller(c.Caller)); err != nil {
		return types.Null, err
	}
	pin, err := c.pins.Create(c.ctx, c.Info, pin)
	return types.Int(int64(pin.At)), err
}

func advancePin(c call) (types.Value, error) {
	if _, err := c.pins.Get(c.ctx, c.args[0].AsText()); err != nil {
		return types.Null, err
	}
	at, err := c.pins.Advance(c.ctx, c.Info, c.args[0].AsText(), hlc.Timestamp(max(0, c.args[1].AsInt())))
	return types.Int(int64(at)), err
}

func renewPin(c call) (types.Value, error) {
	return types.Text(""), c.pins.Renew(c.ctx, c.Info, c.args[0].AsText())
}

func dropPin(c call) (types.Value, error) {
	if err := CheckCaller(c.Caller); err != nil {
		return types.Null, err
	}
	return types.Text(""), c.pins.Drop(c.ctx, c.Info, c.args[0].AsText())
}

// span returns the timestamp that the second argument names, by default that of the pin in the
// first, and the present.
func (c call) span() (pin history.Pin, from, now hlc.Timestamp, err error) {
	if pin, err = c.pins.Get(c.ctx, c.args[0].AsText()); err != nil {
		return pin, 0, 0, err
	}
	if now, err = c.pins.Source().Now(c.ctx); err != nil {
		return pin, 0, 0, err
	}
	given := cmp.Or(c.args[1].AsInt(), int64(pin.At))
	if given < int64(pin.At) || given > int64(now) {
		return pin, 0, 0, types.Errorf("22023", "timestamp %d is outside of what pin %q holds: %d to %d", given, pin.Name, uint64(pin.At), uint64(now))
	}
	return pin, hlc.Timestamp(given), now, nil
}

// changes is helios.changes(pin, after, until).
func changes(c call, emit func(...types.Value) error) error {
	pin, after, until, err := c.span()
	if err != nil {
		return err
	}
	if pin.Kind != history.Range {
		return types.Errorf("42809", "pin %q is not a range pin", pin.Name)
	}
	if given := c.args[2].AsInt(); given > 0 {
		until = min(until, hlc.Timestamp(given))
	}
	s := NewStream(c.pins.Source(), after, Options{Sequences: true, Memory: c.Memory})
	if err := s.Read(c.ctx, until, func(commit *Commit) error { return emitCommit(c.ctx, commit, emit) }); err != nil {
		return err
	}
	null := types.Null
	return emit(types.Int(int64(s.Position())), types.Text("resolved"), null, null, null, null, null)
}

var opNames = map[Op]string{Insert: "insert", Update: "update", Delete: "delete"}

func emitCommit(ctx context.Context, c *Commit, emit func(...types.Value) error) (err error) {
	null := types.Null
	row := func(op string, relation types.OID, key, before, after []byte, detail types.Value) error {
		if err == nil {
			oid := null
			if relation != 0 {
				oid = types.Int(int64(relation))
			}
			err = emit(types.Int(int64(c.Time)), types.Text(op), oid, bytesOrNull(key), bytesOrNull(before), bytesOrNull(after), detail)
		}
		return err
	}
	for _, r := range c.CatalogRows {
		err = row("catalog", 0, r.Key, nil, withoutPasswords(r), null)
	}
	for _, d := range c.Definitions {
		err = row("ddl", 0, nil, nil, nil, types.Text(string(history.Encode(d))))
	}
	for _, m := range c.Marks {
		err = row("sequence", m.Sequence, nil, nil, nil, types.Text(fmt.Sprintf(`{"value":%d,"called":%t}`, m.Value, m.Called)))
	}
	for _, table := range c.Truncated {
		err = row("truncate", table, nil, nil, nil, null)
	}
	if err != nil {
		return err
	}
	if err := c.Changes(ctx, func(ch Change) error { return row(opNames[ch.Op], ch.Table.Rel.OID, ch.Key, ch.Old, ch.New, null) }); err != nil {
		return err
	}
	return row("commit", 0, nil, nil, nil, null)
}

// pinCatalog is helios.pin_catalog(pin, at).
func pinCatalog(c call, emit func(...types.Value) error) error {
	_, at, _, err := c.span()
	if err != nil {
		return err
	}
	cat, err := c.pins.Source().CatalogAt(c.ctx, at)
	if err != nil {
		return err
	}
	rows, err := cat.Rows()
	for _, r := range rows {
		if err == nil && r.Key[0] != catalog.StatisticsKey {
			err = emit(types.Bytes(r.Key), types.Bytes(withoutPasswords(r)))
		}
	}
	return err
}

// pinRows is helios.pin_rows(pin, table, first unit, last unit, first key in the first unit).
func pinRows(c call, emit func(...types.Value) error) error {
	pin, err := c.pins.Get(c.ctx, c.args[0].AsText())
	if err != nil {
		return err
	}
	table, first, last := types.OID(c.args[1].AsInt()), c.args[2].AsInt(), c.args[3].AsInt()
	if table == 0 || first < 0 || last < first || last > math.MaxUint32 {
		return types.Errorf("22023", "invalid table %d or range of units %d to %d", table, first, last)
	}
	start := append(binary.BigEndian.AppendUint32(nil, uint32(first)), c.args[4].AsBytes()...)
	return StoredRows(c.ctx, c.pins.Source(), pin.At, table, start, uint32(last), func(unit uint32, key, row []byte) bool {
		return emit(types.Int(int64(unit)), types.Bytes(key), types.Bytes(row)) == nil
	})
}

// sequencePositions is helios.sequence_positions().
func sequencePositions(c call, emit func(...types.Value) error) error {
	marks, err := Marks(c.ctx, c.pins.Source())
	for _, m := range marks {
		if err == nil {
			err = emit(types.Int(int64(m.Sequence)), types.Int(m.Value), types.Bool(m.Called))
		}
	}
	return err
}

// withoutPasswords returns the value of a catalog row for backups and other readers outside the cluster.
func withoutPasswords(r catalog.Change) []byte {
	return catalog.Redacted(r.Key, r.Value, conninfo.WithoutPassword)
}

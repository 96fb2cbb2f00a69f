package walsender

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// slotFunctions need the REPLICATION attribute.
var slotFunctions = map[string]func(s *Server, ctx context.Context, c session.Caller, name string, args []types.Value) ([]types.Row, error){
	"pg_create_logical_replication_slot":  (*Server).callCreate,
	"pg_drop_replication_slot":            (*Server).callDrop,
	"pg_replication_slot_advance":         (*Server).callAdvance,
	"pg_logical_slot_get_changes":         (*Server).callChanges,
	"pg_logical_slot_peek_changes":        (*Server).callChanges,
	"pg_logical_slot_get_binary_changes":  (*Server).callChanges,
	"pg_logical_slot_peek_binary_changes": (*Server).callChanges,
}

// Call implements session.Slots.
func (s *Server) Call(ctx context.Context, c session.Caller, function string, args []types.Value) ([]types.Row, bool, error) {
	switch function {
	case "pg_current_wal_lsn", "pg_current_wal_flush_lsn", "pg_current_wal_insert_lsn":
		now, err := s.pins.Source().Now(ctx)
		return []types.Row{{lsnValue(now)}}, true, err
	}
	call := slotFunctions[function]
	if call == nil {
		return nil, false, nil
	}
	if err := s.mayReplicate(c.Info.User(), "use replication slots"); err != nil {
		return nil, true, err
	}
	rows, err := call(s, ctx, c, function, args)
	return rows, true, err
}

func lsnValue(at hlc.Timestamp) types.Value { return types.Int(int64(feed.EndLSN(at))) }

// slotRecord is the result (slot_name, lsn).
func slotRecord(name types.Value, at hlc.Timestamp) []types.Row {
	return []types.Row{{types.RecordOf([]types.Value{name, lsnValue(at)}, []types.Type{types.T(types.NameOID), types.T(types.PGLSNOID)})}}
}

func (s *Server) callCreate(ctx context.Context, c session.Caller, _ string, a []types.Value) ([]types.Row, error) {
	slot, err := s.createSlot(ctx, c, a[0].AsText(), a[1].AsText(), a[2].AsBool(), a[3].AsBool())
	return slotRecord(a[0], slot.At), err
}

func (s *Server) callDrop(ctx context.Context, c session.Caller, _ string, a []types.Value) ([]types.Row, error) {
	return []types.Row{{types.Text("")}}, s.dropSlot(ctx, c, a[0].AsText())
}

func (s *Server) callAdvance(ctx context.Context, c session.Caller, _ string, a []types.Value) ([]types.Row, error) {
	slot, release, err := s.acquire(ctx, c.Info, a[0].AsText())
	if err != nil {
		return nil, err
	}
	defer release()
	to := feed.Before(uint64(a[1].AsInt()))
	if to < slot.At {
		return nil, types.Errorf("55000", "cannot advance replication slot to %s, minimum is %s", formatLSN(uint64(a[1].AsInt())), formatLSN(feed.EndLSN(slot.At)))
	}
	at, err := s.pins.Advance(ctx, c.Info, slot.Name, to)
	return slotRecord(a[0], at), err
}

var errEnough = errors.New("upto_nchanges is reached")

// callChanges is pg_logical_slot_get_changes(slot, upto_lsn, upto_nchanges, options) and its variants.
func (s *Server) callChanges(ctx context.Context, c session.Caller, function string, a []types.Value) ([]types.Row, error) {
	options, err := optionPairs(a[0], a[3])
	if err != nil {
		return nil, err
	}
	slot, release, err := s.acquire(ctx, c.Info, a[0].AsText())
	if err != nil {
		return nil, err
	}
	defer release()
	result := changeRows{binary: strings.Contains(function, "binary"), room: c.Memory.Limit, memory: c.Memory}
	defer result.release()
	if !result.binary && slot.Plugin == "pgoutput" {
		return nil, types.Errorf("0A000", "logical decoding output plugin %q produces binary output, but function %q expects textual data", slot.Plugin, function)
	}
	until, err := s.pins.Source().Now(ctx)
	if err != nil {
		return nil, err
	}
	if !a[1].IsNull() {
		until = min(until, feed.Before(uint64(a[1].AsInt())))
	}
	d, err := s.newDecoder(c, slot, slot.At, options, result.add)
	if err != nil {
		return nil, err
	}
	err = d.read(ctx, until, func(commit *feed.Commit) (err error) {
		if !a[2].IsNull() && a[2].AsInt() > 0 && int64(len(result.rows)) >= a[2].AsInt() {
			until, err = commit.Time, errEnough
		}
		return err
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, err
	}
	if strings.Contains(function, "_peek_") {
		return result.rows, nil
	}
	_, err = s.advance(ctx, c.Info, slot.Name, d, until)
	return result.rows, err
}

// optionPairs checks the slot's name, and reads the array of option names and values.
func optionPairs(slot, array types.Value) (options []option, err error) {
	if slot.IsNull() || array.IsNull() {
		return nil, types.Errorf("22004", "the slot name and the options must not be null")
	}
	list := array.AsArray().Elems
	if len(list)%2 != 0 {
		return nil, types.Errorf("22023", "array must have even number of elements")
	}
	for ; len(list) > 0; list = list[2:] {
		if list[0].IsNull() || list[1].IsNull() {
			return nil, types.Errorf("22004", "array must not contain nulls")
		}
		options = append(options, option{list[0].AsText(), list[1].AsText()})
	}
	return options, nil
}

// changeRows collects a plugin's messages as the rows (lsn, xid, data).
type changeRows struct {
	rows   []types.Row
	binary bool
	room   int64 // bytes that may still be added

	memory  exec.Memory // of running statements, to which the rows are charged while they are collected
	charged int64
}

func (r *changeRows) release() { _ = r.memory.Reserve(-r.charged) } // returning memory cannot fail

func (r *changeRows) add(lsn uint64, commit hlc.Timestamp, message []byte) error {
	const rowBytes = 96
	if r.room -= int64(len(message) + rowBytes); r.room < 0 {
		return types.Errorf("53200", "the changes do not fit into the statement's memory").
			WithHint("Pass upto_nchanges, raise work_mem, or use the replication protocol.")
	}
	if err := r.memory.Reserve(int64(len(message) + rowBytes)); err != nil {
		return err
	}
	r.charged += int64(len(message) + rowBytes)
	data := types.Text(string(message))
	if r.binary {
		data = types.Bytes(bytes.Clone(message))
	}
	r.rows = append(r.rows, types.Row{types.Int(int64(lsn)), types.Int(int64(xidOf(commit))), data})
	return nil
}

package regionsync

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/types"
)

// state is the row of helios.region_state. docs/format/regions.md specifies it and the queues.
type state struct {
	Version uint64 `json:"version"` // random; differs after each change
	ID      string `json:"id"`
	Name    string `json:"name"`
	Group   group  `json:"group"`

	Captured hlc.Timestamp `json:"captured"`         // the outbox has all local commits up to it
	Wrote    marker        `json:"-"`                // by the transaction that stored this state; it has its own column, being large
	Sent     uint64        `json:"sent"`             // the outbox's last batch
	Settled  uint64        `json:"settled"`          // the region is eligible once this batch is merged
	Seen     uint64        `json:"seen"`             // commits after Captured saw the log at least up to this index
	Floor    uint64        `json:"floor"`            // the same for all batches in the outbox
	Pruned   uint64        `json:"pruned"`           // the log begins after this index
	Stale    bool          `json:"stale,omitempty"`  // the database must be copied anew
	Unsent   bool          `json:"unsent,omitempty"` // and it may have commits that were never captured
}

// marker names the rows that the applier has written, so that capture does not take them for local
// changes. A timestamp is not enough: concurrent transactions can share one.
type marker struct {
	All    bool     `json:"all,omitempty"`
	Tables []uint64 `json:"tables,omitempty"`
	Keys   []uint64 `json:"keys,omitempty"` // sorted
}

// batch is an item of the outbox: local changes in commit order.
type batch struct {
	Number  uint64           `json:"number"` // about the timestamp of the first
	Seen    uint64           `json:"seen"`
	Schema  position         `json:"schema"` // the definitions in force come from the log up to here
	Tables  map[uint64]shape `json:"tables"`
	Changes []change         `json:"changes"`
}

// shape is a table as a batch's rows have it.
type shape struct {
	Name       string   `json:"name"`
	Generation int      `json:"generation,omitempty"`
	Columns    []string `json:"columns"`
}

type change struct {
	Table  uint64        `json:"table"`
	Key    uint64        `json:"key"` // see keyHash
	Time   hlc.Timestamp `json:"time,omitempty"`
	Old    conflict.Row  `json:"old,omitempty"`
	New    conflict.Row  `json:"new,omitempty"`
	Ask    bool          `json:"ask,omitempty"`    // nothing changed: the region wants the trunk's row for the key of Old
	Absent bool          `json:"absent,omitempty"` // with Ask: Old is only a key
}

// entry is an item of the trunk's log. A region applies its definitions, truncations and rows in that order.
type entry struct {
	progress
	Definitions []history.Definition `json:"definitions,omitempty"`
	Truncated   []uint64             `json:"truncated,omitempty"`
	Rows        []answer             `json:"rows,omitempty"`
}

func (e *entry) defines() bool { return len(e.Definitions)+len(e.Truncated) > 0 }

// answer is the row that stands at the trunk.
type answer struct {
	Table   uint64         `json:"table"`
	Key     uint64         `json:"key"`
	Row     conflict.Row   `json:"row"` // only the key if Deleted
	Deleted bool           `json:"deleted,omitempty"`
	Stamp   conflict.Stamp `json:"stamp,omitzero"`
	Since   uint64         `json:"since,omitempty"` // the entry that had the write, if this one only converts it
}

func newAnswer(t *rowsync.Table, key, row conflict.Row, stamp conflict.Stamp) answer {
	a := answer{Table: t.Rel.Region.ID, Key: keyHash(t, key), Row: row, Stamp: stamp}
	if row == nil {
		a.Row, a.Deleted = t.KeyOnly(key), true
	}
	return a
}

func (a answer) value() conflict.Row {
	if a.Deleted {
		return nil
	}
	return a.Row
}

// keyHash identifies a row in all regions.
func keyHash(t *rowsync.Table, row conflict.Row) uint64 {
	return keyHashIn(t.Rel.Region.Generation, t, row)
}

// keyHashIn is keyHash in a generation of the table.
func keyHashIn(generation int, t *rowsync.Table, row conflict.Row) uint64 {
	h := xxhash.NewWithSeed(t.Rel.Region.ID + uint64(generation))
	_, _ = h.WriteString(t.Key(row)) // it never fails
	return h.Sum64()
}

func shapeOf(t *rowsync.Table) shape {
	s := shape{Name: shownName(t), Generation: t.Rel.Region.Generation}
	for _, c := range t.Rel.Columns {
		s.Columns = append(s.Columns, c.Name)
	}
	return s
}

func shownName(t *rowsync.Table) string { return strings.TrimPrefix(t.Name, "public.") }

// decode refuses fields that this version does not know.
func decode[T state | marker | batch | entry](text []byte) (v T, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&v); err != nil {
		return v, types.Errorf("XX001", "cannot read a region's %T, which a newer version may have written: %w", v, err)
	}
	return v, nil
}

func encode[T state | marker | batch | entry](v T) string {
	text, _ := json.Marshal(v) // the types have nothing that could fail
	return string(text)
}

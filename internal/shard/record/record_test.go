package record

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/wal"
)

// FuzzRecords checks that no payload makes a decoder panic, and that whatever decodes is encoded
// to the same bytes again.
func FuzzRecords(f *testing.F) {
	for kind, payload := range [][]byte{
		Decision{GID: "hx:1:2:3", State: twophase.Committed, Participants: []uint16{1, 2}, Batch: []byte("batch")}.Encode(),
		Prepared{GID: "gid", TxID: 7, Batch: []byte("batch")}.Encode(),
		Resolution{GID: "gid"}.Encode(),
		Heartbeat{Ceiling: 3, Closed: 2, Horizon: 1}.Encode(),
		Ownership{Version: 1, Floor: 2, Units: []OwnedUnit{{Unit: placement.Unit{Space: 1, N: 2}, Epoch: 3, State: UnitOwned}}}.Encode(),
	} {
		f.Add(uint8(kind), payload)
		f.Add(uint8(kind), payload[:len(payload)-1])
		f.Add(uint8(kind), []byte{0xff, 0xff, 0xff})
	}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		var again []byte
		var err error
		switch kind % 5 {
		case 0:
			var d Decision
			d, err = DecodeDecision(b)
			again = d.Encode()
		case 1:
			var p Prepared
			p, err = DecodePrepared(b)
			again = p.Encode()
		case 2:
			var v Resolution
			v, err = DecodeResolution(b)
			again = v.Encode()
		case 3:
			var h Heartbeat
			h, err = DecodeHeartbeat(b)
			again = h.Encode()
		case 4:
			var o Ownership
			o, err = DecodeOwnership(b)
			again = o.Encode()
		}
		if err == nil && !bytes.Equal(again, b[:min(len(b), len(again))]) {
			t.Errorf("kind %d: %x reads as %x", kind%5, b, again)
		}
	})
}

func TestDecode(t *testing.T) {
	var b storage.Batch
	b.Put([]byte("key"), []byte("value"))
	batch := b.Encode()
	decision := Decision{GID: "d", State: twophase.Committed, Participants: []twophase.ShardID{2, 3}, Batch: batch}
	for _, c := range []struct {
		typ     wal.Type
		payload []byte
		want    Txn
		writes  bool
	}{
		{wal.TypeTxn, batch, Txn{}, true},
		{wal.TypeIngest, batch, Txn{}, true},
		{wal.TypeDrop, batch, Txn{}, true},
		{wal.TypePrepare, Prepared{GID: "p", TxID: 7, Batch: batch}.Encode(), Txn{GID: "p"}, true},
		{wal.TypeDecision, decision.Encode(), Txn{GID: "d", State: decision.State, Participants: decision.Participants}, true},
		{wal.TypeResolve, Resolution{GID: "r"}.Encode(), Txn{GID: "r"}, false},
		{wal.TypeHeartbeat, Heartbeat{}.Encode(), Txn{}, false},
	} {
		got, err := Decode(wal.Record{Type: c.typ, Payload: c.payload})
		if err != nil || (got.Batch != nil) != c.writes || c.writes && !bytes.Equal(got.Batch.Encode(), batch) {
			t.Errorf("%v: got batch %v, error %v", c.typ, got.Batch, err)
		}
		if got.Batch = nil; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%v: got %+v, want %+v", c.typ, got, c.want)
		}
		if c.typ == wal.TypeHeartbeat {
			continue
		}
		if _, err := Decode(wal.Record{Type: c.typ, Payload: c.payload[:len(c.payload)-1]}); err == nil {
			t.Errorf("%v: a truncated payload decodes", c.typ)
		}
	}
}

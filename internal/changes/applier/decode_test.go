package applier

import (
	"errors"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/types"
)

// FuzzPgoutput decodes arbitrary messages as a receiver does.
func FuzzPgoutput(f *testing.F) {
	const lsn, relation, tuple = "\x00\x00\x00\x00\x00\x00\x00\x08", "\x00\x00\x40\x00", "\x00\x03t\x00\x00\x00\x01xnu"
	for _, message := range []string{
		"B" + lsn + lsn + relation, "C\x00" + lsn + lsn + lsn, "I" + relation + "N" + tuple, "U" + relation + "K" + tuple + "N" + tuple, "D" + relation + "O" + tuple,
		"R" + relation + "public\x00t\x00d\x00\x01\x01id\x00\x00\x00\x00\x17\xff\xff\xff\xff", "Y" + relation + "public\x00mood\x00", "T\x00\x00\x00\x01\x00" + relation,
		"M\x01" + lsn + "helios.ddl\x00\x00\x00\x00\x02{}", "S" + relation + "\x01", "A" + relation + relation, "c" + relation + "\x00" + lsn + lsn + lsn,
		"T\xff\xff\xff\xff\x00" + relation, "M\x01" + lsn + "p\x00\xff\xff\xff\xff",
	} {
		f.Add([]byte(message))
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		r := &receiver{whole: reassembler{open: map[uint32]*streamed{}}}
		decoded, err := r.unwrap(slices.Concat([]byte("w"+lsn+lsn+lsn), message))
		if _, internal := errors.AsType[*types.Error](err); internal {
			t.Fatal(err)
		}
		if m, ok := decoded.(*rowMessage); ok && err == nil && max(len(m.before), len(m.after)) > len(message) {
			t.Errorf("%d bytes gave more values than that", len(message))
		}
	})
}

func TestGeneratedColumnsAreCopiedIfTheyAreSent(t *testing.T) {
	table := &pgclient.Table{Columns: []pgclient.Column{{Name: "id"}, {Name: "twice", Generated: true}, {Name: "unlisted"}}}
	for major, want := range map[int][]string{15: {"id"}, 18: {"id", "twice"}} {
		if got := copiedColumns(table, []string{"id", "twice"}, major); !slices.Equal(got, want) {
			t.Errorf("version %d: got %v, want %v", major, got, want)
		}
	}
}

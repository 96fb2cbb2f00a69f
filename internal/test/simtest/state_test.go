package simtest

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/wal"
)

// state is all that a node holds, as of an LSN.
type state struct {
	at    wal.LSN
	pairs map[string]string
	lists map[string]uint64 // the live rows of each stored vector list
}

// horizonKey is where a store notes up to where it has removed old versions, which each
// node does by itself.
var horizonKey = []byte("\x01horizon")

// derivedSpace begins the keys of stored vector lists. Each node stores and packs those in its own time, and their
// statistics depend on its restarts, so only the rows of a list that both have must agree.
const derivedSpace = 6

// derivedKey is written by a store once it has any such list.
var derivedKey = []byte("\x01derived")

// isListRecord reports whether a derived key is that of a list's directory record (docs/format/vectors.md).
func isListRecord(key []byte) bool { return len(key) == 12 && key[1] == 'i' && key[6] == 'd' }

// exportState takes a node's state; of each key only the newest version, and no deletion, if others may
// have been removed as garbage, which each node does in its own time.
func exportState(ctx context.Context, s *shard.Shard, newest bool) (*state, error) {
	st := &state{pairs: map[string]string{}, lists: map[string]uint64{}}
	var last []byte
	stored := storedRows{}
	err := s.Export(ctx, func(at wal.LSN) error {
		st.at = at
		return nil
	}, nil, taker(func(key, value []byte) error {
		if key[0] == derivedSpace {
			if isListRecord(key) {
				st.lists[string(key)] = binary.LittleEndian.Uint64(value)
			}
			return nil
		}
		if key[0] == versionSpace || key[0] == outOfLineSpace {
			stored[string(key)] = string(value)
		}
		if key[0] == outOfLineSpace {
			return nil
		}
		prefix := key[:max(0, len(key)-int(key[len(key)-1]))] // the rest is the version
		again := newest && len(prefix) < len(key) && bytes.Equal(prefix, last)
		last = append(last[:0], prefix...)
		garbage := again || newest && isDeletion(key, value)
		if !garbage && !bytes.HasPrefix(key, horizonKey) && !bytes.HasPrefix(key, derivedKey) {
			st.pairs[string(key)] = string(value)
		}
		return nil
	}))
	for key := range st.pairs {
		if key[0] == versionSpace {
			st.pairs[key] = stored.content(key)
		}
	}
	return st, err
}

// taker takes a whole state.
type taker func(key, value []byte) error

func (f taker) Part([]byte, bool) error     { return nil }
func (f taker) Put(key, value []byte) error { return f(key, value) }

// diff tells how two states differ, "" if they do not.
func (s *state) diff(o *state) string {
	for k, rows := range s.lists {
		if others, ok := o.lists[k]; ok && others != rows {
			return fmt.Sprintf("the list %x has %d and %d rows", k, rows, others)
		}
	}
	missing, other := 0, 0
	example := ""
	for k, v := range s.pairs {
		switch w, ok := o.pairs[k]; {
		case !ok:
			missing++
			example = k
		case v != w:
			other++
			example = k
		}
	}
	more := len(o.pairs) - (len(s.pairs) - missing)
	if missing+other+more == 0 {
		return ""
	}
	return fmt.Sprintf("%d keys are missing, %d more are there, %d have another value, as %x: %.64x and %.64x",
		missing, more, other, example, s.pairs[example], o.pairs[example])
}

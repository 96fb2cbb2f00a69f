package shard

import (
	"encoding/binary"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/types"
)

// lostMeta is where each lossy TERM_START is kept whose term this shard has seen begin: under
// its time, the greatest timestamp that the log had before it. Commits between the two are
// gone (I14).
const lostMeta = "lost/"

func putLost(b *storage.Batch, s session.LostSpan) {
	b.PutMeta(binary.BigEndian.AppendUint64([]byte(lostMeta), s.Floor), binary.LittleEndian.AppendUint64(nil, s.After))
}

func parseLost(key, value []byte) (s session.LostSpan, err error) {
	if len(key) != len(lostMeta)+8 || len(value) != 8 {
		return s, record.ErrDamaged
	}
	return session.LostSpan{After: binary.LittleEndian.Uint64(value), Floor: binary.BigEndian.Uint64(key[len(lostMeta):])}, nil
}

// lostSpans is what lossy promotions have taken from the history. Not to be changed.
func (s *Shard) lostSpans() session.Lost {
	if l := s.losses.Load(); l != nil {
		return *l
	}
	return nil
}

// checkNotLost refuses a read that might pass over a commit which its session knows of and which a
// failover has taken back. A router checks that itself, by what it was told when it connected:
// a connection from before the failover ends.
func (e *Engine) checkNotLost(c *conn) error {
	lost := e.lostSpans()
	switch {
	case len(lost) == 0:
		return nil
	case c.info.Login != RouterRole:
		return c.info.Survived(lost)
	case len(c.lost) == 0 || c.lost[len(c.lost)-1] != lost[len(lost)-1]:
		return types.Errorf("57P01", "the connection is from before a failover that lost writes").WithHint("Connect again.")
	}
	return nil
}

// token is the timestamp up to which a client of this node must see what is committed.
func (c *conn) token() hlc.Timestamp {
	if c.info.Login == RouterRole {
		return 0 // it says so with each statement
	}
	return hlc.Timestamp(c.info.Token())
}

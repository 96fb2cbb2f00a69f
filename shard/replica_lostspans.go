package shard

import (
	"encoding/binary"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// lostMeta is the prefix of the meta keys that record lossy promotions. The key ends in the timestamp of the
// TERM_START record, and the value is the greatest timestamp in the log before it. Commits between the two
// were lost (I14).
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

// lostSpans returns the timestamp ranges whose commits lossy promotions have lost. The caller must not modify
// the result.
func (s *Shard) lostSpans() session.Lost {
	if l := s.losses.Load(); l != nil {
		return *l
	}
	return nil
}

// checkNotLost refuses a read if its session may know of a commit that a failover has since lost. A router checks
// that itself, using the lost spans that it received on connecting. A router's connection that predates the last
// such failover lacks a span, and so gets 57P01, which makes the router connect again.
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

// token returns the timestamp up to which a direct client must see all commits, or 0 for a router.
func (c *conn) token() hlc.Timestamp {
	if c.info.Login == RouterRole {
		return 0 // a router sends its lower bound with each statement
	}
	return hlc.Timestamp(c.info.Token())
}

package tablecodec

import (
	"encoding/binary"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// EventPrefix begins the key of an event of the change stream, which a shard's store removes at the garbage horizon:
//
//	"ev" space u32, unit u32, storage id u32, primary key, order
//
// An event lies in the unit of its row, and moves with it. The storage id of a message is 0.
const EventPrefix = "ev"

// EventHeadBytes is the length of an event's key up to the primary key.
const EventHeadBytes = len(EventPrefix) + 12

// EventsOf returns the prefix of the keys of a unit's events.
func EventsOf(u placement.Unit) []byte {
	const usualBytes = 64
	key := append(make([]byte, 0, usualBytes), EventPrefix...)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(key, u.Space), u.N)
}

// EventHead returns an event's key up to the primary key.
func EventHead(u placement.Unit, table catalog.StorageID) []byte {
	return binary.BigEndian.AppendUint32(EventsOf(u), uint32(table))
}

// IsEvent reports whether a key of a shard's store is an event's.
func IsEvent(key []byte) bool {
	_, _, ok := ParseEventHead(key)
	return ok
}

// ParseEventHead is the inverse of EventHead. ok is false if key is not an event's.
func ParseEventHead(key []byte) (u placement.Unit, table catalog.StorageID, ok bool) {
	if len(key) < EventHeadBytes || string(key[:len(EventPrefix)]) != EventPrefix {
		return u, 0, false
	}
	number := func(i int) uint32 { return binary.BigEndian.Uint32(key[len(EventPrefix)+4*i:]) }
	return placement.Unit{Space: number(0), N: number(1)}, catalog.StorageID(number(2)), true
}

package builtin

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"sync/atomic"

	"github.com/heliosdb/helios/types"
)

// uuidFuncs are gen_random_uuid, uuidv4, uuidv7 and the functions of uuid-ossp.
func uuidFuncs() map[string]evalFunc {
	space := func(digits string) evalFunc {
		b, err := hex.DecodeString(digits)
		if err != nil {
			panic("builtin: " + err.Error())
		}
		return constant(types.Bytes(b))
	}
	return map[string]evalFunc{
		"gen_random_uuid": randomUUID, "uuid_generate_v4": randomUUID, "uuidv4": randomUUID, "uuidv7": orderedUUID,
		"uuid_generate_v1": timeUUID, "uuid_generate_v1mc": timeUUID,
		"uuid_generate_v3": namedUUID(md5.New, 3), "uuid_generate_v5": namedUUID(sha1.New, 5),
		"uuid_nil":     space("00000000000000000000000000000000"),
		"uuid_ns_dns":  space("6ba7b8109dad11d180b400c04fd430c8"),
		"uuid_ns_url":  space("6ba7b8119dad11d180b400c04fd430c8"),
		"uuid_ns_oid":  space("6ba7b8129dad11d180b400c04fd430c8"),
		"uuid_ns_x500": space("6ba7b8149dad11d180b400c04fd430c8"),
	}
}

// marked gives 16 bytes the marks of a version of UUID.
func marked(b []byte, version byte) types.Value {
	b[6], b[8] = b[6]&0x0f|version<<4, b[8]&0x3f|0x80
	return types.Bytes(b)
}

func randomUUID(*Context, []types.Value) (types.Value, error) {
	b := make([]byte, 16)
	if _, err := rand.Read(b); err != nil {
		return types.Null, err
	}
	return marked(b, 4), nil
}

// uuidEpoch is 1970 in units of 100 ns since 15 October 1582.
const uuidEpoch = 0x01b21dd213814000

// timeUUID has the time, and random bits for the node and its clock: a node does not tell the
// address of its network card, and two calls in one moment do not give the same.
func timeUUID(ctx *Context, _ []types.Value) (types.Value, error) {
	b := make([]byte, 16)
	if _, err := rand.Read(b[8:]); err != nil {
		return types.Null, err
	}
	t := uint64(ctx.clock().UnixNano()/100) + uuidEpoch
	binary.BigEndian.PutUint32(b, uint32(t))
	binary.BigEndian.PutUint16(b[4:], uint16(t>>32))
	binary.BigEndian.PutUint16(b[6:], uint16(t>>48))
	b[10] |= 1 // no card has such an address
	return marked(b, 1), nil
}

// uuidTicks is the number of steps into which a UUID of version 7 divides a millisecond.
const uuidTicks = 1 << 12

// lastUUIDTick is the time of the process's latest UUID of version 7, in those steps since 1970.
var lastUUIDTick atomic.Int64

// orderedUUID is uuidv7 of PostgreSQL 18: the time, perhaps shifted by an interval, and random bits. Those of one process ascend.
func orderedUUID(ctx *Context, a []types.Value) (types.Value, error) {
	now := ctx.clock()
	tick := now.UnixMilli()*uuidTicks + int64(now.Nanosecond()%1e6)*uuidTicks/1e6
	for {
		last := lastUUIDTick.Load()
		if tick = max(tick, last+1); lastUUIDTick.CompareAndSwap(last, tick) {
			break
		}
	}
	millis := tick / uuidTicks
	if len(a) > 0 {
		const unixTo2000 = 946_684_800_000
		shifted, err := FuncsByName("timestamptz_pl_interval")[0].Eval(ctx, []types.Value{types.Int((millis - unixTo2000) * 1000), a[0]})
		if err != nil {
			return types.Null, err
		}
		if millis = shifted.AsInt()/1000 + unixTo2000; millis < 0 || millis >= 1<<48 {
			return types.Null, types.Errorf("22008", "timestamp out of range for UUID version 7")
		}
	}
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 16), uint64(millis)<<16|uint64(tick%uuidTicks))[:16]
	if _, err := rand.Read(b[8:]); err != nil {
		return types.Null, err
	}
	return marked(b, 7), nil
}

// IsLater reports whether PostgreSQL 15 lacks a function of this name, so that users may have written their own.
func IsLater(name string) bool { return name == "uuidv4" || name == "uuidv7" }

// namedUUID hashes a name in a name space.
func namedUUID(algorithm func() hash.Hash, version byte) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		h := algorithm()
		h.Write(a[0].AsBytes())
		h.Write([]byte(a[1].AsText()))
		return marked(h.Sum(nil)[:16], version), nil
	}
}

package builtin

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"hash"

	"github.com/heliosdb/helios/types"
)

// uuidFuncs are gen_random_uuid and the functions of uuid-ossp.
func uuidFuncs() map[string]evalFunc {
	space := func(digits string) evalFunc {
		b, err := hex.DecodeString(digits)
		if err != nil {
			panic("builtin: " + err.Error())
		}
		return constant(types.Bytes(b))
	}
	return map[string]evalFunc{
		"gen_random_uuid": randomUUID, "uuid_generate_v4": randomUUID,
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

// namedUUID hashes a name in a name space.
func namedUUID(algorithm func() hash.Hash, version byte) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		h := algorithm()
		h.Write(a[0].AsBytes())
		h.Write([]byte(a[1].AsText()))
		return marked(h.Sum(nil)[:16], version), nil
	}
}

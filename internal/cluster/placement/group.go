package placement

import (
	"encoding/binary"

	"github.com/heliosdb/helios/hashring"
	"github.com/heliosdb/helios/types"
)

// The settings that place a table which is created without placement options.
const (
	DefaultStrategySetting = "helios.default_strategy"
	GroupBySetting         = "helios.group_by"
)

// GroupNumber returns a catalog.Placement.SlotOf for the group of a database, or of one of its schemas.
// The number lies above all storage ids, and so do the next 2^29, among which a router may choose.
func GroupNumber(database types.OID, schema string) types.OID {
	name := append(binary.BigEndian.AppendUint32(nil, uint32(database)), schema...)
	return types.OID(1<<31 | hashring.Hash(name)%(1<<30))
}

// SingleUnit returns the slot of the single tables that a number places: their Placement.SlotOf or,
// without one, their storage id.
func SingleUnit(number types.OID, slots int) Unit {
	return UnitOfKey(types.Int(int64(number)), types.T(types.OIDOID), slots)
}

// UnitOfKey returns the slot of the rows that are hashed by one column, and have this value there.
func UnitOfKey(v types.Value, t types.Type, slots int) Unit {
	var room [16]byte
	key := types.AppendCanonical(room[:0], v, t)
	return Unit{N: uint32(hashring.Slot(hashring.Hash(key), slots))}
}

package session

import "github.com/heliosdb/helios/types"

// valueBytesMax is the documented limit of one value.
const valueBytesMax = 64 << 20

// checkValueSize refuses a parameter above the limit. sent is its length in the message. An array may be longer,
// since it can carry the values of many rows.
func checkValueSize(t types.OID, v types.Value, sent int) error {
	size := sent
	if t == types.ByteaOID {
		size = len(v.AsBytes())
	}
	if size <= valueBytesMax || types.IsArray(t) {
		return nil
	}
	return types.Errorf("54000", "a value of %d bytes exceeds the limit of %d MiB", size, valueBytesMax>>20)
}

package applier

import (
	"fmt"

	"github.com/jackc/pglogrepl"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/types"
)

// firstLocalOID is the least OID whose meaning may differ between two servers.
const firstLocalOID = 10_000

// binaryType returns the type in whose binary format a column's values arrive: the source's if it
// is built in, and otherwise that of the destination's column.
func (a *Applier) binaryType(table pgclient.Name, column string, sent types.OID) types.Type {
	if sent < firstLocalOID {
		return types.T(sent)
	}
	return types.T(a.Binary(table, column))
}

// toText replaces the binary values of a row with their text.
func (t *target) toText(r row) error {
	for i, value := range r {
		if value.DataType != pglogrepl.TupleDataTypeBinary {
			continue
		}
		if t.binary == nil {
			return fmt.Errorf("the source sent binary values of %s, which were not requested", t.table)
		}
		v, err := types.ParseBinary(t.binary[i], value.Data)
		if err != nil {
			return fmt.Errorf("table %s, column %s: %w; set binary = false", t.table, t.columns[i].Name, err)
		}
		r[i].DataType, r[i].Data = pglogrepl.TupleDataTypeText, types.AppendText([]byte{}, t.binary[i], v, nil)
	}
	return nil
}

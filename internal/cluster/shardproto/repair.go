package shardproto

import (
	"encoding/binary"
	"fmt"
	"iter"

	"github.com/heliosdb/helios/types"
)

// CatalogSummary is the answer to SummarizeCatalog.
type CatalogSummary struct {
	Version uint64
	Digest  uint64 // of all rows but the statistics
	LostAt  uint64 // the timestamp of the shard's last lossy promotion; 0 if it had none
	// LostAfter is the timestamp up to which that promotion has kept all commits.
	LostAfter uint64
}

func (s CatalogSummary) String() string {
	return fmt.Sprint(s.Version, s.Digest, s.LostAt, s.LostAfter)
}

// ParseCatalogSummary is the inverse of CatalogSummary.String.
func ParseCatalogSummary(text string) (s CatalogSummary, err error) {
	_, err = fmt.Sscan(text, &s.Version, &s.Digest, &s.LostAt, &s.LostAfter)
	return s, err
}

// Damage is what a shard could not reconstruct when it brought a table's rows to a definition that it
// had lost. AdoptCatalog and RestoreRows answer with a JSON list of them.
type Damage struct {
	Table  types.OID `json:"table"`
	Name   string    `json:"name,omitempty"` // of a column or index
	Rows   int64     `json:"rows,omitempty"`
	Detail string    `json:"detail"`
}

// RestoredTable is the first argument of RestoreRows, as JSON. It describes the second: rows of a table
// as a backup has them, or the position of a sequence.
type RestoredTable struct {
	Table     types.OID     `json:"table"`
	At        uint64        `json:"at"`                // the backup's timestamp
	Types     []types.Type  `json:"types,omitempty"`   // of all columns, the dropped ones too
	Missing   []byte        `json:"missing,omitempty"` // a stored row: the values of columns that a row is too old to have
	Mark      *Mark         `json:"mark,omitempty"`
	History   *TableHistory `json:"history,omitempty"`  // release 0.4.0 neither sends nor reads it
	UserTypes UserTypes     `json:"userTypes,omitzero"` // likewise up to release 0.5.0
}

// TableHistory is what the backup's catalog says of a table's past, for comparison with today's.
type TableHistory struct {
	Emptied   types.OID           `json:"emptied,omitempty"`   // catalog.Relation.LastEmptied
	Converted map[int16]types.OID `json:"converted,omitempty"` // catalog.Rewrites.Columns
	Heirs     []types.OID         `json:"heirs,omitempty"`     // the tables of branches that inherit from it
}

// AppendRestoredRow adds a stored row to the second argument of RestoreRows.
func AppendRestoredRow(list, row []byte) []byte {
	return append(binary.AppendUvarint(list, uint64(len(row))), row...)
}

// RestoredRows yields the rows of such a list, and 22023 if it is cut short.
func RestoredRows(list []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for len(list) > 0 {
			size, n := binary.Uvarint(list)
			if n <= 0 || size > uint64(len(list)-n) {
				yield(nil, types.Errorf("22023", "the list of restored rows is damaged"))
				return
			}
			if !yield(list[n:n+int(size)], nil) {
				return
			}
			list = list[n+int(size):]
		}
	}
}

// RebuiltBranch is the Damage.Name of a branch's table that has got rows of its own.
const RebuiltBranch = "(branch)"

// PartitionBound is the Damage.Name of rows that their partition does not admit.
const PartitionBound = "(partition bound)"

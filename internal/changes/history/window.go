package history

import (
	"context"
	"encoding/binary"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Source is the history of a whole database system: all shards of a cluster, or a standalone
// server. Its methods are safe for concurrent use.
type Source interface {
	// Now returns a timestamp at or above every acknowledged commit and below every later one.
	Now(ctx context.Context) (hlc.Timestamp, error)
	// CatalogAt returns the whole catalog at a timestamp that is not above a result of Now.
	CatalogAt(ctx context.Context, at hlc.Timestamp) (*catalog.Catalog, error)
	// Open returns one cursor for each shard. The caller closes them.
	Open(ctx context.Context, r Request) ([]Cursor, error)
	// Recover waits until a read that failed with err is worth repeating, or returns the error to report.
	Recover(ctx context.Context, err error) error

	// Pins returns all pins.
	Pins(ctx context.Context) (State, error)
	// UpdatePin replaces a pin on all shards with what edit returns. Nil stands for no pin. If
	// exclusive is set, no definition is in progress meanwhile and no shard joins.
	UpdatePin(ctx context.Context, name string, exclusive bool, edit Edit) error
}

// Edit computes a pin's next value; now is the cluster's time. It may be called more than once.
type Edit func(old *Pin, now hlc.Timestamp) (*Pin, error)

// Cursor returns one shard's items in key order.
type Cursor interface {
	// Next returns a chunk of items for ReadItem, which may be empty. The caller owns it.
	Next(ctx context.Context) (chunk []byte, more bool, err error)
	Close()
}

// Request asks a shard for the changes in (After, Until] or, if Table is set, for that table's
// rows at Until.
type Request struct {
	After     hlc.Timestamp `json:"after"`
	Until     hlc.Timestamp `json:"until"`
	Database  types.OID     `json:"database,omitempty"`  // only its rows and sequences; 0 for all
	Sequences bool          `json:"sequences,omitempty"` // begin with the marks of sequences

	Table    types.OID `json:"table,omitempty"`
	Start    []byte    `json:"start,omitempty"` // the unit, and optionally a primary key, to begin at
	LastUnit uint32    `json:"lastUnit,omitempty"`
	Diff     bool      `json:"diff,omitempty"` // only the rows written after After, which is a branch point

	// The Source sets these.
	Ownership uint64 `json:"ownership,omitempty"` // version of the cluster map; 0 for a sole shard
	Common    bool   `json:"common,omitempty"`    // also send what every shard has
	// RewriteEvents is ignored here. Without it, a shard of release 0.7.0 omits the events of tables that their commit has
	// rewritten, or given other storage.
	RewriteEvents bool `json:"rewriteEvents,omitempty"`
}

// Definition is one logged statement that changed the schema or emptied tables.
type Definition struct {
	Database   types.OID `json:"database"`
	Statement  string    `json:"statement,omitempty"` // empty if it is not to be replayed
	Role       string    `json:"role,omitempty"`
	SearchPath []string  `json:"searchPath,omitempty"`
	// Settings are those by which the statement's constants were read.
	Settings map[string]string `json:"settings,omitempty"`

	// Emptied are the tables that lost all their rows. Those that remain at the commit are new.
	Emptied []types.OID `json:"emptied,omitempty"`
	// Rewritten are those of Emptied that the statement filled again with their rows. A row item of
	// such a table has an empty Old if the transaction has also written or deleted the row.
	Rewritten []types.OID `json:"rewritten,omitempty"`
	// Backfilled are the tables without a primary key in whose every row the statement fills new columns.
	Backfilled []types.OID `json:"backfilled,omitempty"`
	// Defaults are the values that existing rows got for added columns, where replaying the
	// statement could compute others.
	Defaults []Default `json:"defaults,omitempty"`
	// Relocated is set if tables changed between slots, units of their own and reference placement.
	Relocated *Relocation `json:"relocated,omitempty"`
}

// Default is the value of an added column in existing rows.
type Default struct {
	Schema string `json:"schema"`
	Table  string `json:"table"`
	Column string `json:"column"`
	Value  string `json:"value"` // an SQL constant
}

// Unfilled is the Value of a column that the commit's updates fill, in a table without a primary key.
const Unfilled = "NULL"

// Relocation lets a shard detect that it may lack earlier versions of tables. Moves follow a table's
// newest placement, so they do not carry versions that were placed by another kind of unit.
type Relocation struct {
	Tables []types.OID `json:"tables"`
	Shard  uint16      `json:"shard"`
	Moves  uint64      `json:"moves"` // that the shard had seen of slots and of the tables' units
}

// Item is one element of a window. Its key is a timestamp, a kind and a body, so that byte order
// is the order of the stream. Nil values are absent.
type Item struct{ Key, Old, New []byte }

// Kinds of items, in their order within a timestamp.
const (
	KindDefinition = 'C' // New is a Definition
	KindCatalog    = 'c' // the body is a catalog key
	KindDropped    = 'd' // a row of a dropped range or of a new branch; the body is as for KindRow
	KindRow        = 'r' // the body is table, primary key and unit
	KindSequence   = 's' // at timestamp 0; the body is the OID, New the value and whether it was used
	KindStored     = 't' // at timestamp 0; the body is unit and primary key
)

const headBytes = 9

// AppendHead appends the beginning of an item's key.
func AppendHead(dst []byte, ts hlc.Timestamp, kind byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(ts)), kind)
}

// Time returns the commit timestamp.
func (it Item) Time() hlc.Timestamp { return hlc.Timestamp(binary.BigEndian.Uint64(it.Key)) }

// Kind returns one of the Kind constants.
func (it Item) Kind() byte { return it.Key[headBytes-1] }

// Body returns the key without timestamp and kind.
func (it Item) Body() []byte { return it.Key[headBytes:] }

// Row splits the body of a KindRow or KindDropped item.
func (it Item) Row() (table types.OID, primaryKey []byte, unit uint32) {
	b := it.Body()
	return types.OID(binary.BigEndian.Uint32(b)), b[4 : len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
}

// AppendItem appends an item to a chunk.
func AppendItem(chunk []byte, it Item) []byte {
	for _, field := range [...][]byte{it.Key, it.Old, it.New} {
		if field == nil {
			chunk = append(chunk, 0)
		} else {
			chunk = append(binary.AppendUvarint(chunk, uint64(len(field))+1), field...)
		}
	}
	return chunk
}

// ReadItem returns the first item of a chunk, which it points into, and the rest.
func ReadItem(chunk []byte) (it Item, rest []byte, err error) {
	for _, field := range [...]*[]byte{&it.Key, &it.Old, &it.New} {
		n, size := binary.Uvarint(chunk)
		if size <= 0 || n > uint64(len(chunk)-size)+1 {
			return it, nil, errDamaged()
		}
		if chunk = chunk[size:]; n > 0 {
			*field, chunk = chunk[:n-1:n-1], chunk[n-1:]
		}
	}
	if len(it.Key) < headBytes {
		return it, nil, errDamaged()
	}
	return it, chunk, nil
}

func errDamaged() error { return types.Errorf("XX001", "a shard sent a malformed window of changes") }

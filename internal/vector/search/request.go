package search

import (
	"context"
	"log/slog"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/types"
)

// Request is a scan whose plan names a search.
type Request struct {
	Scan    *ir.Scan
	Table   *tablecodec.Table
	Env     *exec.Env
	Filter  func(types.Row) (bool, error)
	Source  Source
	Session Session
	Router  *shardproto.Context // empty for a direct client
	Vectors *vecstore.Indexes
	Store   *storage.Store
	// RestartAt is a later snapshot at which the statement may run again, or 0.
	RestartAt hlc.Timestamp
	// Notes gets the lines for EXPLAIN ANALYZE, unless it is nil.
	Notes  *[]string
	Logger *slog.Logger
}

// Source is the shard, as one scan of a table sees it.
type Source interface {
	// View returns what the statement reads.
	View() txn.View
	// Owns reports whether the statement reads the rows of a unit.
	Owns(unit uint32) bool
	// Spans returns ranges of the store's keys that cover those units, and possibly others.
	Spans() []vecindex.KeyRange
	// Check returns an error if what was read so far is void, because the snapshot is too old or a unit has left.
	Check() error
	// RequireEntries returns an error unless an index has the entries of all rows that the statement reads.
	RequireEntries(*catalog.Index) error
	// Matches returns a cursor over the rows that some access paths find.
	Matches(env *exec.Env, paths []*ir.Access) Matches
	// Ranges returns the key ranges of an access path in a B-tree, or among the row keys if tree is nil, without their prefix.
	Ranges(ctx context.Context, env *exec.Env, path *ir.Access, tree *tablecodec.Index) ([]vecindex.KeyRange, error)
	// NewDecoder returns a decoder of at most some of the table's columns.
	NewDecoder(need []bool) Decoder
}

// Matches is a cursor over the rows that access paths find. It may yield a row twice.
type Matches interface {
	// Advance passes over up to limit rows, and returns their number. visit, unless nil, gets their keys without the
	// table's prefix. A path that cannot be used yields any number of rows, without keys.
	Advance(ctx context.Context, limit int, visit func(key []byte)) (int, error)
	Close() error
}

// Decoder turns stored rows into those of the scan.
type Decoder interface {
	// Decode makes a stored row the current one, and returns it with the needed columns of the table.
	Decode(stored txn.Row, need []bool) (types.Row, error)
	// DecodeKey is Decode for only the columns of the primary key.
	DecodeKey(key string, written hlc.Timestamp) (types.Row, error)
	// Project returns the scan's columns of the current row. The next call overwrites them, unless Keep comes first.
	Project(unit uint32) types.Row
	Keep()
}

// Session has a client's settings for searches.
type Session interface {
	Recall(*catalog.Index) float64
	SearchAim(*ir.Scan) float64
	SampleSearch(context.Context, *exec.Env, *ir.Scan)
	VectorOrders() bool
}

// Result is the outcome of Run. Without Rows the caller must scan the table.
type Result struct {
	Rows *Rows
	// Watch, unless nil, must replace the filter of that scan, and be told when the scan or the rows are closed.
	Watch *Watch
	// Index is the index, or else the table, that has found Count rows. Tree is a further B-tree whose order it has used, or 0.
	Index, Tree types.OID
	Count       int
	// Refused and Deferred are the reports that the router has asked for, or "".
	Refused  shardproto.Refused
	Deferred string
}

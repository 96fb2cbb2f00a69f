// Package shardproto defines the text that routers and shards exchange beside the client's SQL: the
// statement context, the requests of two-phase commit, the functions that routers call with their
// replies, and the errors that ask a router to retry.
//
// Processes of different releases talk to one another, so none of this text may change without a
// protocol version. docs/format/shardproto.md describes it.
package shardproto

import (
	"strconv"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/vector/deferral"
	"github.com/heliosdb/helios/types"
)

// ContextSetting is the setting that carries a Context. Routers set it with SetContext.
const ContextSetting = "helios.ctx"

// QueuedParameter is "on" if the connection's last statement for a client has waited for its tenant's turn.
const QueuedParameter = "helios.queued"

// Context is the statement context: what a router tells a shard before one statement.
type Context struct {
	Versions

	Snapshot hlc.Timestamp // 0 lets the shard choose
	Mode     SnapshotMode
	// Silent lists the shards that did not answer when the snapshot was gathered. The snapshot may
	// lack commits that they coordinated.
	Silent []twophase.ShardID
	// AnyNode lets a standby answer, with a snapshot at or above Floor.
	AnyNode bool
	Floor   hlc.Timestamp
	// Balanced makes a standby refuse unless it has applied the ownership version (T31).
	Balanced bool
	// Above is a timestamp that the shard's later commits must exceed (T1).
	Above hlc.Timestamp
	// GID names the distributed transaction, without its coordinator shard.
	GID   string
	Cells Cells

	// Replanned permits DDL after Schema, which is then concurrent with the statement (T22).
	Replanned bool
	// Uses lists the catalog.Dependencies of the client's statement. It permits DDL after Schema that does not
	// concern them (T22).
	Uses []types.OID
	// Continues marks a later part of a statement that may have written on this shard. The part
	// reads the rows as they were before the statement.
	Continues bool
	// Command is the number of the transaction's newest numbered statement, or 0. With AsOf, the request reads
	// without the transaction's writes since the statement of that number began.
	Command, AsOf uint32
	// RouterChecksKeys tells the shard to leave foreign keys to the router.
	RouterChecksKeys bool
	// ChecksDeferred marks the check of a deferrable unique key, which waits for rival writers.
	ChecksDeferred bool
	// ShortLockWait bounds lock waits, because the transaction may be prepared on other shards already.
	ShortLockWait bool
	// SkipLocked is a table whose rows the shard may leave out while other transactions hold them FOR
	// SHARE or more strongly, or 0.
	SkipLocked types.OID
	// Serializable makes the shard record the statement's reads, and validate them against
	// SerialSnapshot at the commit (T27).
	Serializable   bool
	SerialSnapshot hlc.Timestamp
	// ChecksKeys marks a statement of a serializable transaction whose reads count only if it fails.
	ChecksKeys bool
	// Base is the catalog version on which the transaction's own definitions build, and FirstOID the
	// first number that a definition draws (T22).
	Base     uint64
	FirstOID types.OID
	// Groups are the numbers that place the groups which a definition founds, in their order.
	Groups []uint32

	Explain string  // options of EXPLAIN ANALYZE; "" for a plain run
	Recall  float64 // target of vector index searches; 0 for helios.recall_target
	Bound   float64 // distance within which the router has enough rows; 0 for none
	// Refusals asks a filtered search to report so many of the nearest rows that it has rejected, in
	// RefusedParameter.
	Refusals int
	// Quota lets a search by an index return only so many of its nearest rows.
	Quota int
	// Rivals, unless nil, lets a search by an index defer the rows that they beat, and report those in
	// DeferredParameter.
	Rivals deferral.Rivals

	// Background marks a request that no client waits for, which the shard charges to its scheduler.
	Background bool
	// HoldsLocks says that the client holds locks over other connections, so the statement must not wait for a turn.
	HoldsLocks bool

	// Holds makes a statement that changes or locks rows go on after a changed row, and report it in recheck.Parameter.
	// With HeldSince it passes over one that has not arrived after that time. MovesRows says that the rows which the
	// statement deletes or inserts are those that an update moves.
	Holds     bool
	HeldSince hlc.Timestamp
	MovesRows bool
	// Whole says that the statement, which Holds, selects all its rows on this shard itself.
	Whole bool
	// OnlyNew restricts the rows that it passes over to those which did not exist at HeldSince.
	OnlyNew bool
	// KeepsLocks precedes a ROLLBACK TO after which a statement runs again.
	KeepsLocks bool

	// Order places the statement's changes of published tables in the change stream.
	Order Order

	// Relay is the request with which the statement runs as its client's, or "".
	// The shard's session takes it off with CutRelay, so Parse does not know it.
	Relay string
}

// Order is the place of a request among those of its transaction. The zero value gives its changes no events.
type Order struct {
	Tx   uint64 // random, below 2^63
	Step uint32
	// Joint says that the step is one batch of rows, which other requests may share.
	Joint bool
	// Rows are the positions in that batch of the rows that the request inserts, or nil.
	Rows []uint32
}

// Versions is the part of a Context that a connection remembers, so that it is sent only when it
// changes. The rest applies to one statement.
type Versions struct {
	Ownership uint64 // of the cluster map that routed the statement; 0 disables both checks
	Schema    uint64 // of the catalog that it was planned with; 0 for none
}

// SnapshotMode says what a shard does when it meets a row version above the snapshot.
type SnapshotMode uint8

const (
	// Fresh restarts the statement if the version was visible when the statement began.
	Fresh SnapshotMode = iota
	// Fixed skips the version, and fails a write to its row with 40001, as REPEATABLE READ requires.
	Fixed
	// Pinned skips the version, because the snapshot is complete, and restarts a write to its row.
	Pinned

	// replannedMode shares the key of the mode so that older shards accept it. They read it as Fresh,
	// and the real mode follows.
	replannedMode = 3
)

// Cells restricts reads of vector-placed tables to some of their cells, by table.
type Cells map[types.OID][]uint32

// Append appends the text of c for a connection that remembers known. It appends nothing if the
// shard needs no context.
func (c *Context) Append(b []byte, known Versions) []byte {
	w := fields{b, len(b)}
	if c.Ownership != known.Ownership {
		w.number('v', c.Ownership)
	}
	c.appendSnapshot(&w)
	c.appendTransaction(&w)
	c.appendSearch(&w)
	if c.Order.Tx != 0 {
		w.number('T', c.Order.Tx)
		w.number('S', uint64(c.Order.Step))
		if c.Order.Joint {
			w.text = appendList(w.key('J'), c.Order.Rows)
		}
	}
	if c.Schema != known.Schema {
		w.number('s', c.Schema)
	}
	if len(c.Cells) > 0 {
		w.text = c.Cells.append(w.key('c'))
	}
	if c.Relay != "" {
		w.text = append(append(w.text, '\n'), c.Relay...)
	}
	return w.text
}

// appendSnapshot appends the fields that choose the snapshot and the node.
func (c *Context) appendSnapshot(w *fields) {
	if c.Replanned {
		w.number('f', replannedMode)
	}
	if c.Snapshot != 0 {
		w.number('t', uint64(c.Snapshot))
		if c.Mode != Fresh {
			w.number('f', uint64(c.Mode))
		}
		if len(c.Silent) > 0 {
			w.text = appendList(w.key('o'), c.Silent)
		}
	}
	if c.Above != 0 {
		w.number('n', uint64(c.Above))
	}
	if c.AnyNode {
		w.number('a', uint64(c.Floor))
	}
	w.flag('p', c.Balanced)
}

// appendTransaction appends the fields that say how the statement writes, locks and defines.
func (c *Context) appendTransaction(w *fields) {
	if c.GID != "" {
		w.text = append(w.key('g'), c.GID...)
	}
	w.flag('b', c.Continues)
	if c.Command != 0 {
		w.number('C', uint64(c.Command))
	}
	if c.AsOf != 0 {
		w.number('A', uint64(c.AsOf))
	}
	w.flag('k', c.RouterChecksKeys)
	w.flag('w', c.ChecksDeferred)
	w.flag('h', c.ShortLockWait)
	w.flag('B', c.Background)
	w.flag('L', c.HoldsLocks)
	w.flag('M', c.MovesRows)
	w.flag('K', c.KeepsLocks)
	if c.Holds {
		w.number('H', uint64(c.HeldSince))
		w.flag('W', c.Whole)
		w.flag('N', c.OnlyNew)
	}
	if c.SkipLocked != 0 {
		w.number('l', uint64(c.SkipLocked))
	}
	if len(c.Uses) > 0 {
		w.text = appendList(w.key('m'), c.Uses)
	}
	if c.Base != 0 {
		w.number('x', c.Base)
	}
	if c.FirstOID != 0 {
		w.number('i', uint64(c.FirstOID))
	}
	if len(c.Groups) > 0 {
		w.text = appendList(w.key('j'), c.Groups)
	}
	if c.Serializable {
		w.number('z', uint64(c.SerialSnapshot))
		w.flag('y', c.ChecksKeys)
	}
}

// appendSearch appends the fields that limit a search, and ask for reports.
func (c *Context) appendSearch(w *fields) {
	if c.Explain != "" {
		w.text = append(w.key('e'), c.Explain...)
	}
	if c.Recall != 0 {
		w.text = strconv.AppendFloat(w.key('r'), c.Recall, 'g', 6, 64)
	}
	if c.Bound != 0 {
		w.text = strconv.AppendFloat(w.key('d'), c.Bound, 'g', -1, 64)
	}
	if c.Refusals != 0 {
		w.number('u', uint64(c.Refusals))
	}
	if c.Quota != 0 {
		w.number('q', uint64(c.Quota))
	}
	if c.Rivals != nil {
		w.text = c.Rivals.Append(w.key('R'))
	}
}

// CutRelay splits the text of a context into what Parse reads and Context.Relay.
func CutRelay(text string) (context, relay string) {
	context, relay, _ = strings.Cut(text, "\n")
	return context, relay
}

// fields appends key=value pairs, separated by spaces.
type fields struct {
	text  []byte
	start int
}

func (w *fields) key(key byte) []byte {
	if len(w.text) > w.start {
		return append(w.text, ' ', key, '=')
	}
	return append(w.text, key, '=')
}

func (w *fields) number(key byte, n uint64) { w.text = strconv.AppendUint(w.key(key), n, 10) }

func (w *fields) flag(key byte, set bool) {
	if set {
		w.number(key, 1)
	}
}

// Parse reads what Append wrote for a connection that remembers known. An unknown key is an error
// (22023), because ignoring it could weaken a guarantee.
func Parse(text string, known Versions) (Context, error) {
	c := Context{Versions: known}
	for field := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(field, "=")
		if err := c.set(key, value); err != nil {
			return Context{}, types.Errorf("22023", "helios.ctx: cannot read %q", field)
		}
	}
	return c, nil
}

func (c *Context) set(key, value string) (err error) {
	switch key {
	case "o":
		c.Silent, err = ParseShards(value)
	case "g":
		c.GID = value
	case "e":
		c.Explain = value
	case "r":
		c.Recall, err = strconv.ParseFloat(value, 64)
	case "d":
		c.Bound, err = strconv.ParseFloat(value, 64)
	case "R":
		c.Rivals, err = deferral.ParseRivals(value)
	case "j":
		c.Groups, err = parseNumbers[uint32](value)
	case "J":
		c.Order.Joint = true
		c.Order.Rows, err = parseNumbers[uint32](value)
	case "m":
		c.Uses, err = parseNumbers[types.OID](value)
	case "c":
		c.Cells, err = ParseCells(value)
	default:
		return c.setNumber(key, value)
	}
	return err
}

func (c *Context) setNumber(key, value string) error {
	n, err := strconv.ParseUint(value, 10, 63)
	switch key {
	case "v":
		c.Ownership = n
	case "s":
		c.Schema = n
	case "t":
		c.Snapshot = hlc.Timestamp(n)
	case "n":
		c.Above = max(c.Above, hlc.Timestamp(n))
	case "a":
		c.AnyNode, c.Floor = true, hlc.Timestamp(n)
	case "f":
		c.Mode, c.Replanned = Fresh, c.Replanned || n == replannedMode
		if n <= uint64(Pinned) {
			c.Mode = SnapshotMode(n)
		}
	case "b":
		c.Continues = n == 1
	case "C":
		c.Command = uint32(n)
	case "A":
		c.AsOf = uint32(n)
	case "k":
		c.RouterChecksKeys = n == 1
	case "w":
		c.ChecksDeferred = n == 1
	case "h":
		c.ShortLockWait = n == 1
	case "B":
		c.Background = n == 1
	case "L":
		c.HoldsLocks = n == 1
	case "z":
		c.Serializable, c.SerialSnapshot = true, hlc.Timestamp(n)
	case "x":
		c.Base = n
	case "i":
		c.FirstOID = types.OID(n)
	case "y":
		c.ChecksKeys = n == 1
	case "p":
		c.Balanced = n == 1
	case "q":
		c.Quota = int(n)
	case "u":
		c.Refusals = int(n)
	case "H":
		c.Holds, c.HeldSince = true, hlc.Timestamp(n)
	case "N":
		c.OnlyNew = n == 1
	case "W":
		c.Whole = n == 1
	case "K":
		c.KeepsLocks = n == 1
	case "M":
		c.MovesRows = n == 1
	case "T":
		c.Order.Tx = n
	case "S":
		c.Order.Step = uint32(n)
	case "l":
		c.SkipLocked = types.OID(n)
	default:
		return strconv.ErrSyntax
	}
	return err
}

func (c Cells) append(b []byte) []byte {
	start := len(b)
	for table, cells := range c {
		if len(b) > start {
			b = append(b, ';')
		}
		b = appendList(append(strconv.AppendUint(b, uint64(table), 10), ':'), cells)
	}
	return b
}

// ParseCells reads OID:cell,cell;OID:cell. A table without cells gets an empty list, not nil,
// because it is restricted to nothing.
func ParseCells(s string) (Cells, error) {
	out := Cells{}
	for table := range strings.SplitSeq(s, ";") {
		name, list, _ := strings.Cut(table, ":")
		oid, err := strconv.ParseUint(name, 10, 32)
		if err != nil {
			return nil, err
		}
		if out[types.OID(oid)], err = parseNumbers[uint32](list); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// parseNumbers reads a list, and returns an empty one rather than nil.
func parseNumbers[N ~uint32](list string) ([]N, error) {
	out := []N{}
	for one := range strings.SplitSeq(list, ",") {
		if one == "" {
			continue
		}
		n, err := strconv.ParseUint(one, 10, 32)
		if err != nil {
			return nil, err
		}
		out = append(out, N(n))
	}
	return out, nil
}

// FormatShards returns shard IDs separated by commas.
func FormatShards(ids []twophase.ShardID) string { return string(appendList(nil, ids)) }

// ParseShards reads what FormatShards wrote.
func ParseShards(list string) (out []twophase.ShardID, err error) {
	for list != "" {
		var one string
		one, list, _ = strings.Cut(list, ",")
		n, err := strconv.ParseUint(one, 10, 16)
		if err != nil {
			return nil, types.Errorf("22023", "%q is not a shard ID", one)
		}
		out = append(out, twophase.ShardID(n))
	}
	return out, nil
}

func appendList[N ~uint16 | ~uint32](b []byte, numbers []N) []byte {
	for i, n := range numbers {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendUint(b, uint64(n), 10)
	}
	return b
}

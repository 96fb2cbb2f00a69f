package shardproto

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/types"
)

// View is the reply to Snapshot: what a router needs from each primary for a snapshot over several.
type View struct {
	Visible hlc.Timestamp // no acknowledged commit of the shard is above it
	Clock   hlc.Timestamp // every later commit is above it
	// Coordinators decide the transactions that are prepared on the shard. Those may be acknowledged
	// already, at a timestamp above both.
	Coordinators []twophase.ShardID
}

func (v View) String() string {
	return fmt.Sprintf("%d %d %s", uint64(v.Visible), uint64(v.Clock), FormatShards(v.Coordinators))
}

// ParseView reads what View.String wrote.
func ParseView(text string) (v View, err error) {
	visible, rest, _ := strings.Cut(text, " ")
	clock, coordinators, _ := strings.Cut(rest, " ")
	if v.Visible, err = ParseTimestamp(visible); err != nil {
		return v, err
	}
	if v.Clock, err = ParseTimestamp(clock); err != nil {
		return v, err
	}
	v.Coordinators, err = ParseShards(coordinators)
	return v, err
}

// ParseTimestamp reads a timestamp of a reply or of TimestampParameter.
func ParseTimestamp(s string) (hlc.Timestamp, error) {
	v, err := types.ParseText(types.T(types.Int8OID), s, nil)
	if err != nil {
		return 0, err
	}
	return hlc.Check(uint64(v.AsInt()))
}

// Finished is the reply to FinishPrepared.
type Finished struct {
	GID     twophase.GID
	Outcome twophase.Outcome
}

func (f Finished) String() string { return f.GID.String() + " " + f.Outcome.String() }

// ParseFinished reads what Finished.String wrote.
func ParseFinished(text string) (f Finished, err error) {
	gid, outcome, _ := strings.Cut(text, " ")
	if f.GID, err = twophase.ParseGID(gid); err != nil {
		return f, err
	}
	f.Outcome, err = twophase.ParseOutcome(outcome)
	return f, err
}

// SealOn returns the reply to SealDefinitions on a base, if no other transaction holds numbers.
func SealOn(base uint64) string { return `{"base":` + strconv.FormatUint(base, 10) + "}" }

// Reservation is the reply to LockDefinition.
type Reservation struct {
	Version uint64    // of the catalog, under the locks
	First   types.OID // of the reserved numbers; 0 for none
}

func (r Reservation) String() string { return fmt.Sprintf("%d %d", r.Version, r.First) }

// ParseReservation reads what Reservation.String wrote.
func ParseReservation(text string) (r Reservation, err error) {
	_, err = fmt.Sscan(text, &r.Version, &r.First)
	return r, err
}

// Block is the reply to SequenceBlock: Count values from First on, Step apart.
type Block struct{ First, Count, Step int64 }

func (b Block) String() string { return fmt.Sprintf("%d,%d,%d", b.First, b.Count, b.Step) }

// ParseBlock reads what Block.String wrote. An empty block is not valid.
func ParseBlock(text string) (b Block, ok bool) {
	_, err := fmt.Sscanf(text, "%d,%d,%d", &b.First, &b.Count, &b.Step)
	return b, err == nil && b.Count > 0
}

// Mark is the position of a sequence: the next value follows Value if that was handed out (Called),
// and is Value otherwise. The flag lets a sequence at the end of int64 have a position too.
type Mark struct {
	Value  int64
	Called bool
}

// String returns the argument of SequenceSet and the reply to SequenceState.
func (m Mark) String() string {
	if m.Called {
		return strconv.FormatInt(m.Value, 10) + "+"
	}
	return strconv.FormatInt(m.Value, 10)
}

// ParseMark reads what Mark.String wrote.
func ParseMark(text string) (Mark, error) {
	digits, called := strings.CutSuffix(text, "+")
	value, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return Mark{}, types.Errorf("22023", "cannot read the sequence mark %q", text)
	}
	return Mark{value, called}, nil
}

// LockWait is a line of the reply to LockWaits. Number tells a wait from a later one of the same pair.
type LockWait struct {
	Waiter, Holder string
	Number         uint64
}

// Append appends the line.
func (w LockWait) Append(b []byte) []byte { return fmt.Appendln(b, w.Waiter, w.Holder, w.Number) }

// ParseLockWait reads a line that LockWait.Append wrote.
func ParseLockWait(line string) (w LockWait, err error) {
	_, err = fmt.Sscan(line, &w.Waiter, &w.Holder, &w.Number)
	return w, err
}

// ScanCount is a line of the reply to Scans, for a table or an index.
type ScanCount struct {
	Relation    types.OID
	Scans, Rows int64
}

// Append appends the line.
func (c ScanCount) Append(b []byte) []byte { return fmt.Appendln(b, c.Relation, c.Scans, c.Rows) }

// ParseScanCount reads a line that ScanCount.Append wrote.
func ParseScanCount(line string) (c ScanCount, err error) {
	_, err = fmt.Sscan(line, &c.Relation, &c.Scans, &c.Rows)
	return c, err
}

// UnitCount is a line of the reply to UnitRows, for a slot or a cell.
type UnitCount struct {
	Space, Unit uint32
	Rows, Bytes int64
}

// Append appends the line.
func (c UnitCount) Append(b []byte) []byte { return fmt.Appendln(b, c.Space, c.Unit, c.Rows, c.Bytes) }

// ParseUnitCount reads a line that UnitCount.Append wrote.
func ParseUnitCount(line string) (c UnitCount, err error) {
	_, err = fmt.Sscan(line, &c.Space, &c.Unit, &c.Rows, &c.Bytes)
	return c, err
}

// AppendWriteTime appends the write time with which an element of WalkDatedRows or KeepWriteTimes begins.
func AppendWriteTime(b []byte, written hlc.Timestamp) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(written))
}

// CutWriteTime returns what AppendWriteTime wrote, and the rest of the element.
func CutWriteTime(b []byte) (written hlc.Timestamp, rest []byte, err error) {
	if len(b) < 8 {
		return 0, nil, types.Errorf("22023", "a row lacks its write time")
	}
	return hlc.Timestamp(binary.BigEndian.Uint64(b)), b[8:], nil
}

// StoredRow is a row on its way to a new slot. ExchangeRows takes and returns them one behind the other.
type StoredRow struct {
	Written hlc.Timestamp // the write time that the row keeps; 0 for that of the commit
	Slot    uint32
	Value   []byte // as types.AppendRow encodes it
}

// Append appends the encoding of a row.
func (r StoredRow) Append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(AppendWriteTime(b, r.Written), r.Slot)
	return append(binary.BigEndian.AppendUint32(b, uint32(len(r.Value))), r.Value...)
}

// CutStoredRow reads the first row of b. Its value points into b.
func CutStoredRow(b []byte) (r StoredRow, rest []byte, err error) {
	written, b, err := CutWriteTime(b)
	if err != nil || len(b) < 8 || uint64(len(b)-8) < uint64(binary.BigEndian.Uint32(b[4:])) {
		return r, nil, types.Errorf("22023", "a stored row is cut short")
	}
	end := 8 + int(binary.BigEndian.Uint32(b[4:]))
	return StoredRow{written, binary.BigEndian.Uint32(b), b[8:end]}, b[end:], nil
}

// RowMove begins an element of the reply to RehomeRows, and of the argument of ReceiveRows. The row follows.
type RowMove struct {
	Written  hlc.Timestamp // the write time that the row keeps
	From, To uint32        // cells
	Stored   bool          // the shard that had the row has its new cell too, and has stored it there
}

// Append appends the encoding of a move.
func (m RowMove) Append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(AppendWriteTime(b, m.Written), m.From)
	if b = append(binary.BigEndian.AppendUint32(b, m.To), 0); m.Stored {
		b[len(b)-1] = 1
	}
	return b
}

// CutRowMove returns what Append wrote, and the rest of the element.
func CutRowMove(b []byte) (m RowMove, row []byte, err error) {
	written, b, err := CutWriteTime(b)
	if err != nil || len(b) <= 9 || b[8] > 1 {
		return m, nil, types.Errorf("22023", "a move lacks its write time, cells or row")
	}
	return RowMove{written, binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:]), b[8] == 1}, b[9:], nil
}

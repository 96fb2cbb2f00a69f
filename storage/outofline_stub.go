package storage

import (
	"encoding/binary"

	"github.com/heliosdb/helios/hlc"
)

// A large value may be stored out of line, in a key space of its own. A stub then takes its place
// among the versions, with a summary that serves readers who do not need the large part. Each node
// decides this for itself: the log, digests and all other readers have whole values.

// Layout identifies the format of summaries. A reader gets only summaries of the layout that it names, and
// whole values otherwise. The zero Layout matches no summary.
type Layout uint64

// AnyLayout matches every summary, for a reader that does not decode them.
const AnyLayout = ^Layout(0)

// Summarizer chooses the values that are stored out of line. It must not call the store.
type Summarizer interface {
	// Summarize appends the summary of a value to dst. The zero Layout keeps the value in line.
	Summarize(dst, key, value []byte) ([]byte, Layout)
}

// OutOfLineBytesMin is the length of the shortest value that a Summarizer is asked about.
const OutOfLineBytesMin = 1 << 10

// Summarized returns an effect that stores the values which s chooses out of line. The first such
// value raises the store's format version to 3.
func (e Effect) Summarized(s Summarizer) Effect {
	e.summarizer = s
	return e
}

// stub is the reference to an out-of-line value. It precedes a stored version or intent that has only a
// summary. The zero stub stands for none.
type stub struct {
	ref    valueRef
	layout Layout
	length uint32 // of the whole value
}

const (
	stubTag   = 4 // in the place of a version's flags
	stubBytes = 1 + 8 + 8 + 4
)

func (s stub) append(dst []byte) []byte {
	if s.ref == 0 {
		return dst
	}
	le := binary.LittleEndian
	return le.AppendUint32(le.AppendUint64(le.AppendUint64(append(dst, stubTag), uint64(s.ref)), uint64(s.layout)), s.length)
}

func hasStub(stored []byte) bool { return len(stored) > stubBytes && stored[0] == stubTag }

// cutStub returns the stub of a stored version or intent, and what follows it.
func cutStub(stored []byte) (stub, []byte) {
	if !hasStub(stored) {
		return stub{}, stored
	}
	le := binary.LittleEndian
	return stub{valueRef(le.Uint64(stored[1:])), Layout(le.Uint64(stored[9:])), le.Uint32(stored[17:])}, stored[stubBytes:]
}

// valueRef distinguishes the out-of-line values of one key, by the time of the commit or prepare that wrote them.
// References by commit time and by prepare time differ in the top bit, because a commit time that comes from
// another shard could equal a local prepare time.
type valueRef uint64

func committedRef(ts hlc.Timestamp) valueRef { return ^valueRef(ts) }
func preparedRef(ts hlc.Timestamp) valueRef  { return valueRef(ts) }

// appendKey appends the physical key of an out-of-line value.
func (r valueRef) appendKey(dst, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(appendPrefix(dst, spaceValues, key), uint64(r)), suffixBytes)
}

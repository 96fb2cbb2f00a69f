package storage

import (
	"encoding/binary"
	"sync"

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

// extended maps a Layout to the one that it extends. Layouts name formats, so the relation holds in every store.
var extended sync.Map

// Extends declares that readers of l can use the summaries of an earlier layout, and of those that it extends.
func (l Layout) Extends(earlier Layout) { extended.LoadOrStore(l, earlier) }

// accepts reports whether a reader of l can use the summaries of a stored layout.
func (l Layout) accepts(stored Layout) bool {
	for l != 0 && l != stored && l != AnyLayout {
		earlier, _ := extended.Load(l)
		l, _ = earlier.(Layout)
	}
	return l != 0
}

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
// summary. The zero stub stands for none. That of a patch has an anchor and no reference.
type stub struct {
	ref    valueRef
	anchor hlc.Timestamp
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

func hasStub(stored []byte) bool {
	return len(stored) > stubBytes && (stored[0] == stubTag || stored[0] == patchTag)
}

// cutStub returns the stub of a stored version or intent, and what follows it.
func cutStub(stored []byte) (stub, []byte) {
	if !hasStub(stored) {
		return stub{}, stored
	}
	if stored[0] == patchTag {
		if p, rest := cutPatch(stored); p != nil {
			return p.stub(), rest
		}
		return stub{}, stored
	}
	le := binary.LittleEndian
	return stub{valueRef(le.Uint64(stored[1:])), 0, Layout(le.Uint64(stored[9:])), le.Uint32(stored[17:])}, stored[stubBytes:]
}

// valueRef distinguishes the out-of-line values of one key, by the time of the commit or prepare that wrote them.
// References by commit time and by prepare time differ in the top bit, because a commit time that comes from
// another shard could equal a local prepare time.
type valueRef uint64

func committedRef(ts hlc.Timestamp) valueRef { return ^valueRef(ts) }
func preparedRef(ts hlc.Timestamp) valueRef  { return valueRef(ts) }

func (r valueRef) isPrepared() bool { return r>>63 == 0 }

// appendKey appends the physical key of an out-of-line value.
func (r valueRef) appendKey(dst, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(appendPrefix(dst, spaceValues, key), uint64(r)), suffixBytes)
}

package serial

import (
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// readBytesMax is the memory above which a Reads trades precision for space.
var readBytesMax = threshold.Of("serial.readBytesMax", 256<<10, 512, 8<<10)

// Reads collects the spans that a transaction reads on one shard. Its memory is bounded: it then
// also holds keys that were not read, which can only cause a needless retry. The methods of a nil
// *Reads record nothing. It is safe for concurrent use.
type Reads struct {
	mu struct {
		syncutil.Mutex
		spans []Span
		bytes int
		kept  int // bytes that the last compaction could not free
	}
}

// Key records the read of one key, whether or not it exists.
func (r *Reads) Key(key []byte) {
	if r != nil {
		r.Add(Span{Lo: string(key)})
	}
}

// Range records the read of the keys from lo to before hi. An empty hi means no end.
func (r *Reads) Range(lo, hi []byte) {
	switch {
	case r == nil:
	case len(hi) == 0:
		r.Add(Span{string(lo), above})
	case string(lo) < string(hi):
		r.Add(Span{string(lo), string(hi)})
	}
}

// Prefix records the read of all keys that begin with prefix.
func (r *Reads) Prefix(prefix []byte) {
	if r != nil {
		r.Add(Prefix(string(prefix)))
	}
}

// Add records spans.
func (r *Reads) Add(spans ...Span) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.spans = append(r.mu.spans, spans...)
	if r.mu.bytes += Spans(spans).bytes(); r.mu.bytes > max(readBytesMax, 2*r.mu.kept) {
		r.compactLocked()
	}
}

func (r *Reads) compactLocked() {
	set := Merge(r.mu.spans)
	for before := 0; set.bytes() > readBytesMax/2 && len(set) != before; {
		before, set = len(set), set.coarsen()
	}
	r.mu.spans, r.mu.bytes = set, set.bytes()
	r.mu.kept = r.mu.bytes
}

// Take returns the recorded keys and forgets them.
func (r *Reads) Take() Spans {
	r.mu.Lock()
	defer r.mu.Unlock()
	set := Merge(r.mu.spans)
	r.mu.spans, r.mu.bytes, r.mu.kept = nil, 0, 0
	return set
}

package txn

import (
	"hash/maphash"
	"math"
	"sort"

	"github.com/heliosdb/helios/internal/shard/storage"
)

// spilled are the older changes of a buffer that has no room for all: the same log, by number,
// in files. What was undone stays there and is not seen.
type spilled struct {
	draftFiles
	failed error           // the write that failed: there is no other
	kinds  map[string]keys // by the first bytes of keys: loads ask for what is behind all of a table
	count  int             // of changes, those undone included
	bytes  int64
}

// draftFiles are numbered changes in files, of which some were undone.
type draftFiles struct {
	files  scratch
	filter keyFilter
	undone []span // ascending; a new slice at each change
	end    int    // the number behind its last change; files of a failed write may have more
}

// span is the changes from a number to before another.
type span struct{ from, to int }

// keys is a range of them, both ends included.
type keys struct{ least, most string }

// with returns the range, which may be empty, extended to a key.
func (k keys) with(key string) keys {
	if k.most == "" {
		return keys{key, key}
	}
	return keys{min(k.least, key), max(k.most, key)}
}

// kindBytes is how many bytes of a key name its table or index.
const kindBytes = 5

func kindOf(key string) string { return key[:min(kindBytes, len(key))] }

// now is the mark that sees all changes.
const now = math.MaxInt

// sees tells of which changes a reader at a mark knows. It may be asked while others are undone.
func (s *draftFiles) sees(mark int) func(int) bool {
	undone, mark := s.undone, min(mark, s.end)
	return func(n int) bool {
		i := sort.Search(len(undone), func(i int) bool { return undone[i].to > n })
		return n < mark && (i == len(undone) || n < undone[i].from)
	}
}

// undo takes back the changes from a number to before another, which is above all.
func (s *draftFiles) undo(from, to int) {
	i := sort.Search(len(s.undone), func(i int) bool { return s.undone[i].to >= from })
	if i < len(s.undone) {
		from = min(from, s.undone[i].from)
	}
	s.undone = append(s.undone[:i:i], span{from, to})
}

// find gives the last change of a key before a mark.
func (s *spilled) find(key []byte, mark int) (storage.Draft, bool, error) {
	if s == nil {
		return storage.Draft{}, false, nil
	}
	k, ok := s.kinds[kindOf(string(key))]
	if inRange := ok && k.least <= string(key) && string(key) <= k.most; !inRange || !s.filter.mayHave(maphash.Bytes(keyFilterSeed, key)) {
		return storage.Draft{}, false, nil
	}
	return s.files.find(key, s.sees(mark))
}

// take moves the changes of a buffer into files. When it fails some of them may be there, under
// numbers that others would get after a rollback: it never writes again, and the buffer keeps all.
func (s *spilled) take(b *buffer) error {
	if s.failed != nil {
		return s.failed
	}
	err := s.files.write(func(yield func(storage.Draft) bool) {
		for i := range b.keys(nil, nil) {
			for ; i != none; i = b.log.at(int(i)).before {
				c := b.log.at(int(i))
				if !yield(storage.Draft{Key: []byte(c.key), Value: c.value, Number: b.first + int(i), Deleted: c.deleted, Written: c.kept}) {
					return
				}
			}
		}
	})
	if err != nil {
		s.failed = err
		return err
	}
	s.end = b.first + b.log.n
	for i := range b.log.n {
		key := b.log.at(i).key
		s.filter.add(maphash.String(keyFilterSeed, key))
		s.noteKey(key)
	}
	s.count += b.log.n
	s.bytes += b.bytes
	return nil
}

// noteKey extends the range of a key's kind to it.
func (s *spilled) noteKey(key string) {
	kind := kindOf(key)
	if k := s.kinds[kind].with(key); k != s.kinds[kind] {
		s.kinds[kind] = k
	}
}

// writeFilterBytes is the size of the filter over a transaction's spilled writes, if memory allows.
const writeFilterBytes = 2 << 20

// spill moves what the buffer has in memory to files.
func (b *buffer) spill(pool *scratchPool, open func() (*storage.Scratch, error)) error {
	if b.spilled == nil {
		files, err := pool.get(open)
		if err != nil {
			return err
		}
		b.spilled = &spilled{draftFiles: draftFiles{files: files}, kinds: map[string]keys{}}
	}
	b.spilled.filter.grow(min(writeFilterBytes, pool.budget.allowance()/4))
	if err := b.spilled.take(b); err != nil {
		return err
	}
	*b = buffer{spilled: b.spilled, first: b.first + b.log.n}
	return nil
}

// ownWrites are a transaction's writes in the order of a scan, the last of each key.
type ownWrites struct {
	memory  []ownWrite
	files   *drafts // nil: none
	reverse bool
	head    ownWrite // of files
	more    bool     // there is a head

	store  *storage.Store // has the anchors of patches
	failed error          // of reading one
}

type ownWrite struct {
	key string
	write
}

// own gives the writes of a range as they were at a mark.
func (b *buffer) own(lo, hi []byte, reverse bool, mark int) ownWrites {
	o := ownWrites{reverse: reverse}
	for i := range b.keys(lo, hi) {
		if w, own := b.at(i, mark); own {
			o.memory = append(o.memory, ownWrite{key: b.log.at(int(i)).key, write: w})
		}
	}
	if reverse {
		for i, j := 0, len(o.memory)-1; i < j; i, j = i+1, j-1 {
			o.memory[i], o.memory[j] = o.memory[j], o.memory[i]
		}
	}
	if b.spilled != nil && b.spilled.meets(lo, hi) {
		o.files = b.spilled.files.scan(lo, hi, reverse, b.spilled.sees(mark))
		o.pull()
	}
	return o
}

// meets tells whether there may be changes between lo and hi.
func (s *spilled) meets(lo, hi []byte) bool {
	for _, k := range s.kinds {
		if string(lo) <= k.most && (hi == nil || k.least < string(hi)) {
			return true
		}
	}
	return false
}

// pull reads the next write from the files; what is in memory is newer.
func (o *ownWrites) pull() {
	for {
		if o.more = o.files.Next(); !o.more {
			return
		}
		d := o.files.Draft()
		o.head = ownWrite{string(d.Key), write{value: append([]byte{}, d.Value...), deleted: d.Deleted, kept: d.Written}}
		if len(o.memory) == 0 || o.memory[0].key != o.head.key {
			return
		}
	}
}

func (o *ownWrites) empty() bool { return len(o.memory) == 0 && !o.more }

// inFiles tells whether the next write comes from there.
func (o *ownWrites) inFiles() bool {
	return o.more && (len(o.memory) == 0 || (o.head.key < o.memory[0].key) != o.reverse)
}

// first is the next write; there is one.
func (o *ownWrites) first() *ownWrite {
	if o.inFiles() {
		return &o.head
	}
	return &o.memory[0]
}

// next takes the first write.
func (o *ownWrites) next() ownWrite {
	w := *o.first()
	if o.inFiles() {
		o.pull()
		return w
	}
	if o.memory = o.memory[1:]; o.more && len(o.memory) > 0 && o.memory[0].key == o.head.key {
		o.pull()
	}
	return w
}

func (o *ownWrites) err() error {
	if o.files == nil || o.failed != nil {
		return o.failed
	}
	return o.files.Err()
}

func (o *ownWrites) close() error {
	o.memory, o.more = nil, false
	if o.files == nil {
		return nil
	}
	return o.files.Close()
}

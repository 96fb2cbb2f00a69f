package vecindex

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"unsafe"
)

// Reading a ListStore has a cost for each key-value pair. An index that does not fit in the cache therefore keeps
// all rows of a list in one pair, the list's pack. The list's other pairs are its delta: rows that have arrived
// since packing, and empty values for those that have left. Packing changes no list's content.
//
// The one-bit code of a low-dimensional vector is so coarse that a search must read over a hundred rows. Packs of
// such vectors also have fine codes, which spare most of these reads.

// packKey is the key of a list's pack, after the list's prefix. No row's key begins with it or sorts after
// it.
var packKey = binary.BigEndian.AppendUint32(nil, Meta)

const (
	// packedFineMax is the most dimensions for which a pack has fine codes. Beyond, they cost more to read
	// than the rows that they save.
	packedFineMax = 256
	// packShare sets when a list is packed again: once its delta has more than one change for every packShare rows.
	packShare = 8
)

// packedFineBytes returns the size of a fine code in a pack, or 0 if packs have none.
func (c *coder) packedFineBytes() int {
	if c.size > packedFineMax {
		return 0
	}
	return c.fineBytes()
}

// storedRow is a live row as a ListStore has it.
type storedRow struct {
	key   []byte
	value []byte // commit time and entry
	fine  []byte // nil if it has none
}

func (r storedRow) created() uint64 { return binary.LittleEndian.Uint64(r.value) }

// eachStored calls f with the stored rows of a list, which are valid until it returns.
func (v *View) eachStored(number uint32, f func(storedRow) error) error {
	return v.eachStoredBeside(number, number >= FirstList, f)
}

// eachStoredBeside is eachStored for a caller that may know the list to have no pack, and so spares the memory of its keys.
func (v *View) eachStoredBeside(number uint32, pack bool, f func(storedRow) error) error {
	valueBytes := 8 + len(appendEntry(nil, number, code{bits: make([]uint64, v.c.size/64)}))
	var delta [][]byte
	var keys []byte // backs delta
	err := v.disk.Scan(listPrefix(nil, tagMember, number), func(key, value []byte) error {
		if bytes.Equal(key, packKey) {
			return unpack(value, valueBytes, delta, v.c.fineBytes(), f)
		}
		if bytes.Equal(key, blockKey) {
			return v.unblock(number, value, delta, f)
		}
		if pack {
			keys = appendToChunk(keys, key)
			delta = append(delta, keys[len(keys)-len(key):])
		}
		switch len(value) {
		case 0:
			return nil
		case valueBytes:
			return f(storedRow{key: key, value: value})
		}
		return ErrCorrupt
	})
	if v.x.cache.isClosed() { // its store is no longer maintained, and may be gone
		return ErrMany
	}
	return err
}

// appendToChunk appends a key to a buffer whose earlier keys are referred to by slices. It leaves a full buffer to those,
// where append would copy it and they would keep both.
func appendToChunk(chunk, key []byte) []byte {
	if len(chunk)+len(key) > cap(chunk) {
		chunk = make([]byte, 0, max(len(key), min(2*cap(chunk), 1<<20), 512))
	}
	return append(chunk, key...)
}

// unpack calls f with the rows of a pack, except those whose keys are in except. Both are sorted by key.
func unpack(pack []byte, valueBytes int, except [][]byte, fineBytes int, f func(storedRow) error) error {
	for len(pack) > 0 {
		head, n := binary.Uvarint(pack)
		if n <= 0 || head/2 > uint64(len(pack)) {
			return ErrCorrupt
		}
		value := n + int(head/2)
		fine := value + valueBytes
		end := fine + int(head%2)*fineBytes
		if end > len(pack) {
			return ErrCorrupt
		}
		r := storedRow{key: pack[n:value], value: pack[value:fine]}
		if end > fine {
			r.fine = pack[fine:end]
		}
		for pack = pack[end:]; len(except) > 0 && bytes.Compare(except[0], r.key) < 0; {
			except = except[1:]
		}
		if len(except) > 0 && bytes.Equal(except[0], r.key) {
			continue
		}
		if err := f(r); err != nil {
			return err
		}
	}
	return nil
}

func appendPacked(pack []byte, r storedRow) []byte {
	pack = binary.AppendUvarint(pack, uint64(2*len(r.key)+min(len(r.fine), 1)))
	return append(append(append(pack, r.key...), r.value...), r.fine...)
}

// Packing is a batch of lists whose rows are ready to be rewritten in the ListStore as one pack for each list. It
// holds the fine codes that the stored rows lack, computed in advance so that [Packing.Store] reads no vectors.
type Packing struct {
	x      *Index
	blocks bool
	lists  []uint32
	fine   map[rowVersion][]byte
}

// rowVersion identifies a version of a row in a list, whose codes never change.
type rowVersion struct {
	key     string
	created uint64
	list    uint32
}

// NextBlockPacking chooses the next batch of lists to write as blocks, or returns nil if no list is due. Lists
// whose pack is not a block are due too. It takes fine codes from presorted, which may be nil, and reads vectors with
// load for the rest, but blocks no other work. The owner calls it on every node once StoreLists is done.
func (x *Index) NextBlockPacking(presorted PresortedCodes, load Load) (*Packing, error) {
	return x.nextPacking(load, true, presorted)
}

func (x *Index) nextPacking(load Load, blocks bool, presorted PresortedCodes) (*Packing, error) {
	v := x.published()
	return x.packingOf(v, v.dueForPacking(blocks), load, blocks, presorted)
}

// NextErasingPacking is NextBlockPacking for the lists from a number on whose packs may hold rows that have left.
func (x *Index) NextErasingPacking(from uint32, load Load) (*Packing, error) {
	v := x.published()
	changed := func(yield func(*list) bool) {
		for _, l := range v.lists.from(int(FirstList)) {
			if l.number >= from && l.packed && l.delta > 0 && !yield(l) {
				return
			}
		}
	}
	return x.packingOf(v, changed, load, true, nil)
}

// End returns the number after that of the batch's last list.
func (p *Packing) End() uint32 { return p.lists[len(p.lists)-1] + 1 }

func (x *Index) packingOf(v *View, due iter.Seq[*list], load Load, blocks bool, presorted PresortedCodes) (*Packing, error) {
	p, rows := &Packing{x: x, blocks: blocks, fine: map[rowVersion][]byte{}}, 0
	for l := range due {
		if p.lists, rows = append(p.lists, l.number), rows+l.size(); rows >= storeRows {
			break
		}
	}
	if rows == 0 {
		return nil, nil
	}
	return p, p.encode(v, load, presorted)
}

// dueForPacking yields the lists that are to be packed, ascending.
func (v *View) dueForPacking(blocks bool) iter.Seq[*list] {
	return func(yield func(*list) bool) {
		if v.disk == nil || int64(v.rows)*int64(v.x.rowSize()+v.c.size/8+v.c.packedFineBytes()) <= v.x.cache.budget.limit/2 {
			return
		}
		longest := splitRatio * listRowsFor(v.rows)
		for _, l := range v.lists.from(int(FirstList)) {
			changed := packShare*l.delta > l.size() || blocks && l.packed && !l.blocked
			if l.open && l.size() > 0 && l.size() <= longest && changed && !yield(l) {
				return
			}
		}
	}
}

// encode fills p.fine with the fine codes that the stored rows of p.lists lack. It takes them from presorted, which
// may be nil, or from the cache, and computes the rest from vectors that it loads in key order.
func (p *Packing) encode(v *View, load Load, presorted PresortedCodes) error {
	for i := 0; i < len(p.lists) && v.c.packedFineBytes() > 0; i++ {
		err := v.eachStored(p.lists[i], func(r storedRow) error {
			if r.fine == nil {
				p.fine[rowVersion{string(r.key), r.created(), p.lists[i]}] = nil
			}
			return nil
		})
		if err == nil && presorted != nil {
			err = p.takePresorted(presorted, p.lists[i])
		}
		if err != nil {
			return err
		}
	}
	rotated := make([]float32, v.c.size)
	for _, r := range slices.SortedFunc(maps.Keys(p.fine), func(a, b rowVersion) int { return cmp.Compare(a.key, b.key) }) {
		if p.fine[r] != nil {
			continue
		}
		if cached := p.x.rowOf(Op{Key: []byte(r.key), Time: r.created}); cached != nil && cached.list == r.list {
			if code := cached.fine.Load(); code != nil {
				p.fine[r] = unsafe.Slice(code, v.c.fineBytes())
				continue
			}
		}
		vector, ok, err := load(r.key, r.created)
		if err != nil {
			return err
		}
		if at, _ := v.position(r.list); ok && len(vector) == v.c.Dims && v.c.rotate(rotated, vector) {
			p.fine[r] = v.c.encodeFine(rotated, v.centre(at))
		}
	}
	return nil
}

// Store replaces the key-value pairs of each list in the batch with one pack of the list's current rows. The owner
// calls it between two log records, then stores the changes that the ListStore has buffered, and calls
// [Index.Stored]. After an error nothing has changed.
func (p *Packing) Store() error {
	x := p.x
	x.mu.Lock()
	defer x.mu.Unlock()
	v, packs, fines := x.published(), map[uint32][]byte{}, map[uint32][]byte{}
	var numbers []uint32
	for _, number := range p.lists {
		if l := v.list(number); l == nil || l.size() == 0 {
			continue
		}
		pack, fine, err := p.pack(v, number)
		if err != nil {
			return err
		}
		numbers, packs[number], fines[number] = append(numbers, number), pack, fine
	}
	c := x.change()
	c.clearLists(numbers)
	for _, number := range numbers {
		l, key := c.mutableList(number), packKey
		if p.blocks {
			key = blockKey
		}
		v.disk.Set(append(listPrefix(nil, tagMember, number), key...), packs[number])
		if fine := fines[number]; fine != nil {
			v.disk.Set(listPrefix(nil, tagFine, number), fine)
		} else if l.blocked {
			v.disk.Delete(listPrefix(nil, tagFine, number))
		}
		if l.packed, l.blocked, l.delta, l.written = true, p.blocks, 0, x.mu.batch; v.c.packedFineBytes() == 0 {
			continue
		}
		if l.compact = nil; !l.evicted { // the next read loads it with its fine codes
			c.evict(l)
		}
	}
	c.publish()
	return nil
}

// pack encodes the stored rows of a list as a pack, or as a block if p.blocks is set. fine is the value of a
// block's separate pair of fine codes, or nil if there is none.
func (p *Packing) pack(v *View, number uint32) (pack, fine []byte, err error) {
	var rows []storedRow
	err = v.eachStored(number, func(r storedRow) error {
		if r = (storedRow{bytes.Clone(r.key), bytes.Clone(r.value), bytes.Clone(r.fine)}); r.fine == nil {
			r.fine = p.fine[rowVersion{string(r.key), r.created(), number}]
		}
		rows = append(rows, r)
		return nil
	})
	slices.SortFunc(rows, func(a, b storedRow) int { return bytes.Compare(a.key, b.key) })
	if p.blocks && err == nil {
		return v.c.encodeBlock(number, rows)
	}
	for _, r := range rows {
		pack = appendPacked(pack, r)
	}
	return pack, nil, err
}

// clearLists deletes the stored rows and packs of the lists with the given ascending numbers. It uses one range
// deletion for each run of adjacent lists.
func (c *change) clearLists(numbers []uint32) {
	for len(numbers) > 0 {
		at, _ := c.v.position(numbers[0])
		n := 1
		for n < len(numbers) && numbers[n] == c.v.lists.numbers[at+n] {
			n++
		}
		c.v.disk.clear(numbers[0], numbers[n-1])
		numbers = numbers[n:]
	}
}

// clear deletes the pairs of the lists from first to last.
func (d *disk) clear(first, last uint32) {
	d.DeleteRange(listPrefix(nil, tagMember, first), listPrefix(nil, tagMember, last+1))
}

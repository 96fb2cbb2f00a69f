package vecindex

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"slices"
	"sort"
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

// A block is a pack laid out for scanning: the codes and their factors as package distance reads them, then the
// rows' times and keys. If the cache does not admit the list, a search copies these arrays, and builds a row only
// for a candidate that it compares. The fine codes are in a second key-value pair, which the search reads only if
// the list has a candidate. The store's own cache keeps both pairs as bytes.

// blockKey is the key of a list's block, after the list's prefix.
var blockKey = append(slices.Clone(packKey), 2)

// blockHeader is the size of a block's header: the number of rows, and a stamp, which is a hash of their times and
// keys. The block's fine codes are stored with the same stamp, so that a reader can tell that they match.
const blockHeader = 4 + stampBytes

const stampBytes = 8

// block holds the times and keys of the rows in a decoded block.
type block struct {
	rows      int
	stamp     [stampBytes]byte
	times     []byte // u64 each
	ends      []byte // u32 each: of the keys
	keys      []byte
	wantsFine bool // the pair of fine codes has not been read yet

	buffer *listBuffer // takes the rows that are built
}

// encodeBlock encodes a list's rows, which ascend by key, as a block and its fine codes. fine is nil if packs
// of this index have none.
func (c *coder) encodeBlock(number uint32, rows []storedRow) (value, fine []byte, err error) {
	le, coded := binary.LittleEndian, list{number: number}
	var times, ends, keys []byte
	for i, r := range rows {
		in, k, ok := c.readEntry(r.value[8:])
		if !ok || in != number {
			return nil, nil, ErrCorrupt
		}
		coded.encode(i, k)
		keys = append(keys, r.key...)
		times, ends = le.AppendUint64(times, r.created()), le.AppendUint32(ends, uint32(len(keys)))
	}
	versions, stamp := slices.Concat(times, ends, keys), fnv.New64a()
	stamp.Write(versions)
	value = stamp.Sum(le.AppendUint32(nil, uint32(len(rows))))
	if value, err = binary.Append(value, le, coded.codes); err == nil {
		value, err = binary.Append(value, le, coded.factors)
	}
	if size := c.packedFineBytes(); size > 0 {
		fine = stamp.Sum(nil)
		for _, r := range rows {
			fine = append(append(fine, r.fine...), make([]byte, size-len(r.fine))...)
		}
	}
	return append(value, versions...), fine, err
}

// decodeBlock copies the codes of a block into l, and returns the block's rows, which alias value.
func (c *coder) decodeBlock(l *list, value []byte) (b block, err error) {
	if len(value) < blockHeader {
		return b, ErrCorrupt
	}
	b.rows, b.stamp = int(binary.LittleEndian.Uint32(value)), [stampBytes]byte(value[4:])
	words, factors := inGroups(b.rows)*c.size/64, inGroups(b.rows)*int(distance.Factors)
	if value = value[blockHeader:]; len(value) < 8*words+4*factors+(8+4)*b.rows {
		return b, ErrCorrupt
	}
	l.codes, l.factors = grow(l.codes[:0], words), grow(l.factors[:0], factors)
	value = takeNumbers(l.factors, takeNumbers(l.codes, value))
	b.times, b.ends, b.keys = value[:8*b.rows], value[8*b.rows:][:4*b.rows], value[(8+4)*b.rows:]
	last := uint32(0)
	for ends := b.ends; len(ends) > 0; ends = ends[4:] {
		end := binary.LittleEndian.Uint32(ends)
		if end <= last {
			return b, ErrCorrupt
		}
		last = end
	}
	if int(last) != len(b.keys) {
		return b, ErrCorrupt
	}
	return b, nil
}

var littleEndian = binary.NativeEndian.Uint16([]byte{1, 0}) == 1

// takeNumbers decodes len(dst) little-endian numbers from the start of value, which must be long enough, and
// returns the rest of value.
func takeNumbers[T uint64 | float32](dst []T, value []byte) []byte {
	size := len(dst) * int(unsafe.Sizeof(T(0)))
	if littleEndian {
		copy(unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(dst))), size), value)
	} else {
		_, _ = binary.Decode(value, binary.LittleEndian, dst) // it fails only for a short value
	}
	return value[size:]
}

func (b *block) key(i int) []byte {
	from := uint32(0)
	if i > 0 {
		from = binary.LittleEndian.Uint32(b.ends[4*i-4:])
	}
	return b.keys[from:binary.LittleEndian.Uint32(b.ends[4*i:])]
}

// find returns the position of a key.
func (b *block) find(key []byte) (int, bool) {
	return sort.Find(b.rows, func(i int) int { return bytes.Compare(key, b.key(i)) })
}

// readFine reads the fine codes of a block into buffer. It returns none if the list has been packed again
// since.
func (v *View) readFine(number uint32, b *block, buffer []byte) (fine []byte, err error) {
	fine = buffer[:0]
	err = v.disk.Scan(listPrefix(nil, tagFine, number), func(_, value []byte) error {
		if codes, ok := bytes.CutPrefix(value, b.stamp[:]); ok {
			if fine = append(fine, codes...); len(fine) != b.rows*v.c.packedFineBytes() {
				return ErrCorrupt
			}
		}
		return nil
	})
	return fine, err
}

// unblock calls f with the rows of a block, except those with the given sorted keys.
func (v *View) unblock(number uint32, value []byte, except [][]byte, f func(storedRow) error) error {
	coded := list{number: number}
	b, err := v.c.decodeBlock(&coded, value)
	if err == nil && v.c.packedFineBytes() > 0 {
		coded.fine, err = v.readFine(number, &b, nil)
	}
	var entry []byte
	for i := 0; i < b.rows && err == nil; i++ {
		if _, replaced := slices.BinarySearchFunc(except, b.key(i), bytes.Compare); !replaced {
			entry = appendEntry(append(entry[:0], b.times[8*i:][:8]...), number, coded.code(i, v.c.size/64))
			err = f(storedRow{b.key(i), entry, coded.packedFine(i, v.c)})
		}
	}
	return err
}

// scannable returns a list with its codes, like codedIn, but may leave the rows of an evicted list undecoded in
// their block. The caller must therefore access rows through list.row and list.key.
func (v *View) scannable(l *list, b *listBuffer) (full *list, read bool, err error) {
	if l.compact != nil {
		return v.residentBy(l, b, v.openCompact)
	}
	if l.evicted && l.blocked && l.unread > 0 {
		return v.residentBy(l, b, v.readBlock)
	}
	return v.codedIn(l, b)
}

// errNoBlock reports that a list has lost its block since the view was taken.
var errNoBlock = errors.New("vecindex: the list has no block")

// replacedRow is the placeholder for a row of a block that has been removed or replaced, by the delta or by a
// change after the reader's view. No snapshot sees it.
var replacedRow = &row{transient: true}

// readBlock is readList for a list with a block. It builds none of the block's rows.
func (v *View) readBlock(l *list, b *listBuffer) (*list, error) {
	full := *l
	full.evicted, full.unread = false, 0
	b.lend(&full, l.len()+l.delta, v.c)
	delta, err := v.readPairs(&full, b)
	if errors.Is(err, errNoBlock) {
		return v.readList(l, b)
	}
	if err != nil {
		return nil, err
	}
	changed, left := full.changesSince()
	replace := func(key []byte) {
		if i, ok := full.block.find(key); ok {
			full.rows[i] = replacedRow
		}
	}
	for key := range changed {
		replace([]byte(key))
	}
	none := noCode
	none.bits = make([]uint64, v.c.size/64)
	for _, r := range delta {
		if replace(r.key); len(r.value) == 0 || changed[string(r.key)] {
			continue
		}
		number, k, ok := v.c.readEntry(r.value[8:])
		if !ok || number != l.number {
			return nil, ErrCorrupt
		}
		full.add(b.transient(member{r.created(), number, k.square}, r.key), noID, k)
	}
	for _, e := range left {
		full.add(b.transient(e.left, []byte(e.key)), noID, none)
	}
	for i, r := range l.rows {
		full.add(r, l.ids[i], none)
	}
	full.squares, full.widest = l.squares*float64(full.len())/float64(l.len()), l.widest
	return &full, nil
}

// readPairs reads the stored block of a list into the empty private copy l, and returns the list's delta.
func (v *View) readPairs(l *list, b *listBuffer) (delta []storedRow, err error) {
	if l.written > v.disk.stored.Load() {
		v.disk.Wait()
	}
	b.delta = b.delta[:0]
	err = v.disk.Scan(listPrefix(nil, tagMember, l.number), func(key, value []byte) error {
		if !bytes.Equal(key, blockKey) {
			if len(value) > 0 && len(value) < 8 {
				return ErrCorrupt
			}
			b.delta = append(append(b.delta, key...), value...)
			pair := b.delta[len(b.delta)-len(key)-len(value):]
			delta = append(delta, storedRow{key: pair[:len(key)], value: pair[len(key):]})
			return nil
		}
		stored, err := v.c.decodeBlock(l, value)
		if err != nil {
			return err
		}
		own := &b.stored
		own.rows, own.stamp, own.wantsFine, own.buffer = stored.rows, stored.stamp, v.c.packedFineBytes() > 0, b
		own.times, own.ends, own.keys = append(own.times[:0], stored.times...), append(own.ends[:0], stored.ends...), append(own.keys[:0], stored.keys...)
		l.block, l.rows, l.ids = own, grow(l.rows, own.rows), grow(l.ids, own.rows)
		clear(l.rows)
		for i := range l.ids {
			l.ids[i] = noID
		}
		return nil
	})
	switch {
	case v.x.cache.isClosed(): // see eachStored
		return nil, ErrMany
	case err == nil && l.block == nil:
		return nil, errNoBlock
	}
	return delta, err
}

// transient builds a row in the buffer, which is valid until the buffer is reused.
func (b *listBuffer) transient(m member, key []byte) *row {
	r := m.fill(b.newRow(key))
	r.transient = true
	return r
}

// row returns the i-th row of a list, and builds it from the list's block on first use.
func (l *list) row(i int) *row {
	if l.rows[i] == nil {
		square := *factorAt(l.factors, distance.FactorSquare, i)
		l.rows[i] = l.block.buffer.transient(member{binary.LittleEndian.Uint64(l.block.times[8*i:]), l.number, square}, l.block.key(i))
	}
	return l.rows[i]
}

// loadFine reads the fine codes of a list that is backed by a block, unless they are already read. It does nothing
// for other lists.
func (v *View) loadFine(l *list) (err error) {
	if l.block != nil && l.block.wantsFine {
		l.block.wantsFine = false
		l.fine, err = v.readFine(l.number, l.block, l.fine)
	}
	return err
}

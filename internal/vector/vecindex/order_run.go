package vecindex

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"sort"
	"sync/atomic"
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

// run has some members of an Ordered as arrays, in the layout of their scan. A copy shares the arrays, and the
// original may append beyond their length.
type run struct {
	centre  []float32 // see centreFloats; nil if the one-bit codes are relative to the Ordered's
	codes   []uint64  // in groups, see package distance
	factors []float32
	infos   []memberInfo
	keys    []byte
	fine    []byte // a fineRecord for each; nil in a packed run, which caches them apart
}

type memberInfo struct {
	created uint64
	end     uint32 // of its key in run.keys
	rowKey  uint32 // the length of the row's key, with which that ends
	kind    memberKind
	shared  bool // it also stands for earlier versions of its row
}

// follows reports whether all versions for which a member stands are newer than a snapshot.
func (m memberInfo) follows(at uint64) bool { return m.created > at && !m.shared }

// memberKind says whether a member has a distance from a query.
type memberKind uint8

const (
	measurableMember memberKind = iota
	voidMember                  // its distance is NULL or NaN
	misfitMember                // it has other dimensions, so its distance is an error
	bareMember                  // see order_bare.go
)

func (r *run) len() int { return len(r.infos) }

// newest returns the greatest time of the members.
func (r *run) newest() (created uint64) {
	for _, info := range r.infos {
		created = max(created, info.created)
	}
	return created
}

func (r *run) bytes() int64 {
	return int64(8*cap(r.codes) + 4*cap(r.factors) + int(unsafe.Sizeof(memberInfo{}))*cap(r.infos) + cap(r.keys) + cap(r.fine))
}

// key returns the i-th member's key, which points into the run.
func (r *run) key(i int) string {
	from := uint32(0)
	if i > 0 {
		from = r.infos[i-1].end
	}
	key := r.keys[from:r.infos[i].end]
	return unsafe.String(unsafe.SliceData(key), len(key))
}

// rowKey returns the key of the i-th member's row, which points into the run.
func (r *run) rowKey(i int) []byte {
	info := r.infos[i]
	return r.keys[info.end-info.rowKey : info.end]
}

// fineRecord holds everything needed to tighten one member's bound:
// the fine code, or zeros if there is none, the squared distance from the centre, and a checksum of both.
type fineRecord []byte

func (c *coder) recordBytes() int {
	if c.exact {
		return fineHeader + c.size + recordTrailer
	}
	return c.fineBytes() + recordTrailer
}

// recordTrailer is the size of a fineRecord without its code.
const recordTrailer = 8

// appendRecord appends a fineRecord. fine may be nil.
func (c *coder) appendRecord(dst, fine []byte, square float32) []byte {
	from := len(dst)
	dst = append(append(dst, fine...), make([]byte, c.recordBytes()-recordTrailer-len(fine))...)
	dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(square))
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[from:], castagnoli))
}

// code returns the fine code, or nil.
func (r fineRecord) code() []byte {
	if binary.LittleEndian.Uint32(r) == 0 {
		return nil
	}
	return r[:len(r)-recordTrailer]
}

func (r fineRecord) square() float32 {
	return math.Float32frombits(binary.LittleEndian.Uint32(r[len(r)-recordTrailer:]))
}

// search returns the position of the first member at or after a key. The run must be sorted.
func (r *run) search(key []byte) int {
	return sort.Search(r.len(), func(i int) bool { return r.key(i) >= string(key) })
}

// between returns the positions of a sorted run's members in a range.
func (r *run) between(keys KeyRange) (from, to int) {
	if from = r.search(keys.Lo); keys.Hi == nil {
		return from, r.len()
	}
	if from+1 < r.len() && r.key(from) < string(keys.Hi) && r.key(from+1) >= string(keys.Hi) { // as for each key of a list
		return from, from + 1
	}
	return from, r.search(keys.Hi)
}

// add appends a member without its codes.
func (r *run) add(key []byte, info memberInfo) {
	r.keys = append(r.keys, key...)
	info.end = uint32(len(r.keys))
	r.infos = append(r.infos, info)
}

// encode stores a member's one-bit code. Positions must be filled in order.
func (r *run) encode(at int, k code) {
	l := list{codes: r.codes, factors: r.factors}
	l.encode(at, k)
	r.codes, r.factors = l.codes, l.factors
}

// packed is a sorted run that never changes. It is stored in two blobs, which are evicted separately: fine has the
// fine records, and coarse the one-bit codes and everything else.
type packed struct {
	rows, keyBytes int
	worst          memberKind // the greatest among its members
	form           runForm
	coarse, fine   blob

	newest atomic.Uint64 // the greatest time of its members; 0 after a restore, until Ordered.sorted has read them
}

// runForm says what a packed run's one-bit codes are relative to. A checkpoint adds it to the greatest memberKind.
type runForm uint8

const (
	plainRun   runForm = 0  // the Ordered's centre
	centredRun runForm = 16 // its own centre
	bareRun    runForm = 32 // it has no codes
)

func (c *coder) formOf(members []place) runForm {
	switch {
	case allBare(members):
		return bareRun
	case c.wantsCentre(members):
		return centredRun
	}
	return plainRun
}

// newPacked returns a packed run of sorted members, or nil if there are none.
// The caller must recentre one that is centred.
func newPacked(members []place, c *coder, form runForm) *packed {
	if len(members) == 0 {
		return nil
	}
	p, words, size := &packed{rows: len(members), form: form}, c.size/64, c.recordBytes()
	for _, m := range members {
		p.keyBytes += len(m.key(m.at))
		p.worst = max(p.worst, m.infos[m.at].kind)
	}
	coarse, fine := aligned(p.coarseBytes(c)), aligned(p.fineBytes(c))
	r := p.layOver(coarse, c)
	r.keys = r.keys[:0]
	for i, m := range members {
		if form != bareRun {
			copyLane(r.codes, i, m.codes, m.at, words)
			copyLane(r.factors, i, m.factors, m.at, int(distance.Factors))
			copy(fine[i*size:], m.fine[m.at*size:][:size])
		}
		r.keys, r.infos[i] = append(r.keys, m.key(m.at)...), m.infos[m.at]
		r.infos[i].end = uint32(len(r.keys))
	}
	p.newest.Store(r.newest())
	p.coarse.data.Store(&coarse)
	p.fine.data.Store(&fine)
	return p
}

// bytes returns the memory of a new packed run, which may be nil.
func (p *packed) bytes() int64 {
	if p == nil {
		return 0
	}
	return int64(len(*p.coarse.data.Load()) + len(*p.fine.data.Load()))
}

// lanes returns the number of members for which the run has space for one-bit codes.
func (p *packed) lanes() int {
	if p.form == bareRun {
		return 0
	}
	return inGroups(p.rows)
}

// fineBytes returns the size of the fine blob. That of a bare run is a placeholder, since no blob is empty.
func (p *packed) fineBytes(c *coder) int {
	if p.form == bareRun {
		return recordTrailer
	}
	return p.rows * c.recordBytes()
}

// codeBytes returns the size of the centre, codes and factors, with which the coarse blob begins.
func (p *packed) codeBytes(c *coder) int {
	bytes := p.lanes() * (c.size/8 + 4*int(distance.Factors))
	if p.form == centredRun {
		bytes += 4 * c.centreFloats()
	}
	return bytes
}

func (p *packed) coarseBytes(c *coder) int {
	return p.codeBytes(c) + p.rows*int(unsafe.Sizeof(memberInfo{})) + p.keyBytes
}

// layOver returns a run whose arrays alias data, the bytes of p's coarse blob. They are in native byte order, since
// only this node reads them.
func (p *packed) layOver(data []byte, c *coder) (r run) {
	if p.form == centredRun {
		r.centre, data = carve[float32](data, c.centreFloats())
	}
	r.codes, data = carve[uint64](data, p.lanes()*c.size/64)
	r.factors, data = carve[float32](data, p.lanes()*int(distance.Factors))
	r.infos, r.keys = carve[memberInfo](data, p.rows)
	return r
}

// carve returns the first n elements in data, which must be aligned for them, and the bytes that follow.
func carve[T uint64 | float32 | memberInfo](data []byte, n int) ([]T, []byte) {
	var element T
	rest := data[n*int(unsafe.Sizeof(element)):]
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(data))), n), rest
}

// aligned returns n zero bytes at an address that suits a uint64.
func aligned(n int) []byte {
	words := make([]uint64, (n+7)/8)
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(words))), n)
}

package vecindex

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"
)

// A checkpoint of an Ordered is a stream that names the blobs of its packed runs in the Spill, and contains everything
// else. docs/format/vectors.md has its layout.

// NewOrderedFor returns an empty Ordered for [Ordered.Load]. unlisted says that it serves a result of NewUnlisted.
func NewOrderedFor(s Shape, unlisted bool, budget *Room, spill Spill) *Ordered {
	c := newCoder(s)
	c.exact = unlisted
	return newOrdered(c, make([]float32, c.size), budget, spill)
}

func newOrdered(c *coder, centre []float32, budget *Room, spill Spill) *Ordered {
	o := &Ordered{c: c, centre: centre, cache: orderCache{budget: budget, spill: spill}}
	o.replaceChunks(0, 0, []*chunk{{}})
	budget.orders.Add(1)
	return o
}

// UnsavedBytes returns about how much Save would write, to the Spill and to its stream.
func (o *Ordered) UnsavedBytes() (bytes int64) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	for _, c := range o.mu.chunks {
		if bytes += c.unpackedBytes(); c.packed == nil {
			continue
		}
		for _, b := range c.packed.blobs() {
			if b.id.Load() == 0 {
				bytes += int64(len(b.cached()))
			}
		}
	}
	return bytes
}

func (p *packed) blobs() [2]*blob { return [2]*blob{&p.coarse, &p.fine} }

// store puts a blob into the Spill, unless it is there.
func (p *orderCache) store(b *blob) error {
	if b.id.Load() != 0 {
		return nil
	}
	if err := p.spill.Put(p.lastID+1, b.cached()); err != nil {
		return err
	}
	p.lastID++
	b.sum = crc32.Checksum(b.cached(), castagnoli)
	b.id.Store(p.lastID)
	return nil
}

// Save puts all packed runs into the Spill, and writes a checkpoint. That has every Add, End and Renew which returned before
// the call, and perhaps later ones. It stays valid while the Spill keeps what it has when Save returns. Only the
// goroutine that calls Tidy may call Save.
func (o *Ordered) Save(to io.Writer) error {
	for _, p := range o.packedRuns() {
		for _, b := range p.blobs() {
			if err := o.cache.store(b); err != nil {
				return err
			}
		}
	}
	w := checkpointWriter{bufio.NewWriter(to)}
	o.mu.RLock()
	chunks, floor := o.mu.chunks, o.mu.floor // only pack changes the slice
	o.mu.RUnlock()
	_ = binary.Write(w, binary.LittleEndian, o.centre) // Flush reports the error
	w.numbers(floor, o.cache.lastID, uint64(len(o.cache.retired)), uint64(len(chunks)))
	w.numbers(o.cache.retired...)
	for _, c := range chunks {
		o.saveChunk(w, c)
	}
	return w.Flush()
}

func (o *Ordered) saveChunk(w checkpointWriter, c *chunk) {
	o.mu.RLock()
	recent, ends := c.recent, make(map[memberID]uint64, len(c.ends))
	for v, at := range c.ends {
		ends[v] = at
	}
	renewals := make(map[string][]renewal, len(c.renewals))
	for key, all := range c.renewals {
		renewals[key] = slices.Clone(all)
	}
	o.mu.RUnlock()
	w.text(c.from)
	if w.shape(c.packed); c.packed != nil {
		for _, b := range c.packed.blobs() {
			w.numbers(b.id.Load(), uint64(b.sum))
		}
	}
	members := make([]place, recent.len())
	for i := range members {
		members[i] = place{&recent, i}
	}
	added := newPacked(members, o.c, plainRun) // only for its layout, since they are not sorted
	if w.shape(added); added != nil {
		_, _ = w.Write(added.coarse.cached()) // Flush reports the errors
		_, _ = w.Write(added.fine.cached())
	}
	w.numbers(uint64(len(ends)))
	for v, at := range ends {
		w.text(v.key)
		w.numbers(v.created, at)
	}
	w.numbers(uint64(len(renewals)))
	for key, all := range renewals {
		w.text(key)
		w.numbers(uint64(len(all)))
		for _, r := range all {
			w.numbers(r.from, r.to)
		}
	}
}

// Load fills a result of NewOrderedFor from a checkpoint, whose integrity the caller has verified. It reads nothing
// from the Spill. Until it returns, only Size may be called beside it.
func (o *Ordered) Load(from io.Reader) error {
	r := &checkpointReader{in: bufio.NewReader(from)}
	r.err = binary.Read(r.in, binary.LittleEndian, o.centre)
	floor := r.number()
	o.cache.lastID = r.number()
	retired, count := r.number(), r.number()
	for ; retired > 0 && r.err == nil; retired-- {
		o.cache.retired = append(o.cache.retired, r.number())
	}
	var chunks []*chunk
	for ; count > 0 && r.err == nil; count-- {
		c := o.loadChunk(r)
		chunks = append(chunks, c)
		o.cache.count(c.unpackedBytes())
	}
	if r.err != nil {
		return r.err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.replaceChunks(0, len(o.mu.chunks), chunks)
	o.mu.floor = floor
	o.bare.Store(slices.ContainsFunc(chunks, (*chunk).hasBare))
	return nil
}

func (o *Ordered) loadChunk(r *checkpointReader) *chunk {
	c := &chunk{from: r.text(), packed: r.shape()}
	if c.packed != nil {
		for _, b := range c.packed.blobs() {
			b.id.Store(r.number())
			b.sum = uint32(r.number())
		}
	}
	if added := r.shape(); added != nil {
		c.recent = added.layOver(r.bytes(added.coarseBytes(o.c)), o.c)
		c.recent.fine = r.bytes(added.rows * o.c.recordBytes())
	}
	for n := r.number(); n > 0 && r.err == nil; n-- {
		c.end(memberID{key: r.text(), created: r.number()}, r.number())
	}
	for keys := r.number(); keys > 0 && r.err == nil; keys-- {
		for key, n := r.text(), r.number(); n > 0 && r.err == nil; n-- {
			c.addRenewal(key, renewal{r.number(), r.number()})
		}
	}
	return c
}

// checkpointWriter leaves its errors to Flush.
type checkpointWriter struct{ *bufio.Writer }

func (w checkpointWriter) numbers(all ...uint64) {
	for _, n := range all {
		_, _ = w.Write(binary.AppendUvarint(w.AvailableBuffer(), n))
	}
}

func (w checkpointWriter) text(s string) {
	w.numbers(uint64(len(s)))
	_, _ = w.WriteString(s)
}

// shape writes the sizes of a packed run, which may be nil.
func (w checkpointWriter) shape(p *packed) {
	if p == nil {
		w.numbers(0)
		return
	}
	w.numbers(uint64(p.rows), uint64(p.keyBytes), uint64(p.worst)+uint64(p.form))
}

// checkpointReader keeps its first error, and returns zeros after it.
type checkpointReader struct {
	in  *bufio.Reader
	err error
}

func (r *checkpointReader) number() (n uint64) {
	if r.err == nil {
		n, r.err = binary.ReadUvarint(r.in)
	}
	return n
}

func (r *checkpointReader) bytes(n int) []byte {
	data := aligned(n)
	if r.err == nil {
		_, r.err = io.ReadFull(r.in, data)
	}
	return data
}

func (r *checkpointReader) text() string { return string(r.bytes(int(r.number()))) }

func (r *checkpointReader) shape() *packed {
	rows := int(r.number())
	if rows == 0 {
		return nil
	}
	keyBytes, flags := int(r.number()), r.number()
	form := runForm(flags) & (centredRun | bareRun)
	return &packed{rows: rows, keyBytes: keyBytes, worst: memberKind(flags - uint64(form)), form: form}
}

package vecindex

// Warming caches the rows of an index before searches ask for them: on a standby, so that it is fast
// when it is promoted, and after writes. It uses only free space, and evicts nothing. The zero value has
// looked at no row. It is not safe for concurrent use.
type Warming struct {
	// Since is the commit time up to which rows are left to the searches.
	Since uint64

	done    uint64 // the lists of all changes up to this one are warm
	running uint64 // the last change before the pass that is under way; 0 between passes
	next    uint32 // the list at which that goes on
}

// LoadRow is a Load that also returns a function which encodes the row's payload. Its results are valid
// until its next call.
type LoadRow func(key string, since uint64) (v []float32, payload func() []byte, ok bool, err error)

// warmRows is about how many rows a step reads.
const warmRows = 2048

// Step caches some rows of the lists that have changed since the last pass, and reports whether that has
// more to do. An index whose vectors exceed the cache gets fine codes instead.
func (w *Warming) Step(x *Index, load LoadRow) (more bool, err error) {
	if w.running == 0 {
		x.mu.Lock()
		x.catchUp()
		w.running, w.next = x.mu.batch, Plain
		x.mu.Unlock()
	}
	v, m, read := x.published(), x.room.room, 0
	at, _ := v.position(w.next)
	for _, l := range v.lists.from(at) {
		if w.next = l.number; read >= warmRows {
			return true, nil
		}
		if m.Used() > m.limit-2*m.slack() {
			break
		}
		if l.batch <= w.done || l.evicted && w.Since > 0 {
			continue
		}
		n, err := w.warm(v, l, load)
		if read += n; err != nil {
			return false, err
		}
	}
	w.done, w.running = w.running, 0
	return false, nil
}

// warm caches the live rows of a list, and returns how many it has read.
func (w *Warming) warm(v *View, l *list, load LoadRow) (read int, err error) {
	if l.evicted {
		read = l.len()
		if l, _, err = v.resident(l); err != nil {
			return read, err
		}
	}
	m, fine := v.x.room.room, v.exceedsCache()
	for i, r := range l.rows {
		if r.created <= w.Since || r.transient || r.deleted.Load() != Never || r.vector.Load() != nil ||
			fine && (l.number < FirstList || r.fine.Load() != nil || l.packedFine(i, v.c) != nil) {
			continue
		}
		if m.Used() > m.limit-2*m.slack() {
			break
		}
		vector, payload, ok, err := load(r.key, r.created)
		switch read++; {
		case err != nil:
			return read, err
		case !ok || len(vector) != v.c.Dims:
		case fine:
			v.keepFine(r, vector)
		default:
			v.x.room.keep(r, vector)
			v.KeepPayload(Hit{row: r}, payload)
		}
	}
	return read, nil
}

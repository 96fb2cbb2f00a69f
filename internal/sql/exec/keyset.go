package exec

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"sort"

	"github.com/heliosdb/helios/types"
)

// KeySet is a set of keys that may need more memory than there is. New keys are in a table.
// When it is full they go to a file as a run, in the order of their hashes. Of a run, memory
// holds a filter, which answers for most of the keys that are not in it, and the first hash of
// each block, so that a key is looked for in one. Runs of about the same size are merged.
type KeySet struct {
	mem  account
	seed maphash.Seed
	seen map[string]struct{}
	runs []*keyRun // each at least twice as long as the next
	key  []byte    // of the row at hand
}

// NewKeySet makes a set that lasts as long as the statement.
func (env *Env) NewKeySet() *KeySet { return env.run.ledger.newKeySet() }

func (l *ledger) newKeySet() *KeySet {
	return &KeySet{mem: account{l: l}, seed: maphash.MakeSeed(), seen: make(map[string]struct{})}
}

// Add puts a key into the set, and tells whether it was not there.
func (s *KeySet) Add(ctx context.Context, key []byte) (fresh bool, err error) {
	if had, err := s.Has(key); had || err != nil {
		return false, err
	}
	s.seen[string(key)] = struct{}{}
	if err := s.mem.grow(int64(len(key)) + seenBytes); err != nil {
		return false, err
	}
	if s.mem.full() && len(s.seen) >= leastRun {
		return true, s.flush(ctx)
	}
	return true, nil
}

// fresh gives the rows of a batch that were not in the set, and adds them.
func (s *KeySet) fresh(ctx context.Context, batch []types.Row) ([]types.Row, error) {
	var out []types.Row
	for _, row := range batch {
		s.key = hashKey(s.key[:0], row)
		fresh, err := s.Add(ctx, s.key)
		if err != nil {
			return nil, err
		}
		if fresh {
			out = append(out, row)
		}
	}
	return out, nil
}

// Has tells whether a key is in the set.
func (s *KeySet) Has(key []byte) (bool, error) {
	if _, ok := s.seen[string(key)]; ok || len(s.runs) == 0 {
		return ok, nil
	}
	hash := maphash.Bytes(s.seed, key)
	for _, r := range s.runs {
		if had, err := r.has(hash, key); had || err != nil {
			return had, err
		}
	}
	return false, nil
}

// leastRun is how many keys a run has at least: filters of many runs may fill the memory of
// an operator by themselves.
const leastRun = 256

// flush makes a run of the keys in memory, and merges it with those that are not much longer.
func (s *KeySet) flush(ctx context.Context) error {
	keys := make([]keyed, 0, len(s.seen))
	for key := range s.seen {
		keys = append(keys, s.keyed([]byte(key)))
	}
	slices.SortFunc(keys, compareHashed)
	s.seen = make(map[string]struct{})
	n := len(keys)
	var in keyedRows = &keyedSlice{rows: keys}
	var merged []*keyRun
	for i := len(s.runs) - 1; i >= 0 && s.runs[i].tape.rows < int64(2*n); i-- {
		merged = append(merged, s.runs[i])
		n += int(s.runs[i].tape.rows)
	}
	if len(merged) > 0 {
		tapes := make([]*tape, len(merged))
		for i, r := range merged {
			tapes[i] = r.tape
		}
		m := runMerger{compare: compareHashed, restore: func(row types.Row) (keyed, error) { return s.keyed(row[0].AsBytes()), nil }}
		var err error
		if in, err = m.merge(ctx, tapes, in); err != nil {
			return err
		}
	}
	run, err := s.write(ctx, in, n)
	if err != nil {
		return err
	}
	s.runs = s.runs[:len(s.runs)-len(merged)]
	for _, r := range merged {
		err = errors.Join(err, r.file.close())
	}
	s.runs = append(s.runs, run)
	s.mem.close()
	for _, r := range s.runs {
		err = errors.Join(err, s.mem.grow(r.memory()))
	}
	return err
}

// keyed gives a key with its hash, by which runs are sorted.
func (s *KeySet) keyed(key []byte) keyed {
	return keyed{keys: types.Row{types.Int(int64(maphash.Bytes(s.seed, key)))}, row: types.Row{types.Bytes(key)}}
}

func compareHashed(a, b keyed) int {
	return cmp.Or(cmp.Compare(uint64(a.keys[0].AsInt()), uint64(b.keys[0].AsInt())), bytes.Compare(a.row[0].AsBytes(), b.row[0].AsBytes()))
}

// write makes a run of n sorted keys.
func (s *KeySet) write(ctx context.Context, in keyedRows, n int) (*keyRun, error) {
	r := &keyRun{file: s.mem.l.newSpill(), filter: make([]uint64, (n*filterBits+63)/64)}
	r.file.block = smallestBlock
	r.tape = r.file.newTape()
	for {
		k, ok, err := in.next(ctx)
		if err == nil && !ok {
			return r, r.tape.end()
		}
		if err != nil {
			return nil, errors.Join(err, r.file.close())
		}
		hash := uint64(k.keys[0].AsInt())
		if r.tape.begun == r.tape.rows { // the first of a block
			r.firsts = append(r.firsts, hash)
		}
		r.note(hash)
		if err := r.tape.add(k.row); err != nil {
			return nil, errors.Join(err, r.file.close())
		}
	}
}

// close forgets all keys.
func (s *KeySet) close() (err error) {
	for _, r := range s.runs {
		err = errors.Join(err, r.file.close())
	}
	s.seen, s.runs = nil, nil
	s.mem.close()
	return err
}

// keyRun is sorted keys in a file.
type keyRun struct {
	file   *spill
	tape   *tape
	firsts []uint64 // hash of the first key of each block
	filter []uint64 // a Bloom filter
	at     int      // the block that was read last
	rows   []types.Row
}

const (
	filterBits   = 10 // for each key
	filterHashes = 5
)

func (r *keyRun) memory() int64 { return int64(8*(len(r.firsts)+len(r.filter))) + smallestBlock }

// bits gives the places of a key in the filter. Its two hashes are the halves of one.
func (r *keyRun) bits(hash uint64) (places [filterHashes]uint64) {
	size, step := uint64(64*len(r.filter)), hash>>32|1
	for i := range places {
		places[i] = hash % size
		hash += step
	}
	return places
}

func (r *keyRun) note(hash uint64) {
	for _, b := range r.bits(hash) {
		r.filter[b/64] |= 1 << (b % 64)
	}
}

func (r *keyRun) has(hash uint64, key []byte) (bool, error) {
	for _, b := range r.bits(hash) {
		if r.filter[b/64]>>(b%64)&1 == 0 {
			return false, nil
		}
	}
	// The keys of one hash may begin in one block and end in the next.
	for at := max(0, sort.Search(len(r.firsts), func(i int) bool { return r.firsts[i] >= hash })-1); at < len(r.firsts) && r.firsts[at] <= hash; at++ {
		if r.rows == nil || r.at != at {
			rows, err := r.tape.load(at)
			if err != nil {
				return false, err
			}
			r.at, r.rows = at, rows
		}
		if slices.ContainsFunc(r.rows, func(row types.Row) bool { return bytes.Equal(row[0].AsBytes(), key) }) {
			return true, nil
		}
	}
	return false, nil
}

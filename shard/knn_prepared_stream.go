package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vecindex"
)

// preparedRows streams the rows that prepared transactions have written, when they are too many to hold. That is so
// while a large commit is resolved part by part. As with ownRows, the search skips their keys in the index, and returns
// the versions that its snapshot sees after its hits. So its work follows the size of the commit, and not of the table.
type preparedRows struct {
	n       *vectorSearch
	parts   [][]string      // the keys of each transaction or part, ascending; they belong to the index's view
	found   vecindex.Found  // the result of the index search
	handled map[string]bool // keys that the search has read by itself

	part, at int         // of the next key
	reader   *txn.Reader // nil before the first batch
	steps    uint
}

// has reports whether a key, which lacks the table's prefix, is among the rows. A nil p has none.
func (p *preparedRows) has(key string) bool { return p != nil && inAny(p.parts, key) }

func inAny(parts [][]string, key string) bool {
	return slices.ContainsFunc(parts, func(keys []string) bool {
		if key < keys[0] || key > keys[len(keys)-1] {
			return false
		}
		_, found := slices.BinarySearch(keys, key)
		return found
	})
}

// nextKey returns the next key that the search has to read, and each only once. ok is false at the end.
func (p *preparedRows) nextKey() (key string, ok bool) {
	for ; p.part < len(p.parts); p.part, p.at = p.part+1, 0 {
		for keys := p.parts[p.part]; p.at < len(keys); {
			key, p.at = keys[p.at], p.at+1
			if p.n.units.has(unitOfKey(key)) && !p.handled[key] && !inAny(p.parts[:p.part], key) && !p.n.own.has(key) {
				return key, true
			}
		}
	}
	return "", false
}

// next returns the next rows that pass the filter and may be among the nearest, or none at the end.
func (p *preparedRows) next(ctx context.Context) (rows []types.Row, _ error) {
	n := p.n
	if p.reader == nil {
		p.reader = n.s.view().ScatteredReader()
	}
	prefix := tablecodec.TablePrefix(n.t.Rel.StorageID())
	for size := 0; len(rows) < batchRows && size < batchBytes; {
		key, ok := p.nextKey()
		if !ok {
			break
		}
		p.steps++
		if err := checkScan(ctx, p.steps); err != nil {
			return nil, err
		}
		stored, ok, err := p.reader.Get(append(slices.Clip(prefix), key...))
		var row types.Row
		if ok && err == nil {
			row, ok, err = n.streamedRow(p.found, stored, unitOfKey(key))
		}
		if err != nil {
			return nil, sqlError(err)
		}
		if ok {
			rows, size = append(rows, row), size+len(stored.Value)
		}
	}
	if n.own != nil {
		return rows, n.own.err
	}
	return rows, nil
}

// close ends the stream. p may be nil.
func (p *preparedRows) close() error {
	if p == nil || p.reader == nil {
		return nil
	}
	reader := p.reader
	p.reader, p.part = nil, len(p.parts)
	return reader.Close()
}

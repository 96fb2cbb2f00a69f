package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/cluster"
)

// A page holds the owners of those cells of a table whose numbers differ in the low byte alone.
// Page 0 exists for every table and also holds its generation. See docs/format/control.md.
const (
	pagePrefix = mapKey + "/"
	pageFormat = 1
	pageBits   = 8
)

// pageID names a page. Its text, "table/page", is the end of its key.
type pageID struct{ table, page uint32 }

func (id pageID) key() string { return pagePrefix + id.String() }

func (id pageID) String() string { return fmt.Sprintf("%d/%d", id.table, id.page) }

// MarshalText lets a pageID be the key of a JSON object.
func (id pageID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (id *pageID) UnmarshalText(text []byte) error {
	first, second, _ := strings.Cut(string(text), "/")
	table, tableErr := strconv.ParseUint(first, 10, 32)
	page, pageErr := strconv.ParseUint(second, 10, 32-pageBits)
	*id = pageID{uint32(table), uint32(page)}
	return errors.Join(tableErr, pageErr)
}

// tablePages are the encoded pages of one table by their numbers.
type tablePages map[uint32][]byte

// encodePages splits the cells of a table, which are in ascending order, into pages.
func encodePages(set cluster.CellSet) tablePages {
	pages := tablePages{0: binary.AppendUvarint([]byte{pageFormat}, set.Generation)}
	for _, c := range set.Cells {
		number := c.Cell >> pageBits
		page := pages[number]
		if page == nil {
			page = []byte{pageFormat}
		}
		page = binary.AppendUvarint(append(page, byte(c.Cell)), uint64(c.Shard))
		page = binary.AppendUvarint(page, uint64(c.Epoch))
		pages[number] = binary.AppendUvarint(page, uint64(c.To)<<2|uint64(c.State))
	}
	return pages
}

// decodePages is the inverse of encodePages.
func decodePages(pages tablePages) (set cluster.CellSet, err error) {
	if pages[0] == nil {
		return set, errors.New("page 0 is missing")
	}
	for _, number := range slices.Sorted(maps.Keys(pages)) {
		r := pageReader{rest: pages[number]}
		if format := r.byte(); format != pageFormat {
			return set, fmt.Errorf("page %d has format %d", number, format)
		}
		if number == 0 {
			set.Generation = r.uvarint(math.MaxUint64)
		}
		for len(r.rest) > 0 {
			c := cluster.CellOwner{Cell: number<<pageBits | uint32(r.byte())}
			c.Shard, c.Epoch = cluster.ShardID(r.uvarint(math.MaxUint16)), uint32(r.uvarint(math.MaxUint32))
			move := r.uvarint(math.MaxUint16<<2 | 3)
			c.To, c.State = cluster.ShardID(move>>2), cluster.OwnerState(move&3)
			set.Cells = append(set.Cells, c)
		}
		if r.damaged {
			return set, fmt.Errorf("page %d cannot be decoded", number)
		}
	}
	return set, nil
}

// pageReader takes fields off a page. After one that is missing or out of range it is damaged and empty.
type pageReader struct {
	rest    []byte
	damaged bool
}

func (r *pageReader) byte() byte {
	if len(r.rest) == 0 {
		r.damaged = true
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

func (r *pageReader) uvarint(limit uint64) uint64 {
	v, size := binary.Uvarint(r.rest)
	if size <= 0 || v > limit {
		r.rest, r.damaged = nil, true
		return 0
	}
	r.rest = r.rest[size:]
	return v
}

// pageChanges are new values of pages; an empty value deletes its page.
type pageChanges map[pageID][]byte

// compare adds the changes that turn one set of a table's pages into another.
func (c pageChanges) compare(table uint32, old, next tablePages) {
	for number, page := range next {
		if !slices.Equal(page, old[number]) {
			c[pageID{table, number}] = page
		}
	}
	for number := range old {
		if next[number] == nil {
			c[pageID{table, number}] = []byte{}
		}
	}
}

// changedPages returns the changes between two maps. It encodes only the tables that differ.
func changedPages(old, next *cluster.Map) pageChanges {
	changes, kept := pageChanges{}, 0
	for table, set := range next.CellSets {
		before, existed := old.CellSets[table]
		if !existed {
			changes.compare(table, nil, encodePages(set))
			continue
		}
		if kept++; !before.Equal(set) {
			changes.compare(table, encodePages(before), encodePages(set))
		}
	}
	if kept == len(old.CellSets) {
		return changes
	}
	for table, set := range old.CellSets {
		if _, stays := next.CellSets[table]; !stays {
			changes.compare(table, encodePages(set), nil)
		}
	}
	return changes
}

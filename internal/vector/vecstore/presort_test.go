package vecstore

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/shard/extsort"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// diskHost is a Host that only knows its free space.
type diskHost struct {
	Host
	spare int64
}

func (h diskHost) SpareBytes() int64 { return h.spare }

// TestPresortEnds checks what follows the end of a presort: only one that has supplied codes may be repeated at once.
func TestPresortEnds(t *testing.T) {
	for name, c := range map[string]struct {
		hasCode, taken bool
		spare          int64
		delayed        bool
	}{
		"all codes taken": {hasCode: true, taken: true},
		"no code":         {taken: true, delayed: true},
		"disk filling up": {hasCode: true, spare: -1, delayed: true},
	} {
		o := &openIndex{index: vecindex.New(vecindex.Shape{Metric: distance.L2, Dims: 3}, vecindex.NewRoom(1<<20), nil)}
		s := presorter{current: &presort{of: o, sorter: extsort.New(1<<20, nil)}}
		if c.hasCode {
			if err := s.current.sorter.Add([]byte("\x00\x00\x00\x05row"), make([]byte, 9)); err != nil {
				t.Fatal(err)
			}
		}
		if c.taken {
			if err := s.current.codes(5, func(string, uint64, []byte) {}); err != nil {
				t.Fatal(err)
			}
		}
		codes, scanning, err := s.prepare(diskHost{spare: c.spare}, o, nil, &tablecodec.Index{Index: &catalog.Index{}})
		if codes != nil || scanning || err != nil || s.current != nil {
			t.Errorf("%s: the presort goes on: %v", name, err)
		}
		if delayed := o.presortAfter.After(time.Now()); delayed != c.delayed {
			t.Errorf("%s: the next presort is delayed: %v", name, delayed)
		}
	}
}

package vecindex

import (
	"iter"
	"slices"
)

// lists holds the lists of a view: Void, Plain, and then those with a centre, ascending by number. Views
// share its pages, so a change of one row copies only one page.
type lists struct {
	numbers []uint32 // shared like the centres
	pages   []*page
}

type page struct {
	lists [pageLists]*list
	batch uint64 // the change that made this version
}

const pageLists = 31

func (s *lists) len() int { return len(s.numbers) }

func (s *lists) at(i int) *list { return s.pages[i/pageLists].lists[i%pageLists] }

// from yields the lists from position first on, with indexes relative to first.
func (s *lists) from(first int) iter.Seq2[int, *list] {
	return func(yield func(int, *list) bool) {
		for i := first; i < s.len(); i++ {
			if !yield(i-first, s.at(i)) {
				return
			}
		}
	}
}

// set replaces the list at a position. batch is the number of the current change; the list's page is copied first
// unless that change has already copied it. The slice of pages must be private to the change.
func (s *lists) set(i int, l *list, batch uint64) {
	p := &s.pages[i/pageLists]
	if (*p).batch != batch {
		*p = &page{lists: (*p).lists, batch: batch}
	}
	(*p).lists[i%pageLists] = l
}

// insert adds a list at a position. The slices of pages and numbers must be private to the change.
func (s *lists) insert(at int, l *list, batch uint64) {
	if s.len() == len(s.pages)*pageLists {
		s.pages = append(s.pages, &page{batch: batch})
	}
	for i := s.len(); i > at; i-- {
		s.set(i, s.at(i-1), batch)
	}
	s.set(at, l, batch)
	s.numbers = slices.Insert(s.numbers, at, l.number)
}

// remove deletes the list at a position, under the same conditions as insert.
func (s *lists) remove(at int, batch uint64) {
	s.numbers = slices.Delete(s.numbers, at, at+1)
	for i := at; i < s.len(); i++ {
		s.set(i, s.at(i+1), batch)
	}
	s.set(s.len(), nil, batch)
}

// anyOpen reports whether any list with a centre accepts new entries.
func (s *lists) anyOpen() bool {
	for _, l := range s.from(int(FirstList)) {
		if l.open {
			return true
		}
	}
	return false
}

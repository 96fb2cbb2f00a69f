package tsearch

import (
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tebeka/snowball"
)

// stemmer stems the words of one language by Snowball 2.2, the version of PostgreSQL 15. Stored
// tsvectors and indexes depend on its output, so another version is a change of format. It is safe
// for concurrent use.
type stemmer struct {
	language string
	mu       struct {
		sync.Mutex
		idle []*snowball.Stemmer // they hold C memory, which a sync.Pool would leak
	}
}

// recentStems is a direct-mapped cache for all languages. Few words make up most of any text.
var (
	recentStems [1 << 15]atomic.Pointer[stemmed]
	stemSeed    = maphash.MakeSeed()
)

type stemmed struct {
	by         *stemmer
	word, stem string
}

const cachedWordBytesMax = 32

func (s *stemmer) stem(word string) string {
	slot := &recentStems[maphash.String(stemSeed, word)%uint64(len(recentStems))]
	if known := slot.Load(); known != nil && known.by == s && known.word == word {
		return known.stem
	}
	worker := s.acquire()
	defer s.release(worker)
	stem := worker.Stem(word)
	if len(word) <= cachedWordBytesMax {
		slot.Store(&stemmed{s, strings.Clone(word), stem})
	}
	return stem
}

func (s *stemmer) acquire() (worker *snowball.Stemmer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.mu.idle); n > 0 {
		worker, s.mu.idle = s.mu.idle[n-1], s.mu.idle[:n-1]
		return worker
	}
	worker, err := snowball.New(s.language)
	if err != nil {
		panic("tsearch: " + err.Error()) // every configuration's language is compiled in
	}
	return worker
}

func (s *stemmer) release(worker *snowball.Stemmer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.idle = append(s.mu.idle, worker)
}

package walsender

import (
	"sort"
	"sync"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
)

const (
	// rowSlack is how far below its commit a row lies if nothing crowds it: a quarter of a millisecond,
	// which leaves room for 32,768 rows of the commits that follow at once.
	rowSlack = 1 << 16
	// overflowLag is how far below its commit the rows begin that do not fit there: about a minute.
	overflowLag = 1 << 34
	// unconfirmedMax bounds the commits whose positions are remembered. A client that confirms an earlier
	// one may see other positions for the next few rows after it reconnects.
	unconfirmedMax = 1 << 18
)

// positions gives each row of a slot an LSN of its own below its commit's, although commits can be only 4
// apart. Clients resume and deduplicate by it, so it is the same at every reading from the slot's position.
//
// Rows take ascending odd positions, also across commits. A commit that does not fit between the last row
// and its own LSN takes even ones, which ascend likewise.
type positions struct {
	first uint64 // of the current commit's first message; its rows follow in steps of 2

	mu struct {
		sync.Mutex
		last        history.RowLSNs
		unconfirmed []placed // oldest first
	}
}

// placed is the state behind one commit.
type placed struct {
	at   hlc.Timestamp
	last history.RowLSNs
}

// place chooses the positions of the next commit, which has at most so many rows.
func (p *positions) place(at hlc.Timestamp, rows int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	commit, size, last := feed.CommitLSN(at), 2*uint64(rows), &p.mu.last
	if p.first = max(last.Odd+2, commit-min(commit, size+rowSlack)) | 1; p.first+size < commit {
		last.Odd = p.first + size
	} else {
		p.first = max(last.Even+2, commit-min(commit, overflowLag))
		last.Even = p.first + size
	}
	if len(p.mu.unconfirmed) == unconfirmedMax {
		p.mu.unconfirmed = p.mu.unconfirmed[1:]
	}
	p.mu.unconfirmed = append(p.mu.unconfirmed, placed{at, *last})
}

// behind returns the state behind the commits up to a timestamp, and forgets the earlier ones. It is zero
// if no such commit is known.
func (p *positions) behind(at hlc.Timestamp) history.RowLSNs {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := sort.Search(len(p.mu.unconfirmed), func(i int) bool { return p.mu.unconfirmed[i].at > at })
	if n == 0 {
		return history.RowLSNs{}
	}
	p.mu.unconfirmed = p.mu.unconfirmed[n-1:]
	return p.mu.unconfirmed[0].last
}

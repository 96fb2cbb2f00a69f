package ha

import "github.com/heliosdb/helios/wal"

// forkPoint returns the LSN up to which two logs agree, given each log's term starts and end. It finds the last
// term that both logs have, and returns where that term ends in the log that has less of it. A term has one
// primary, so it begins at the same LSN in both logs, unless a control store lost the term and issued it again.
// Then ok is false, and fork covers only the common terms before that one.
func forkPoint(mine []wal.TermStart, myEnd wal.LSN, theirs []wal.TermStart, theirEnd wal.LSN) (fork wal.LSN, ok bool) {
	i, j := 0, 0
	for i < len(mine) && j < len(theirs) {
		a, b := mine[i], theirs[j]
		switch {
		case a.Term < b.Term:
			i++
		case a.Term > b.Term:
			j++
		case a.LSN != b.LSN:
			return min(fork, a.LSN, b.LSN), false
		default:
			fork = min(termEnd(mine, i, myEnd), termEnd(theirs, j, theirEnd))
			i, j = i+1, j+1
		}
	}
	return fork, true
}

func termEnd(terms []wal.TermStart, i int, end wal.LSN) wal.LSN {
	if i+1 < len(terms) {
		return terms[i+1].LSN
	}
	return end
}

// termBelow is the term of the last record below an LSN, 0 if there is none.
func termBelow(terms []wal.TermStart, lsn wal.LSN) (term uint32) {
	for _, t := range terms {
		if t.LSN < lsn {
			term = t.Term
		}
	}
	return term
}

// termStart is where the term of the last record below an LSN begins.
func termStart(terms []wal.TermStart, lsn wal.LSN) (start wal.LSN) {
	for _, t := range terms {
		if t.LSN < lsn {
			start = t.LSN
		}
	}
	return start
}

func lastTerm(terms []wal.TermStart) uint32 {
	if len(terms) == 0 {
		return 0
	}
	return terms[len(terms)-1].Term
}

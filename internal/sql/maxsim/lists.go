package maxsim

import (
	"math"
	"sync"
)

// Document is a row's sketch, and the key of its index entry, of which the sketch is a part. Nobody
// modifies them.
type Document struct{ Sketch, Key []byte }

// Lists is an inverted file over the vectors of documents, as in PLAID (arXiv 2205.09707): each centre
// lists the documents that have a vector near it. It is made from sketches alone. Documents are never
// removed. It is safe for concurrent use.
type Lists struct {
	quantizer quantizer

	mu struct {
		sync.RWMutex
		documents []Document
		members   [][]uint32 // by centre, positions in documents
		longest   []float32  // by centre, the greatest length of its vectors
	}
}

// centresPerRoot times the root of the number of vectors is the number of centres. Ranking the centres
// and estimating the documents of a few lists then both grow with that root.
const centresPerRoot = 16

// Bytes is about the memory that the document takes in Lists.
func (d Document) Bytes() int64 {
	const header, member = 128, 8
	return int64(header + len(d.Key) + member*len(d.Sketch)/vectorBytes)
}

// NewLists trains centres on documents, of which there is at least one, and adds them. No sketch is empty.
// It returns the error of check, which it calls now and then.
func NewLists(documents []Document, check func() error) (*Lists, error) {
	vectors := 0
	for _, d := range documents {
		vectors += len(d.Sketch) / vectorBytes
	}
	centres := int(centresPerRoot * math.Sqrt(float64(vectors)))
	var sample []signs
	seen, wanted := 0, min(vectors, samplePerCentre*centres)
	for _, d := range documents {
		for s := d.Sketch; len(s) >= vectorBytes; s = s[vectorBytes:] {
			if seen++; len(sample) < seen*wanted/vectors {
				sample = append(sample, signsOf(s))
			}
		}
	}
	l := &Lists{quantizer: newQuantizer(sample, centres)}
	l.mu.members, l.mu.longest = make([][]uint32, len(l.quantizer.centres)), make([]float32, len(l.quantizer.centres))
	for _, d := range documents {
		if err := check(); err != nil {
			return nil, err
		}
		l.Add(d)
	}
	return l, nil
}

// Add lists a document whose sketch is not empty.
func (l *Lists) Add(d Document) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := uint32(len(l.mu.documents))
	l.mu.documents = append(l.mu.documents, d)
	for s := d.Sketch; len(s) >= vectorBytes; s = s[vectorBytes:] {
		centre := l.quantizer.assign(signsOf(s))
		if members := l.mu.members[centre]; len(members) == 0 || members[len(members)-1] != at {
			l.mu.members[centre] = append(members, at)
		}
		l.mu.longest[centre] = max(l.mu.longest[centre], lengthOf(s[signBytes], s[signBytes+1]))
	}
}

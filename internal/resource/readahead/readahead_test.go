package readahead

import "testing"

const batches, most = 6, 1 << 20

func init() { share = func() int64 { return 24 << 20 } }

// fill returns the size of a reader's next batch.
func fill(p *Part) (bytes int) {
	for !p.IsFull(bytes, most, batches) {
		bytes += leastBytes
	}
	return bytes
}

// TestStalledReadersStayWithinTheShare has ten times as many readers as fit fill their batches, one after another.
func TestStalledReadersStayWithinTheShare(t *testing.T) {
	readers, sum := make([]Part, 10*share()/batches/most), int64(0)
	for i := range readers {
		size := fill(&readers[i])
		if sum += int64(size-leastBytes) * batches; i == 0 && size < most {
			t.Errorf("a lone reader has batches of %d bytes", size)
		}
	}
	if sum > share() {
		t.Errorf("%d readers hold %d bytes beyond their least, with a share of %d", len(readers), sum, share())
	}
	for i := range readers {
		readers[i].End()
		readers[i].End()
	}
	if left := held.Load(); left != 0 {
		t.Errorf("%d bytes are left", left)
	}
}

// TestRunningReadersDivideTheShare lets readers take several batches in rotation.
func TestRunningReadersDivideTheShare(t *testing.T) {
	readers := make([]Part, 4*share()/batches/most)
	for range 50 {
		for i := range readers {
			fill(&readers[i])
		}
	}
	for i := range readers {
		if size := fill(&readers[i]); size < most/8 || size > most/2 {
			t.Fatalf("reader %d of %d has batches of %d bytes", i, len(readers), size)
		}
	}
	for i := range readers {
		readers[i].End()
	}
}

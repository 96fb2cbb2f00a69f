package router

import "testing"

// TestStreamsDivideTheReadAhead sums the largest batches of a number of streams, and of ten times that.
func TestStreamsDivideTheReadAhead(t *testing.T) {
	batches := int64(streamAhead + 2)
	fitting := int(readAheadShare() / batches / int64(streamBytes))
	for _, count := range []int{fitting, 10 * fitting} {
		streams := make([]readAhead, count)
		for i := range streams {
			streams[i].isFull(streamBytesLeast)
		}
		size := streamBytesLeast
		for !streams[0].isFull(size) {
			size += streamBytesLeast
		}
		if held := int64(size-streamBytesLeast) * batches * int64(count); held > readAheadShare() || count == fitting && size < streamBytes/2 {
			t.Errorf("%d streams have batches of %d bytes, with a share of %d", count, size, readAheadShare())
		}
		for i := range streams {
			streams[i].end()
		}
	}
}

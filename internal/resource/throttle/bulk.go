package throttle

// bulkNoted belongs to the process, like the processors that its receiver shares out.
var bulkNoted = make(chan struct{}, 1)

// NoteBulk reports that the process runs bulk work: a loop that keeps a processor for longer than a
// short statement should wait. Such loops call it at least once a second. It never blocks.
func NoteBulk() {
	select {
	case bulkNoted <- struct{}{}:
	default:
	}
}

// BulkNoted is ready once NoteBulk has been called since the last receive.
func BulkNoted() <-chan struct{} { return bulkNoted }

package storage

import "testing"

// TestEncodeOfDecodedBatch has the race detector check that Encode only reads a record's bytes.
func TestEncodeOfDecodedBatch(t *testing.T) {
	var b Batch
	b.PutMeta([]byte("key"), []byte("value"))
	record := b.Encode()
	decoded, err := DecodeBatch(record)
	if err != nil {
		t.Fatal(err)
	}
	sent := make(chan string)
	go func() { sent <- string(record) }()
	if encoded := decoded.Encode(); string(encoded) != <-sent {
		t.Errorf("the batch encodes as %q, want its record", encoded)
	}
}

package node

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestEncryptedFile reads at offsets that are no block boundaries, and looks for the text on the disk.
func TestEncryptedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "spill")
	plain, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := encryptFile(plain)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want := bytes.Repeat([]byte("a resident "), 20_000)
	for part := range slices.Chunk(want, encryptBytes+7) {
		if _, err := f.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	for _, at := range []int{0, 1, 16, encryptBytes - 3, len(want) - 100} {
		got := make([]byte, 100)
		if _, err := f.ReadAt(got, int64(at)); err != nil || !bytes.Equal(got, want[at:at+100]) {
			t.Errorf("at %d: read %q, %v", at, got, err)
		}
	}
	if stored, err := os.ReadFile(path); err != nil || len(stored) != len(want) || bytes.Contains(stored, []byte("resident")) {
		t.Errorf("the file has %d bytes, or shows the text: %v", len(stored), err)
	}
}

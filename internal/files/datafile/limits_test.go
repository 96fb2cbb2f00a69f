package datafile

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// TestLargeManifest reads a manifest of the size that an export of two million parts has.
func TestLargeManifest(t *testing.T) {
	folder := t.TempDir() + string(filepath.Separator)
	text := append(bytes.Repeat([]byte{' '}, 65<<20), `{"format":1,"rows":7}`...)
	if err := os.WriteFile(folder+ManifestName, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if m, err := readManifest(t.Context(), folder, false); err != nil || m.Rows != 7 {
		t.Errorf("got %+v, %v; want 7 rows", m, err)
	}
}

package postgres

import (
	"os"
	"path/filepath"
	"testing"
)

func TestInstalled(t *testing.T) {
	for _, c := range []struct {
		servers []string
		want    string
	}{
		{nil, "15"},
		{[]string{"17"}, "17"},
		{[]string{"15", "17"}, "15"},
		{[]string{"16", "17", "9.6"}, "17"},
		{[]string{"13"}, "15"}, // too old for the tests, which are skipped
	} {
		root := t.TempDir()
		for _, version := range c.servers {
			if err := os.MkdirAll(filepath.Join(root, version, "bin", "initdb"), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := installed(root), filepath.Join(root, c.want, "bin"); got != want {
			t.Errorf("of %v: got %s, want %s", c.servers, got, want)
		}
	}
}

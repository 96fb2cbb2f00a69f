package extsort

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestSorts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "runs")
	rapid.Check(t, func(t *rapid.T) {
		keys := rapid.SliceOf(rapid.StringMatching(`i?(shared prefix)?[\x00ab]{0,12}`)).Draw(t, "keys")
		s := New(rapid.IntRange(1, 2000).Draw(t, "runBytes"), func() (File, error) { return os.Create(path) })
		defer s.Close()
		for _, key := range keys {
			if err := s.Add([]byte(key), []byte(key+key)); err != nil {
				t.Fatal(err)
			}
		}
		var got []string
		err := s.Each(func(key, value []byte) error {
			if got = append(got, string(key)); string(value) != string(key)+string(key) {
				t.Fatalf("key %q has value %q", key, value)
			}
			return nil
		})
		if slices.Sort(keys); err != nil || !slices.Equal(got, keys) {
			t.Fatalf("got %q, %v; want %q", got, err, keys)
		}
	})
}

package storage

import "testing"

func TestOpenFiles(t *testing.T) {
	for _, c := range []struct {
		cacheBytes  int64
		descriptors uint64
		want        int
	}{
		{128 << 20, 0, openFilesMin},
		{128 << 20, 20_000, 10_000},
		{128 << 20, 1<<64 - 1, 16 << 10},
		{1 << 20, 20_000, openFilesMin},
		{128 << 20, 1024, 512},
	} {
		if got := openFiles(c.cacheBytes, c.descriptors); got != c.want {
			t.Errorf("%+v: %d files", c, got)
		}
	}
	if descriptorLimit() == 0 {
		t.Error("the limit of descriptors is unknown")
	}
}

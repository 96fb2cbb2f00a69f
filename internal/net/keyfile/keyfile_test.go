package keyfile

import (
	"io/fs"
	"syscall"
	"testing"
	"testing/fstest"
)

func TestPrivate(t *testing.T) {
	for _, c := range []struct {
		owner uint32
		mode  fs.FileMode
		want  bool
	}{
		{1000, 0o600, true},
		{1000, 0o640, false},
		{0, 0o440, true},
		{0, 0o640, true},
		{0, 0o660, false},
		{0, 0o604, false},
	} {
		info, err := fstest.MapFS{"key": {Mode: c.mode, Sys: &syscall.Stat_t{Uid: c.owner}}}.Stat("key")
		if err != nil {
			t.Fatal(err)
		}
		if got := Private(info); got != c.want {
			t.Errorf("owner %d, mode %o: got %t, want %t", c.owner, c.mode, got, c.want)
		}
	}
}

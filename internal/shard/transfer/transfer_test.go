package transfer

import (
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		create := func(dir string) error { return fs.MkdirAll(dir, 0o700) }
		expect := func(when string, err error, want int) {
			t.Helper()
			if names, _ := fs.List("data/" + OutgoingDir); err != nil || len(names) != want {
				t.Fatalf("%s: checkpoints %v, want %d; %v", when, names, want, err)
			}
		}
		c, err := OpenCheckpoints(fs, "data")
		expect("at first", err, 0)
		old, err := c.Begin("b", create)
		expect("during a backup", err, 1)
		snapshot, err := c.Begin("b", create)
		expect("during its successor", err, 1)

		c, err = OpenCheckpoints(fs, "data")
		expect("after a restart", errors.Join(err, c.Expire(false)), 1)
		if c.Find("b", snapshot) == "" || c.Find("b", old) != "" || c.Find("c", snapshot) != "" || c.Lowest(100) != 0 {
			t.Error("a restart has changed what can be resumed")
		}
		c.RetainLog("b", 70)
		expect("on a cramped disk", c.Expire(true), 0)
		if c.Lowest(100) != 70 {
			t.Errorf("the log is kept from %v", c.Lowest(100))
		}
		if _, err := c.Begin("b", create); !errors.Is(err, ErrEvicted) {
			t.Errorf("a second checkpoint after an eviction: %v", err)
		}
		_, err = c.Begin("c", create)
		expect("for another standby", err, 1)
		time.Sleep(keepInterrupted + time.Second)
		if expect("after it is abandoned", c.Expire(false), 0); c.Lowest(100) != 100 {
			t.Error("an abandoned backup retains log")
		}
	})
}

// TestFormat1 reads the file in testdata, which is never rewritten.
func TestFormat1(t *testing.T) {
	got, _ := ReadProgress(vfs.Default, "testdata")
	if want := (Progress{Source: "s1a", Snapshot: 1<<63 - 1, At: 4096, Next: []byte("key")}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

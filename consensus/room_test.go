package consensus

import (
	"bytes"
	"testing"
	"time"
)

// TestStoreMakesRoom holds that a store which has outgrown its quota by values long overwritten takes
// writes again by itself.
func TestStoreMakesRoom(t *testing.T) {
	s, err := OpenEmbedded(t.Context(), Options{
		Name: "o1", Cluster: "test", Dir: t.TempDir(), Listen: "127.0.0.1:0", ListenPeers: "127.0.0.1:0", quota: 8 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	value := bytes.Repeat([]byte("x"), 1<<20)
	var rev int64
	for n := 0; err == nil; n++ {
		if n == 100 {
			t.Fatal("there is no end to the store")
		}
		rev, err = s.Swap(t.Context(), Put("large", value, rev))
		s.server.Server.Backend().ForceCommit() // the quota counts only committed batches, of which there is one a second
	}
	t.Log(err)
	for began := time.Now(); err != nil; time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			t.Fatalf("still no writes: %v", err)
		}
		_, err = s.Swap(t.Context(), Put("small", []byte("y"), 0))
	}
}

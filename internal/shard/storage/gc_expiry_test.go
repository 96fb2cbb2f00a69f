package storage

import (
	"bytes"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestOnlySelectedKeysExpire checks that a store gives no key a meaning by itself.
func TestOnlySelectedKeysExpire(t *testing.T) {
	event, other := []byte("events/2027-01-04/00000000000000000001"), []byte("other")
	for _, expires := range []func([]byte) bool{nil, func(key []byte) bool { return bytes.Equal(key, event) }} {
		opened, err := Open(Options{FS: vfs.NewMem(), Dir: "db", CacheBytes: 1 << 20, Expires: expires})
		if err != nil {
			t.Fatal(err)
		}
		s := &patchedStore{Store: opened, t: t}
		s.put(string(event), []byte("value"))
		s.put(string(other), []byte("value"))
		s.collect(s.clock)
		if _, ok, err := s.Newest(event); ok != (expires == nil) || err != nil {
			t.Errorf("with a selection: %t; the key remains: %t, %v", expires != nil, ok, err)
		}
		if _, ok, err := s.Newest(other); !ok || err != nil {
			t.Errorf("the other key is gone: %v", err)
		}
		closeTest(t, opened)
	}
}

package remote

import (
	"fmt"
	"strings"
	"testing"
)

func TestStatementCacheIsBoundedByBytes(t *testing.T) {
	c := newStatementCache(1000)
	for i := range 100 {
		s := &Statement{SQL: fmt.Sprint(i, strings.Repeat(" ", 50_000))}
		if c.find(s) == nil {
			c.add(s).ready = true
		}
		if c.find(s) == nil || len(c.byKey)*50_000 > cacheBytesMax {
			t.Fatalf("after %d statements the cache has %d", i+1, len(c.byKey))
		}
	}
	if closed := len(c.takeStale()); closed+len(c.byKey) != 100 {
		t.Errorf("%d statements are closed, and %d kept", closed, len(c.byKey))
	}
}

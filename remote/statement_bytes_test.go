package remote

import (
	"fmt"
	"strings"
	"testing"
)

func TestStatementCacheIsBoundedByBytes(t *testing.T) {
	c := newStatementCache(1000)
	for i := range 100 {
		s := &Statement{SQL: fmt.Sprint(i, strings.Repeat(" ", 20_000))}
		if c.find(s) == nil {
			c.add(s).ready = true
		}
		if c.find(s) == nil || len(c.byKey)*20_000 > cacheBytesMax {
			t.Fatalf("after %d statements the cache has %d", i+1, len(c.byKey))
		}
	}
	long, short := &Statement{SQL: strings.Repeat(" ", 2*cacheBytesMax)}, &Statement{SQL: "context"}
	for i, s := range []*Statement{short, long, short, long} {
		if found := c.find(s) != nil; found != (i >= 2) {
			t.Errorf("use %d: found %v", i, found)
		} else if !found {
			c.add(s).ready = true
		}
	}
	if closed := len(c.takeStale()); closed+len(c.byKey) != 102 {
		t.Errorf("%d statements are closed, and %d kept", closed, len(c.byKey))
	}
}

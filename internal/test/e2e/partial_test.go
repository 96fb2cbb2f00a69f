//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
)

// TestComparisonAtNode holds that check and verify warn when they cover only one shard, and not at a router.
func TestComparisonAtNode(t *testing.T) {
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=2")
	node := strings.Replace(c.url, fmt.Sprintf(":%d/", c.port+9), fmt.Sprintf(":%d/", c.port+10), 1)
	for _, name := range []string{"check", "verify"} {
		for _, url := range []string{c.url, node} {
			if _, errs, _ := command(t, name, "--url", url); strings.Contains(errs, "one shard of several") != (url == node) {
				t.Errorf("helios %s at %s printed %q", name, url, errs)
			}
		}
	}
}

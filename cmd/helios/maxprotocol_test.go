package main

import (
	"testing"

	"github.com/spf13/cobra"
)

// A standalone server takes --max-protocol, which holds its store's format for a rollback.
func TestMaxProtocolByMode(t *testing.T) {
	cmd := new(cobra.Command)
	cmd.Flags().Int("max-protocol", 0, "")
	if err := cmd.ParseFlags([]string{"--max-protocol=21"}); err != nil {
		t.Fatal(err)
	}
	for mode, accepted := range map[string]bool{"standalone": true, "multi-primary": true, "primary": true, "observer": false} {
		if err := refuseUnused(cmd, mode); (err == nil) != accepted {
			t.Errorf("%s: %v", mode, err)
		}
	}
}

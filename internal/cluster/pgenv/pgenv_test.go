package pgenv

import (
	"errors"
	"os"
	"testing"
)

func TestWithout(t *testing.T) {
	t.Setenv("PGSERVICE", "billing")
	t.Setenv("HELIOS_URL", "kept")
	failure := errors.New("no such host")
	seen, err := Without(func(text string) (string, error) {
		return text + " " + os.Getenv("PGSERVICE") + os.Getenv("HELIOS_URL"), failure
	}, "host=a")
	if seen != "host=a kept" || !errors.Is(err, failure) {
		t.Errorf("got %q, %v", seen, err)
	}
	if got := os.Getenv("PGSERVICE"); got != "billing" {
		t.Errorf("PGSERVICE is %q afterwards", got)
	}
}

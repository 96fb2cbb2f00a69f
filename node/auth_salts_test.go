package node

import (
	"bytes"
	"errors"
	"testing"

	"github.com/heliosdb/helios/internal/net/auth"
)

func TestSaltCacheKeepsClustersApart(t *testing.T) {
	var cache saltCache
	for _, secret := range []string{"one", "one", "other"} {
		got, err := cache.derive(secret)
		want, wantErr := auth.SaltSecret(secret)
		if err = errors.Join(err, wantErr); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %x, want %x: %v", secret, got, want, err)
		}
	}
}

package pgcrypto

import (
	"context"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestMD5Crypt compares with hashes that PostgreSQL 15 has made.
func TestMD5Crypt(t *testing.T) {
	for password, want := range map[string]string{
		"":                       "$1$salt$UsdFqFVB.FsuinRDK5eE..",
		"a":                      "$1$$Ij31LCAysPM23KuPlm1wA/",
		"sixteen letters.":       "$1$12345678$XprOApIff2KHXIvbW8oW41",
		strings.Repeat("é1", 70): "$1$ab$axhyUDa.QtaDzbgkbqKaJ/",
	} {
		if got, err := Crypt(t.Context(), password, want); err != nil || got != want {
			t.Errorf("%q: %s, error %v, want %s", password, got, err, want)
		}
	}
}

func TestCryptIsCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Crypt(ctx, "password", "$1$salt"); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
}

// TestUnsupportedMessages decrypts messages that PostgreSQL 15 has encrypted with the right key.
func TestUnsupportedMessages(t *testing.T) {
	for options, text := range map[string]string{
		"s2k-digest-algo=md5": "c30d040703016c86c15d25174c5a7fd233019fb532ff7b0def13a2a650508e4cd2ae4dfc2a7d72cd3d6eb280231b90f6b868555d42722b4ec4b00628ba295a4ac5cff597",
		"cipher-algo=bf":      "c30d0404030290713698c64d7f3b78d22b01f55e69399b8cb799b799cb0874006b32f1306869d3146f72e3ff8c2f6b8a039d944c80ef71c76fabeed9",
		"cipher-algo=cast5":   "c30d040303027b9c7fa69d23743c6ad22b01569b7b8323a213541354cb0874006b32f1306869d314b487980548e7833f7285581ac3185dc65a1e78d0",
	} {
		message, _ := hex.DecodeString(text)
		if _, err := DecryptPGP(message, "k", "", true); err == nil || types.CodeOf(err) != "0A000" {
			t.Errorf("%s: error %v, want 0A000", options, err)
		}
	}
}

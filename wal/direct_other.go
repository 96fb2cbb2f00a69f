//go:build !linux

package wal

import "os"

func openDirect(string) *os.File { return nil }

package wal

import (
	"os"
	"syscall"
)

// openDirect opens a file for writes that bypass the page cache and are durable when they return. It returns
// nil if that fails, as on a file system without direct I/O.
func openDirect(path string) *os.File {
	f, err := os.OpenFile(path, os.O_WRONLY|syscall.O_DIRECT|syscall.O_DSYNC, 0)
	if err != nil {
		return nil
	}
	return f
}

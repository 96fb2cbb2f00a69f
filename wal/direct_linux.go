package wal

import (
	"os"
	"syscall"
)

// openDirect opens a file for writes that pass the page cache and are durable when they return; nil if
// the file system has none.
func openDirect(path string) *os.File {
	f, err := os.OpenFile(path, os.O_WRONLY|syscall.O_DIRECT|syscall.O_DSYNC, 0)
	if err != nil {
		return nil
	}
	return f
}

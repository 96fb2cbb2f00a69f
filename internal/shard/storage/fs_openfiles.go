package storage

import "syscall"

const (
	openFilesMin = 1000 // Pebble's default, unless the process has too few descriptors
	// cacheBytesPerFile is the size of block cache for which a store keeps one table open. An open table
	// takes a few kilobytes of heap.
	cacheBytesPerFile = 8 << 10
)

// openFiles returns how many tables a store keeps open. Tables have a few megabytes, and a read of a closed
// one costs twice as much. Half of the process's descriptors remain for connections and other files.
func openFiles(cacheBytes int64, descriptors uint64) int {
	if descriptors == 0 {
		return openFilesMin
	}
	return int(min(max(openFilesMin, uint64(cacheBytes)/cacheBytesPerFile), descriptors/2))
}

// descriptorLimit returns how many files the process may open, or 0 if that is unknown.
func descriptorLimit() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return limit.Cur
}

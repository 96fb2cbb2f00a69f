package node

import (
	"fmt"

	"github.com/heliosdb/helios/internal/resource/memlimit"
)

// size reads the value of a flag such as 512MB.
func size(flag, text string) (int64, error) {
	n, err := memlimit.ParseSize(text)
	if err != nil {
		return 0, fmt.Errorf("--%s %q: %w", flag, text, err)
	}
	return n, nil
}

// freeSpaceMin reads --free-space-min as shard.Options has it.
func freeSpaceMin(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	n, err := size("free-space-min", text)
	if n == 0 && err == nil {
		n = -1
	}
	return n, err
}

// Bounds of the store's cache: what it is by default, and the least that --cache-size takes.
const (
	cacheLeast   = 16 << 20
	cacheMost    = 1 << 30
	cacheAllowed = 1 << 20
)

// cacheSize reads --cache-size; empty is a share of the memory.
func cacheSize(text string) (int64, error) {
	if text == "" {
		return min(max(memlimit.Divide(1).Blocks, cacheLeast), cacheMost), nil
	}
	n, err := size("cache-size", text)
	if err == nil && n < cacheAllowed {
		err = fmt.Errorf("--cache-size %q: must be at least 1MB", text)
	}
	return n, err
}

// txLeast is the least memory that --transaction-memory gives to all transactions.
const txLeast = 64 << 20

// txSize reads --transaction-memory as World has it.
func txSize(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	n, err := size("transaction-memory", text)
	if err == nil && n < txLeast {
		err = fmt.Errorf("--transaction-memory %q: must be at least 64MB", text)
	}
	return n, err
}

// slotSize reads --max-slot-wal-keep-size as World has it.
func slotSize(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	n, err := size("max-slot-wal-keep-size", text)
	if err == nil && n < slotLeast {
		err = fmt.Errorf("--max-slot-wal-keep-size %q: must be at least 64MB", text)
	}
	return n, err
}

// memTableBytes is about what the store takes from C beside its cache.
const memTableBytes = 64 << 20

// programBytes is about what the program's code adds to the resident set.
const programBytes = 64 << 20

// parserBytes is about what PostgreSQL's parser takes from C for the statements that a router admits at once.
func parserBytes() int64 { return memlimit.Divide(1).Admission.Running / 2 }

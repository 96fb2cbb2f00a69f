package node

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/memlimit"
)

// sizeUnits are PostgreSQL's: powers of 1024.
var sizeUnits = []struct {
	name  string
	shift int
}{{"kB", 10}, {"MB", 20}, {"GB", 30}, {"TB", 40}, {"B", 0}, {"", 0}}

// size reads the value of a flag such as 512MB.
func size(flag, text string) (int64, error) {
	for _, u := range sizeUnits {
		digits, ok := strings.CutSuffix(text, u.name)
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
		if err != nil || n < 0 || n<<u.shift>>u.shift != n {
			break
		}
		return n << u.shift, nil
	}
	return 0, fmt.Errorf("--%s %q: must be a number followed by B, kB, MB, GB or TB", flag, text)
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
	cacheLeast   = 64 << 20
	cacheMost    = 1 << 30
	cacheShare   = 16 // of the memory there is
	cacheAllowed = 1 << 20
)

// cacheSize reads --cache-size; empty is a share of the memory.
func cacheSize(text string) (int64, error) {
	if text == "" {
		return min(max(memoryBytes()/cacheShare, cacheLeast), cacheMost), nil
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

// memoryBytes is the memory that this process may use, 0 where that is not known.
func memoryBytes() int64 { return memlimit.Available() }

// memTableBytes is about what the store takes from C beside its cache.
const memTableBytes = 64 << 20

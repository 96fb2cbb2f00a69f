package storage

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
static void map_large(int from, int keep) {
	mallopt(M_MMAP_THRESHOLD, from);
	mallopt(M_TRIM_THRESHOLD, keep);
}
#else
static void map_large(int from, int keep) {}
#endif
*/
import "C"

// Pebble takes memtables from C's allocator, and begins a new one behind each large record, however
// empty the last one is. Once glibc has got such a block back it serves the next ones from its heap,
// which it has to clear, page by page. Mapped by themselves they cost only as far as they are filled.
// With the bound fixed, glibc no longer adapts how much free heap it keeps: that is set, too.
func init() { C.map_large(C.int(memTableBytes/4), C.int(2*memTableBytes)) }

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

// init makes glibc allocate memtables with mmap. Pebble takes them from C's allocator, and begins a new one
// after each large record, however empty the last one is. Once such a block is freed, glibc serves the next
// ones from its heap, which it must clear page by page. A mapped block costs only the pages that are used.
// Fixing the mmap threshold also stops glibc from adapting its trim threshold, so that is set too.
func init() { C.map_large(C.int(memTableBytes/4), C.int(2*memTableBytes)) }

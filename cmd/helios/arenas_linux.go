package main

// Pebble's block cache lives in C's heap. glibc gives each thread an arena, up to eight per
// processor, and goroutines move between threads, so each arena grows to the size of the whole
// cache. The limit is set by a constructor because the runtime's first threads, which start before
// any Go code, would keep their arenas.

/*
#define _GNU_SOURCE
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
#include <sched.h>
__attribute__((constructor)) static void limit_arenas(void) {
	cpu_set_t cpus;
	if (getenv("MALLOC_ARENA_MAX") == NULL && sched_getaffinity(0, sizeof cpus, &cpus) == 0) {
		mallopt(M_ARENA_MAX, (CPU_COUNT(&cpus) + 3) / 4);
	}
}
#endif
*/
import "C"

package sql

/*
#define _GNU_SOURCE
#include <pthread.h>
#include <sys/resource.h>

// The C parser needs this much stack for the deepest tree that guard lets through.
#define PARSER_STACK (8 << 20)

// The C library sizes a thread's stack by ulimit -s, and takes 2 MB or less where that is unlimited.
// This runs before the Go runtime starts its first thread.
__attribute__((constructor)) static void raise_thread_stacks(void) {
	pthread_attr_t attr;
	size_t size = 0;
	if (pthread_attr_init(&attr) != 0) {
		return;
	}
	if (pthread_attr_getstacksize(&attr, &size) == 0 && size < PARSER_STACK && pthread_attr_setstacksize(&attr, PARSER_STACK) == 0) {
		pthread_setattr_default_np(&attr);
	}
	pthread_attr_destroy(&attr);
}

static int main_stack_is_small(void) {
	struct rlimit limit;
	return getrlimit(RLIMIT_STACK, &limit) != 0 || limit.rlim_cur < PARSER_STACK;
}
*/
import "C"

import (
	"os"
	"runtime"
	"syscall"
)

// smallMainStack is true if ulimit -s leaves the main thread less stack than the parser may need.
var smallMainStack = C.main_stack_is_small() != 0

// onLargeStack calls f, which calls the C parser, on a thread whose stack is large enough for that.
func onLargeStack(f func()) {
	if !smallMainStack {
		f()
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if syscall.Gettid() != os.Getpid() {
		f()
		return
	}
	done := make(chan struct{})
	go func() { // cannot run on the main thread, which is locked to the caller
		defer close(done)
		f()
	}()
	<-done
}

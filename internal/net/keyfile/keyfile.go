// Package keyfile decides whether a file that holds a key or a password is private enough to use.
package keyfile

import (
	"io/fs"
	"syscall"
)

// Private reports whether only the file's owner has access to it. As in PostgreSQL, a file that root
// owns may also be readable by its group: that is how Kubernetes gives a Secret to a non-root process.
func Private(info fs.FileInfo) bool {
	forbidden := fs.FileMode(0o077)
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Uid == 0 {
		forbidden = 0o037
	}
	return info.Mode().Perm()&forbidden == 0
}

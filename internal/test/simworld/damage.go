package simworld

import (
	"bytes"
	"errors"
	"io"
	"path"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Glob returns the sorted paths that match a pattern of path.Match, in any of its elements.
func Glob(fs vfs.FS, pattern string) (paths []string) {
	dirs := []string{path.Dir(pattern)}
	if _, err := fs.Stat(dirs[0]); err != nil && dirs[0] != pattern {
		dirs = Glob(fs, dirs[0])
	}
	for _, dir := range dirs {
		names, _ := fs.List(dir) // what has just been deleted matches nothing
		for _, name := range names {
			if ok, _ := path.Match(path.Base(pattern), name); ok {
				paths = append(paths, path.Join(dir, name))
			}
		}
	}
	slices.Sort(paths)
	return paths
}

// Invert durably inverts the bits of mask in a file. at chooses the offset, given the file's size without trailing
// zeros.
func Invert(fs vfs.FS, name string, at func(size int) int, mask ...byte) error {
	if _, err := fs.Stat(name); err != nil {
		return err
	}
	f, err := fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	size := len(bytes.TrimRight(text, "\x00"))
	if err != nil || size == 0 {
		return errors.Join(err, io.ErrUnexpectedEOF)
	}
	offset := at(size)
	changed := text[offset:min(size, offset+len(mask))]
	for i := range changed {
		changed[i] ^= mask[i]
	}
	_, err = f.WriteAt(changed, int64(offset))
	return errors.Join(err, f.Sync())
}

// Middle is an argument for Invert.
func Middle(size int) int { return size / 2 }

package objstore

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// directory stores each object as a file.
type directory string

const (
	// partialPrefix begins the name of a file that is still being written.
	partialPrefix = ".partial-"
	// partialExpiry is the age at which such a file counts as left behind by a crash.
	partialExpiry = 24 * time.Hour
)

func (d directory) path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

func (d directory) Create(_ context.Context, name string, data []byte) error {
	return d.write(name, data, func(from, to string) error {
		err := os.Link(from, to) // unlike a rename, it fails if the name is taken
		if err == nil || errors.Is(err, fs.ErrExist) {
			return err
		}
		if _, err := os.Stat(to); err == nil { // the file system has no hard links
			return fs.ErrExist
		}
		return os.Rename(from, to)
	})
}

func (d directory) Put(_ context.Context, name string, data []byte) error {
	return d.write(name, data, os.Rename)
}

func (d directory) write(name string, data []byte, publish func(from, to string) error) error {
	target := d.path(name)
	folder := filepath.Dir(target)
	if err := makeFolder(folder); err != nil {
		return err
	}
	f, err := os.CreateTemp(folder, partialPrefix)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // a rename has removed it
	_, err = f.Write(data)
	if err := cmp.Or(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := publish(f.Name(), target); err != nil {
		return err
	}
	return syncFolder(folder)
}

// makeFolder creates a folder and its parents durably.
func makeFolder(folder string) error {
	_, err := os.Stat(folder)
	parent := filepath.Dir(folder)
	if !errors.Is(err, fs.ErrNotExist) || parent == folder {
		return err
	}
	if err := makeFolder(parent); err != nil {
		return err
	}
	if err := os.Mkdir(folder, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncFolder(parent)
}

func syncFolder(folder string) error {
	f, err := os.Open(folder)
	if err != nil {
		return err
	}
	return cmp.Or(f.Sync(), f.Close())
}

func (d directory) Get(_ context.Context, name string) ([]byte, error) {
	return os.ReadFile(d.path(name))
}

func (d directory) GetRange(_ context.Context, name string, offset, length int64) ([]byte, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data := make([]byte, length)
	if _, err = f.ReadAt(data, offset); err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return data, err
}

// List also removes expired partial files, which no caller can see.
func (d directory) List(_ context.Context, folder string) (all []Info, err error) {
	entries, err := os.ReadDir(d.path(folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		name := path.Join(folder, e.Name())
		switch info, err := e.Info(); {
		case errors.Is(err, fs.ErrNotExist) || e.IsDir():
		case err != nil:
			return nil, err
		case !strings.HasPrefix(e.Name(), partialPrefix):
			all = append(all, Info{Name: name, Size: info.Size(), Modified: info.ModTime()})
		case time.Since(info.ModTime()) > partialExpiry:
			os.Remove(d.path(name)) //nolint:errcheck // the directory may be read-only
		}
	}
	return all, nil
}

func (d directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

//go:build e2e

package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

// sizeRecord is the PAX record that holds the full length of a file. The archive omits
// trailing zeros, because preallocated log segments consist of little else.
const sizeRecord = "HELIOS.size"

// pack returns a directory as a tar.gz. It omits process logs and the certificates that nodes
// issued to themselves: those would expire, and a node that finds none issues new ones.
func pack(t *testing.T, dir string) []byte {
	t.Helper()
	var packed bytes.Buffer
	zipped, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid
	archive := tar.NewWriter(zipped)
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil, filepath.Dir(name) == "." && filepath.Ext(name) == ".log":
			return err
		case entry.Name() == "certs":
			return fs.SkipDir
		case entry.IsDir():
			return archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o700})
		}
		whole, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		data := bytes.TrimRight(whole, "\x00")
		header := &tar.Header{Name: name, Mode: 0o600, Size: int64(len(data)), PAXRecords: map[string]string{sizeRecord: itoa(len(whole))}}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		_, err = archive.Write(data)
		return err
	})
	if err := errors.Join(err, archive.Close(), zipped.Close()); err != nil {
		t.Fatal(err)
	}
	return packed.Bytes()
}

// unpack restores the result of pack into dir.
func unpack(t *testing.T, packed []byte, dir string) {
	t.Helper()
	zipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	for archive := tar.NewReader(zipped); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err == nil {
			err = unpackEntry(header, archive, filepath.Join(dir, header.Name))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func unpackEntry(header *tar.Header, content io.Reader, path string) error {
	if header.Typeflag == tar.TypeDir {
		return os.MkdirAll(path, 0o700)
	}
	size, err := strconv.ParseInt(header.PAXRecords[sizeRecord], 10, 64)
	if err != nil {
		return err
	}
	data, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(path, data, 0o600), os.Truncate(path, size))
}

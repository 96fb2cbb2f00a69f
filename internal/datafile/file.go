package datafile

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/heliosdb/helios/internal/objstore"
)

// File is a regular file or an S3 object.
type File struct {
	Name     string // as the user would write it
	Location string // the same from any working directory
	Size     int64
	Modified time.Time

	store objstore.Store // nil for a local file
	key   string
}

// List resolves a path or an s3:// URL. For a folder it returns, by name, the files directly in it
// that have the extension of a format, and the names of its other entries. Names that begin with a
// dot or an underscore, such as Spark's _SUCCESS, are in neither list.
func List(ctx context.Context, location string) (files []File, others []string, err error) {
	list := listLocal
	if strings.Contains(location, "://") {
		list = listBucket
	}
	entries, folder, err := list(ctx, location)
	if err != nil || !folder {
		return entries, nil, err
	}
	for _, f := range entries {
		switch base := path.Base(f.Name); {
		case base[0] == '.' || base[0] == '_':
		case f.Location == "" || formatByName(base) == "":
			others = append(others, f.Name)
		default:
			files = append(files, f)
		}
	}
	if files == nil {
		return nil, nil, fmt.Errorf("%s has no .parquet, .npy, .fvecs, .jsonl, .ndjson, .csv or .tsv file; subfolders are not searched", location)
	}
	return files, others, nil
}

// listLocal returns the entries of a folder that are not regular files without a Location.
func listLocal(_ context.Context, name string) (files []File, folder bool, err error) {
	f, info, err := statLocal(name)
	switch {
	case err != nil:
		return nil, false, err
	case info.Mode().IsRegular():
		return []File{f}, false, nil
	case !info.IsDir():
		return nil, false, fmt.Errorf("%s is not a regular file: an import reads its input more than once", name)
	}
	entries, err := os.ReadDir(name)
	if err != nil {
		return nil, false, err
	}
	for _, e := range entries {
		f, _, err := statLocal(filepath.Join(name, e.Name()))
		if err != nil && formatByName(e.Name()) != "" {
			return nil, false, err
		}
		files = append(files, f)
	}
	return files, true, nil
}

func statLocal(name string) (f File, info os.FileInfo, err error) {
	f.Name = name
	if info, err = os.Stat(name); err != nil {
		return f, nil, fmt.Errorf("%s: %w", name, errors.Unwrap(err))
	} else if !info.Mode().IsRegular() {
		return f, info, nil
	}
	f.Size, f.Modified = info.Size(), info.ModTime()
	if f.Location, err = filepath.Abs(name); err == nil {
		f.Location, err = filepath.EvalSymlinks(f.Location)
	}
	return f, info, err
}

func listBucket(ctx context.Context, url string) (files []File, folder bool, err error) {
	scheme, rest, _ := strings.Cut(url, "://")
	bucket, key, _ := strings.Cut(rest, "/")
	root := scheme + "://" + bucket
	store, err := objstore.Open(root)
	if err != nil {
		return nil, false, err
	}
	objects, err := store.List(ctx, strings.Trim(key, "/"))
	if folder = len(objects) > 0; err == nil && !folder {
		parent, _ := path.Split(key)
		objects, err = store.List(ctx, strings.Trim(parent, "/"))
		objects = slices.DeleteFunc(objects, func(o objstore.Info) bool { return o.Name != key })
	}
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", url, err)
	} else if len(objects) == 0 {
		return nil, false, fmt.Errorf("%s: no such object, and no object directly under that prefix", url)
	}
	for _, o := range objects {
		name := root + "/" + o.Name
		files = append(files, File{Name: name, Location: name, Size: o.Size, Modified: o.Modified, store: store, key: o.Name})
	}
	return files, folder, nil
}

// object reads parts of an S3 object.
type object struct {
	ctx  context.Context
	file File
}

func (o object) ReadAt(p []byte, offset int64) (n int, err error) {
	if length := min(int64(len(p)), o.file.Size-offset); length > 0 {
		data, err := o.file.store.GetRange(o.ctx, o.file.key, offset, length)
		if err != nil {
			return 0, err
		}
		n = copy(p, data)
	}
	if n < len(p) {
		err = io.EOF
	}
	return n, err
}

// Buffer sizes. headBytes is also how much of a text file decides its encoding and layout.
const (
	headBytes    = 1 << 20
	requestBytes = 8 << 20 // of one sequential request to S3
)

// input is an open file.
type input struct {
	stream     *bufio.Reader // the decompressed bytes
	compressed bool
	raw        *io.SectionReader
	buffered   *bufio.Reader // over raw
	closers    []func()
}

func openInput(ctx context.Context, f File) (*input, error) {
	in := &input{}
	if f.store != nil {
		in.raw = io.NewSectionReader(object{ctx, f}, 0, f.Size)
		in.buffered = bufio.NewReaderSize(in.raw, int(min(requestBytes, f.Size+headBytes)))
	} else {
		file, err := os.Open(f.Location)
		if err != nil {
			return nil, errors.Unwrap(err) // the caller adds the name
		}
		in.closers = append(in.closers, func() { _ = file.Close() }) // it was only read
		in.raw = io.NewSectionReader(file, 0, f.Size)
		in.buffered = bufio.NewReaderSize(in.raw, headBytes)
	}
	if err := in.decompress(); err != nil {
		in.close()
		return nil, err
	}
	return in, nil
}

func (in *input) decompress() error {
	in.stream = in.buffered
	head, err := peek(in.buffered, 10)
	var plain io.Reader
	switch {
	case err != nil:
		return err
	case bytes.HasPrefix(head, []byte("\x1f\x8b\x08")):
		plain, err = gzip.NewReader(in.buffered)
	case bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")):
		var d *zstd.Decoder
		if d, err = zstd.NewReader(in.buffered, zstd.WithDecoderConcurrency(1)); err == nil {
			plain, in.closers = d, append(in.closers, d.Close)
		}
	case bytes.HasPrefix(head, []byte("BZh")) && bytes.HasSuffix(head, []byte("1AY&SY")):
		plain = bzip2.NewReader(in.buffered)
	default:
		return nil
	}
	if err != nil {
		return errCompression(err)
	}
	in.stream, in.compressed = bufio.NewReaderSize(&decompressed{from: plain}, headBytes), true
	return nil
}

// errCompression does not wrap its cause, so that a truncated archive cannot pass for the end of the data.
func errCompression(cause error) error {
	return fmt.Errorf("cannot decompress the file, which may be truncated or corrupt: %v", cause)
}

// decompressed explains a decompressor's error, and repeats it: bufio reports an error only once.
type decompressed struct {
	from io.Reader
	err  error
}

func (d *decompressed) Read(p []byte) (n int, err error) {
	if d.err == nil {
		if n, d.err = d.from.Read(p); d.err != nil && d.err != io.EOF {
			d.err = errCompression(d.err)
		}
	}
	return n, d.err
}

// position returns how many bytes of the file have left its buffer.
func (in *input) position() int64 {
	offset, _ := in.raw.Seek(0, io.SeekCurrent) // cannot fail
	return offset - int64(in.buffered.Buffered())
}

// random returns the decompressed bytes for random access, through a temporary file if necessary.
func (in *input) random() (*io.SectionReader, error) {
	if !in.compressed {
		return in.raw, nil
	}
	file, err := os.CreateTemp("", "helios-import-")
	if err != nil {
		return nil, err
	}
	in.closers = append(in.closers, func() { _ = file.Close() }) // its content is not needed again
	if err := os.Remove(file.Name()); err != nil {
		return nil, err
	}
	size, err := io.Copy(file, in.stream)
	return io.NewSectionReader(file, 0, size), err
}

func (in *input) close() {
	for _, f := range in.closers {
		f()
	}
}

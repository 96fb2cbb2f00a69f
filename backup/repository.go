// Package backup backs up a running Helios cluster or standalone server, and restores it to any
// archived point in time, into a cluster of any shape.
//
// A Repository holds deduplicated snapshots and an archive of the commits between them, in a
// directory or an S3 bucket. The package is an SQL client, so the cluster never sees the storage
// credentials or the key. docs/format/backup.md specifies the stored objects.
package backup

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"

	"github.com/heliosdb/helios/internal/files/objstore"
)

// Repository is a place for backups. It is safe for concurrent use, also by several processes.
type Repository struct {
	location string
	store    objstore.Store
	id       string
	codec    *codec
}

// Options say how to open a Repository.
type Options struct {
	// Key encrypts the repository; nil for none. It must have at least 32 bytes and be random, not
	// a password. Whether a repository is encrypted is fixed when it is created.
	Key []byte
	// Create makes a new repository if the location has none.
	Create bool
}

// Progress is the state of a long operation.
type Progress struct {
	Phase       string // such as "reading" or "loading"
	Done, Total int64  // in steps of the phase; Total is an estimate
	Rows        int64  // so far; 0 in a phase that has no rows
}

// Reporter receives the progress and the notices of an operation, one call at a time. Either
// function may be nil.
type Reporter struct {
	Progress func(Progress)
	Notice   func(message string)
}

var (
	// ErrWrongKey reports a key that is not the repository's, or a missing one.
	ErrWrongKey = errors.New("wrong key")
	// ErrDamaged reports an object that is missing or corrupt. The error's text names it.
	ErrDamaged = errors.New("the repository is damaged")
	// ErrOtherCluster refuses a backup into the repository of another cluster. See BackupOptions.Adopt.
	ErrOtherCluster = errors.New("the repository belongs to another cluster")
	// ErrNotRestorable reports a time that no snapshot or archive covers.
	ErrNotRestorable = errors.New("not restorable")
)

const (
	formatVersion = 1
	minKeyBytes   = 32

	configName     = "repository.json"
	snapshotFolder = "snapshots"
	packFolder     = "packs"
	indexFolder    = "index"
	segmentFolder  = "archive"
	partFolder     = "parts"
	lockFolder     = "locks"
)

// config is the one object that is stored in clear text.
type config struct {
	Format   int    `json:"format"`
	ID       string `json:"id"`
	KeyCheck string `json:"keyCheck,omitempty"`
	Checksum uint32 `json:"checksum"`
}

func (c config) checksum() uint32 { return crc32.Checksum([]byte(c.ID+c.KeyCheck), castagnoli) }

// Open returns the repository in a directory or at s3://bucket/prefix. For S3 it reads
// AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION and AWS_ENDPOINT_URL.
func Open(ctx context.Context, location string, o Options) (*Repository, error) {
	if o.Key != nil && len(o.Key) < minKeyBytes {
		return nil, fmt.Errorf("the key has %d bytes, but needs at least %d", len(o.Key), minKeyBytes)
	}
	store, err := objstore.Open(location)
	if err != nil {
		return nil, err
	}
	r := &Repository{location: location, store: store}
	text, err := store.Get(ctx, configName)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = r.create(ctx, o)
	}
	if err == nil {
		err = r.configure(text, o.Key)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open repository %s: %w", location, err)
	}
	return r, nil
}

// create writes the configuration of a new repository, and returns the one that is stored.
func (r *Repository) create(ctx context.Context, o Options) ([]byte, error) {
	snapshots, err := r.store.List(ctx, snapshotFolder)
	switch {
	case err != nil:
		return nil, err
	case len(snapshots) > 0:
		return nil, errMissing(configName)
	case !o.Create:
		return nil, errors.New("there is no backup repository at this location")
	}
	c := config{Format: formatVersion, ID: randomID(16)}
	codec, err := newCodec(c.ID, o.Key)
	if err != nil {
		return nil, err
	}
	c.KeyCheck = codec.keyCheck
	c.Checksum = c.checksum()
	text, err := json.Marshal(c)
	if err == nil {
		err = r.store.Create(ctx, configName, text)
	}
	if errors.Is(err, fs.ErrExist) { // another process came first
		return r.store.Get(ctx, configName)
	}
	return text, err
}

func (r *Repository) configure(text, key []byte) (err error) {
	var c config
	if err := json.Unmarshal(text, &c); err != nil {
		return errCorrupt(configName)
	}
	switch {
	case c.Format > formatVersion:
		return fmt.Errorf("%s has format %d, but this version of Helios reads only format %d", configName, c.Format, formatVersion)
	case c.Format != formatVersion || c.Checksum != c.checksum():
		return errCorrupt(configName)
	case c.KeyCheck != "" && key == nil:
		return fmt.Errorf("%w: it is encrypted, and no key was given", ErrWrongKey)
	case c.KeyCheck == "" && key != nil:
		return fmt.Errorf("%w: it is not encrypted; use a new location for encrypted backups", ErrWrongKey)
	}
	r.id = c.ID
	if r.codec, err = newCodec(c.ID, key); err == nil && r.codec.keyCheck != c.KeyCheck {
		return fmt.Errorf("%w: it was created with another key", ErrWrongKey)
	}
	return err
}

func errMissing(name string) error { return fmt.Errorf("%w: %s is missing", ErrDamaged, name) }
func errCorrupt(name string) error { return fmt.Errorf("%w: %s is corrupt", ErrDamaged, name) }

// randomID returns n random bytes in hexadecimal.
func randomID(n int) string {
	b := make([]byte, n)
	rand.Read(b) //nolint:errcheck // it never fails
	return hex.EncodeToString(b)
}

// put stores bytes that are already sealed.
func (r *Repository) put(ctx context.Context, name string, sealed []byte) error {
	if err := r.store.Create(ctx, name, sealed); err != nil {
		return permanent{fmt.Errorf("cannot write %s to %s: %w", name, r.location, err)}
	}
	return nil
}

// write seals and stores an object, and returns its stored size.
func (r *Repository) write(ctx context.Context, name string, plain []byte) (int64, error) {
	sealed, err := r.codec.seal(name, plain)
	if err != nil {
		return 0, err
	}
	return int64(len(sealed)), r.put(ctx, name, sealed)
}

func (r *Repository) readError(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errMissing(name)
	}
	return permanent{fmt.Errorf("cannot read %s from %s: %w", name, r.location, err)}
}

// read returns what write has stored.
func (r *Repository) read(ctx context.Context, name string) ([]byte, error) {
	sealed, err := r.store.Get(ctx, name)
	if err != nil {
		return nil, r.readError(name, err)
	}
	plain, ok := r.codec.open(name, sealed)
	if !ok {
		return nil, errCorrupt(name)
	}
	return plain, nil
}

func (r *Repository) list(ctx context.Context, folder string) ([]objstore.Info, error) {
	all, err := r.store.List(ctx, folder)
	if err != nil {
		return nil, permanent{fmt.Errorf("cannot list %s in %s: %w", folder, r.location, err)}
	}
	return all, nil
}

// Package objstore keeps named objects in a directory or an S3 bucket.
package objstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Store holds objects under slash-separated names. An object is visible only when it is complete
// and durable. A Store is safe for concurrent use.
type Store interface {
	// Create writes a new object; fs.ErrExist if the name is taken.
	Create(ctx context.Context, name string, data []byte) error
	// Put writes or replaces an object.
	Put(ctx context.Context, name string, data []byte) error
	// Get reads an object; fs.ErrNotExist if it is missing.
	Get(ctx context.Context, name string) ([]byte, error)
	// GetRange reads a part of an object; io.ErrUnexpectedEOF if the object ends before it does.
	GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List returns the objects directly in a folder, by name. The top folder is "".
	List(ctx context.Context, folder string) ([]Info, error)
	// Delete removes an object, if it exists.
	Delete(ctx context.Context, name string) error
}

// Tree reads a bucket that others write to.
type Tree interface {
	// Walk returns the objects in a folder and in all folders below it.
	Walk(ctx context.Context, folder string) ([]Info, error)
	// List returns the objects directly in a folder.
	List(ctx context.Context, folder string) ([]Info, error)
	// GetListed reads a part of an object as it was listed; ErrReplaced if it has been written since.
	GetListed(ctx context.Context, object Info, offset, length int64) ([]byte, error)
}

// ErrReplaced reports that an object is no longer the one that was listed.
var ErrReplaced = errors.New("the object was replaced while it was being read")

// OpenTree returns the tree at s3://bucket/prefix. It neither reads nor writes.
func OpenTree(url string) (Tree, error) {
	store, err := Open(url)
	if tree, ok := store.(Tree); ok || err != nil {
		return tree, err
	}
	return nil, fmt.Errorf("%s is not an s3:// URL", url)
}

// Info describes a stored object.
type Info struct {
	Name     string // with its folder
	Size     int64
	Modified time.Time // by the store's clock

	etag string // "" in a directory
}

// Open returns the store at a directory's path or at s3://bucket/prefix. It neither reads nor writes.
func Open(location string) (Store, error) {
	switch scheme, rest, isURL := strings.Cut(location, "://"); {
	case location == "":
		return nil, errors.New("the location is empty: name a directory or s3://BUCKET/PREFIX")
	case !isURL:
		return directory(location), nil
	case scheme == "s3":
		return openBucket(rest)
	default:
		return nil, fmt.Errorf("%s:// is not supported: name a directory or s3://BUCKET/PREFIX", scheme)
	}
}

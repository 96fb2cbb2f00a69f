package ha

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/wal"
)

// identityFile is stored beside the log's segments. It has one line of JSON (identity) and one with that
// line's CRC32C in hex, and is replaced atomically.
const identityFile = "ha"

// identityFormat is the version of that file.
const identityFormat = 1

// identity is a node's durable state besides its log and its store.
type identity struct {
	Format      int       `json:"format,omitempty"` // identityFormat; absent means 1
	Incarnation uint64    `json:"incarnation"`
	Founder     uint64    `json:"founder,omitempty"` // as Lease.Founder
	Promise     Promise   `json:"promise"`
	Safe        wal.LSN   `json:"safe,omitempty"`   // as Promise.Safe; persisted periodically
	Commit      wal.LSN   `json:"commit,omitempty"` // committed under any rule; persisted with Safe
	Copy        *wal.Base `json:"copy,omitempty"`   // a base backup whose state may be installed while its log is not
}

// openIdentity reads the identity file in dir. If the file is missing and emptyLog is set, it creates the file with
// a new incarnation. A missing file beside a log with records is an error, because the node's promises are lost.
func openIdentity(fs vfs.FS, dir string, emptyLog bool) (identity, error) {
	id, err := readIdentity(fs, dir)
	if errors.Is(err, os.ErrNotExist) {
		if !emptyLog {
			return identity{}, fmt.Errorf("ha: %s is missing beside a log: the node's promises are lost", fs.PathJoin(dir, identityFile))
		}
		id = identity{Incarnation: 1 + rand.Uint64N(1<<63)}
		return id, id.write(fs, dir)
	}
	return id, err
}

func readIdentity(fs vfs.FS, dir string) (identity, error) {
	line, err := integrity.ReadLine(fs, fs.PathJoin(dir, identityFile))
	if err != nil {
		return identity{}, err
	}
	id, err := parseIdentity(line)
	if err != nil {
		return identity{}, fmt.Errorf("ha: %s: %w", fs.PathJoin(dir, identityFile), err)
	}
	return id, nil
}

// parseIdentity refuses unknown fields and formats, because the next write would drop them.
func parseIdentity(line []byte) (id identity, err error) {
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err = decoder.Decode(&id); id.Format > identityFormat {
		err = fmt.Errorf("format %d", id.Format)
	}
	if err != nil {
		return identity{}, fmt.Errorf("written by a newer version of Helios: %w", err)
	}
	id.Format = 0 // write sets it
	return id, nil
}

// write replaces the file and returns when it is on disk.
func (id identity) write(fs vfs.FS, dir string) error {
	id.Format = identityFormat
	line, err := json.Marshal(id)
	if err != nil {
		return err
	}
	return integrity.WriteLine(fs, fs.PathJoin(dir, identityFile), line)
}

package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// pebbleFormat is the version of Pebble's files. It is named, not pebble.FormatNewest: Open
// converts a store to it for good, and a new release of Pebble must not do that unnoticed.
const pebbleFormat = pebble.FormatValueSeparation

// checkFormat returns ErrFormat for a store that this build does not read. It opens the store
// read-only, so that Pebble neither converts nor compacts what is then refused.
func checkFormat(dir string, options *pebble.Options) error {
	found, err := pebble.Peek(dir, options.FS)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && !found.Exists:
		return nil
	case err != nil:
		return err
	case found.FormatMajorVersion > pebbleFormat:
		return fmt.Errorf("%w: Pebble's files have format %d, this program reads up to %d", ErrFormat, found.FormatMajorVersion, pebbleFormat)
	}
	if err := verifyManifest(options.FS, found.ManifestFilename); err != nil {
		return err
	}
	if err := removeDamagedOptions(dir, found.OptionsFilename, options); err != nil {
		return err
	}
	options.ReadOnly, options.DisableTableStats = true, true
	db, err := pebble.Open(dir, options)
	if err != nil {
		return err
	}
	return errors.Join(checkVersion(db), db.Close())
}

// removeDamagedOptions removes Pebble's record of its last options if Pebble would refuse it. The file has no
// checksum, and each Open writes it anew. What must not change between runs is also in the manifest.
func removeDamagedOptions(dir, path string, options *pebble.Options) error {
	if path == "" {
		return nil
	}
	text, err := integrity.ReadFile(options.FS, path)
	if err != nil || options.CheckCompatibility(dir, string(text)) == nil {
		return err
	}
	return options.FS.Remove(path)
}

// checkVersion returns ErrFormat unless this build reads the store's own format version. A store has none
// until its first flush.
func checkVersion(db *pebble.DB) error {
	format, closer, err := db.Get(keyFormat)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(format) != 4 || binary.LittleEndian.Uint32(format) < formatVersion || binary.LittleEndian.Uint32(format) > formatPatches {
		err = fmt.Errorf("%w: %x, this program reads %d to %d", ErrFormat, format, formatVersion, formatPatches)
	}
	return errors.Join(err, closer.Close())
}

// raiseFormat records that the store may have out-of-line values, and patches if it has had one.
func (o *outOfLine) raiseFormat(w pebble.Writer) error {
	format := uint32(formatOutOfLine)
	if o.patched.Load() {
		format = formatPatches
	}
	return w.Set(keyFormat, binary.LittleEndian.AppendUint32(nil, format), pebble.NoSync)
}

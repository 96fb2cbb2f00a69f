package node

import (
	"bytes"
	"encoding/json"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// nodeCopy holds the content of DATA/NODE with a checksum, for which NODE has no room that earlier releases accept.
const nodeCopy = "NODE.copy"

// readNodeFile returns the content of a data directory's file NODE, or that of its copy if a single bit has flipped.
// Any other difference was written on purpose, as is a higher version number, which must keep this build out.
func readNodeFile(fs vfs.FS, dir string) (text []byte, flipped bool, err error) {
	if text, err = integrity.ReadFile(fs, fs.PathJoin(dir, "NODE")); err != nil {
		return nil, false, err
	}
	saved, _ := integrity.ReadLine(fs, fs.PathJoin(dir, nodeCopy)) // without it nothing matches
	if integrity.Search(text, 0, func() bool { return bytes.Equal(text, saved) }) == nil || raisesVersion(saved, text) {
		return text, false, nil
	}
	return saved, true, nil
}

// raisesVersion reports whether the NODE file after has a higher version of some format than the one before.
func raisesVersion(before, after []byte) bool {
	var old, now nodeFile
	if json.Unmarshal(before, &old) != nil || json.Unmarshal(after, &now) != nil {
		return false
	}
	for name, version := range old.Formats {
		if now.Formats[name] > version {
			return true
		}
	}
	return now.Format > old.Format
}

// keepCopy writes nodeCopy, unless it already has the text.
func (d *dataDir) keepCopy(text []byte) error {
	if saved, err := integrity.ReadLine(d.fs, d.sub(nodeCopy)); err == nil && bytes.Equal(saved, text) {
		return nil
	}
	return integrity.WriteLine(d.fs, d.sub(nodeCopy), text)
}

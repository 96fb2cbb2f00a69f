package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// dataFormat is the version of DATA/NODE and of the directory's layout. Format 1 lacks the list of
// formats; it is read, and rewritten at the first start.
const dataFormat = 2

// formatVersions holds the versions of the formats that have no room for a number in their own
// bytes, by their names in docs/format/README.md.
type formatVersions map[string]int

var (
	// firstFormats are the versions in a directory of format 1.
	firstFormats = formatVersions{"records": 1, "lost": 1, "keys": 2, "hash": 1, "vectors": 2}
	// readFormats are the highest versions that this build reads.
	readFormats = formatVersions{"records": 1, "lost": 1, "keys": 2, "hash": 1, "vectors": 2}
)

// nodeFile is the content of DATA/NODE. Formats are the highest versions that the directory may
// hold: code that writes a newer one must raise its entry first.
type nodeFile struct {
	identity
	Formats formatVersions `json:"formats,omitempty"`
}

// parseNodeFile reads DATA/NODE. It refuses a directory that holds anything newer than this build
// reads, before any other file is opened.
func parseNodeFile(text []byte) (file nodeFile, err error) {
	if err := json.Unmarshal(text, &file); err != nil {
		return file, fmt.Errorf("its file NODE is damaged: %w", err)
	}
	const advice = "start it with the newer helios binary that last ran on it"
	if file.Format < 1 || file.Format > dataFormat {
		return file, fmt.Errorf("it has format %d, this build of helios reads formats 1 to %d: %s", file.Format, dataFormat, advice)
	}
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	if err := strict.Decode(new(nodeFile)); err != nil {
		return file, fmt.Errorf("its file NODE: %w: %s", err, advice)
	}
	if file.Format == 1 {
		file.Formats = firstFormats
	}
	for _, name := range slices.Sorted(maps.Keys(file.Formats)) {
		if have, read := file.Formats[name], readFormats[name]; have > read {
			return file, fmt.Errorf("it holds version %d of format %q, which this build of helios does not read: %s", have, name, advice)
		}
	}
	return file, nil
}

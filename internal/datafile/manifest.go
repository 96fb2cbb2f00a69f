package datafile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/objstore"
)

const (
	// ManifestName is the file that an export writes after its last part. Readers of folders skip such names.
	ManifestName = "_helios_export.json"
	// UnfinishedName, with the extension of the parts, is a file that exists while an export is not complete. It
	// is not valid in its format, so that every program fails which reads all parts.
	UnfinishedName = "UNFINISHED"
	// ManifestFormat is the version of the manifest.
	ManifestFormat = 1

	manifestBytesMax = 64 << 20
)

// Manifest describes a complete export.
type Manifest struct {
	Format  int              `json:"format"`
	Rows    int64            `json:"rows"`
	Columns []ExportedColumn `json:"columns"`
	Vector  string           `json:"vector_column,omitempty"` // the column that the .npy files hold
	Parts   map[string]int64 `json:"parts"`                   // the size of each file, by name
}

// ExportedColumn is a column of an export.
type ExportedColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`           // a built-in type that holds its values
	Text bool   `json:"text,omitempty"` // the files hold each value as a string, in the type's text form
}

// Column returns the column of a name, or nil. m may be nil.
func (m *Manifest) Column(name string) *ExportedColumn {
	if m != nil {
		if i := slices.IndexFunc(m.Columns, func(c ExportedColumn) bool { return c.Name == name }); i >= 0 {
			return &m.Columns[i]
		}
	}
	return nil
}

// attachManifests gives the parts of exports their manifests. listed has the manifests of the folders that
// are read whole, whose exports must be complete. A part that another program has rewritten gets no manifest.
func attachManifests(ctx context.Context, files, listed []File) error {
	folders, whole := map[string][]*File{}, listed != nil
	for _, m := range listed {
		folder, _ := path.Split(m.Name)
		folders[folder] = nil // also if it has lost all its parts
	}
	for i := range files {
		folder, name := path.Split(files[i].Name)
		if strings.TrimSuffix(name, path.Ext(name)) == UnfinishedName {
			return fmt.Errorf("%s belongs to an export that is still running or has failed", files[i].Name)
		} else if strings.HasPrefix(name, "part-") {
			folders[folder] = append(folders[folder], &files[i])
		}
	}
	for folder, parts := range folders {
		m, err := readManifest(ctx, folder, files[0].store != nil)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return fmt.Errorf("%s%s: %w", folder, ManifestName, err)
		}
		found := 0
		for _, f := range parts {
			size, ok := m.Parts[path.Base(f.Name)]
			if ok && size == f.Size {
				f.Manifest = m
				found++
			}
		}
		if whole && found < len(m.Parts) {
			return fmt.Errorf("%d of the %d files that %s%s lists are missing or have changed: copy them again, or name the files to import", len(m.Parts)-found, len(m.Parts), folder, ManifestName)
		}
	}
	return nil
}

func readManifest(ctx context.Context, folder string, remote bool) (*Manifest, error) {
	var text []byte
	if remote {
		store, err := objstore.Open(folder)
		if err == nil {
			text, err = store.Get(ctx, ManifestName)
		}
		if err != nil {
			return nil, err
		}
	} else {
		f, err := os.Open(folder + ManifestName)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		if text, err = io.ReadAll(io.LimitReader(f, manifestBytesMax)); err != nil {
			return nil, err
		}
	}
	m := new(Manifest)
	if err := json.Unmarshal(text, m); err != nil {
		return nil, err
	} else if m.Format != ManifestFormat {
		return nil, fmt.Errorf("it has format %d, and this release reads format %d", m.Format, ManifestFormat)
	}
	return m, nil
}

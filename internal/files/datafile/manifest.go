package datafile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/files/objstore"
)

const (
	// ManifestName is the file that an export writes after its last part. Readers of folders skip such names.
	ManifestName = "_helios_export.json"
	// UnfinishedName, with the extension of the parts, is a file that exists while an export is not complete. It
	// is not valid in its format, so that every program fails which reads all parts.
	UnfinishedName = "UNFINISHED"
	// ManifestFormat is the version of the manifest.
	ManifestFormat = 1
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

// Sorted returns a file's columns in the export's order, followed by those that the export lacks. m may be nil.
func (m *Manifest) Sorted(columns []Column) []Column {
	if m == nil {
		return columns
	}
	rank := map[string]int{} // negative for the export's columns, so that the others come last
	for i, c := range m.Columns {
		rank[c.Name] = i - len(m.Columns)
	}
	return slices.SortedStableFunc(slices.Values(columns), func(a, b Column) int { return rank[a.Name] - rank[b.Name] })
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
			return errUnfinished(files[i].Name)
		} else if strings.HasPrefix(name, "part-") {
			folders[folder] = append(folders[folder], &files[i])
		}
	}
	for folder, parts := range folders {
		remote := files[0].store != nil
		m, err := readManifest(ctx, folder, remote)
		if errors.Is(err, fs.ErrNotExist) {
			if len(parts) == 1 && exportedPart.MatchString(path.Base(parts[0].Name)) { // it may be named without its folder
				if err := checkFinished(ctx, folder, remote); err != nil {
					return err
				}
			}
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

// exportedPart matches the names that an export gives its parts.
var exportedPart = regexp.MustCompile(`^part-\d{3,}-\d{6,}\.(?:parquet|jsonl|npy)$`)

func errUnfinished(marker string) error {
	return fmt.Errorf("%s marks an export that is still running or has failed: export again, or move that file out of the folder to import the parts that exist", marker)
}

// checkFinished fails if a folder has the marker of an unfinished export.
func checkFinished(ctx context.Context, folder string, remote bool) error {
	for _, format := range []Format{Parquet, JSON, NumPy} {
		marker := UnfinishedName + "." + string(format)
		if _, err := readInFolder(ctx, folder, marker, remote); err == nil {
			return errUnfinished(folder + marker)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s%s: %w", folder, marker, err)
		}
	}
	return nil
}

// readInFolder returns the content of a file of a local folder, or with remote of an S3 prefix.
func readInFolder(ctx context.Context, folder, name string, remote bool) ([]byte, error) {
	if remote {
		store, err := objstore.Open(folder)
		if err != nil {
			return nil, err
		}
		return store.Get(ctx, name)
	}
	return os.ReadFile(folder + name)
}

func readManifest(ctx context.Context, folder string, remote bool) (*Manifest, error) {
	text, err := readInFolder(ctx, folder, ManifestName, remote)
	if err != nil {
		return nil, err
	}
	m := new(Manifest)
	if err := json.Unmarshal(text, m); err != nil {
		return nil, err
	} else if m.Format != ManifestFormat {
		return nil, fmt.Errorf("it has format %d, and this release reads format %d", m.Format, ManifestFormat)
	}
	return m, nil
}

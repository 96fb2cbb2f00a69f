package datafile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/files/objstore"
)

// File is a regular file or an S3 object.
type File struct {
	Name     string // as the user would write it
	Location string // the same from any working directory
	Size     int64
	Modified time.Time
	Manifest *Manifest // nil unless it is an unchanged part of an export

	store  objstore.Tree // nil for a local file
	object objstore.Info
}

// List resolves a path or an s3:// URL. For a folder it returns the files in and below it that have the
// extension of a format, ordered by CompareNames, and the names of the other files. Hidden files and
// folders are in neither list. Files named .json count only if there is no other data, since they
// usually describe it.
func List(ctx context.Context, location string) (files []File, others []string, err error) {
	list := listLocal
	if strings.Contains(location, "://") {
		list = listBucket
	}
	entries, folder, err := list(ctx, location)
	if err != nil {
		return nil, nil, err
	} else if !folder {
		return entries, nil, attachManifests(ctx, entries, nil)
	}
	var manifests []File
	entries = slices.DeleteFunc(entries, func(f File) bool {
		if path.Base(f.Name) != ManifestName {
			return false
		}
		manifests = append(manifests, f)
		return true
	})
	slices.SortFunc(entries, func(a, b File) int { return CompareNames(a.Name, b.Name) })
	isData := func(f File) bool { return f.Location != "" && formatByName(f.Name) != "" }
	if !slices.ContainsFunc(entries, isData) {
		isData = func(f File) bool { return f.Location != "" && extension(f.Name) == ".json" }
	}
	for _, f := range entries {
		if isData(f) {
			files = append(files, f)
		} else {
			others = append(others, f.Name)
		}
	}
	if files == nil {
		return nil, nil, fmt.Errorf("%s has no .parquet, .npy, .npz, .fvecs, .jsonl, .ndjson, .json, .csv or .tsv file", location)
	}
	return files, others, attachManifests(ctx, files, manifests)
}

// hidden reports whether an entry of a folder is a writer's own, as Spark's _SUCCESS and _temporary are.
// List needs the manifests of exports, and removes them itself.
func hidden(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") && !strings.Contains(name, "=") && name != ManifestName
}

var numberOrText = regexp.MustCompile(`\d+|\D`)

// CompareNames orders names by their characters, and the numbers in them by value: part_10 follows part_2.
func CompareNames(a, b string) int {
	order := slices.CompareFunc(numberOrText.FindAllString(a, -1), numberOrText.FindAllString(b, -1), func(x, y string) int {
		if x[0]-'0' > 9 || y[0]-'0' > 9 {
			return strings.Compare(x, y)
		}
		x, y = strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
		return cmp.Or(len(x)-len(y), strings.Compare(x, y))
	})
	return cmp.Or(order, strings.Compare(a, b))
}

// Partition is a value that a folder named COLUMN=VALUE gives to all rows below it.
type Partition struct {
	Column string
	Value  Value
}

// Partitions returns the values that the folders in a slash-separated path give, from the outermost.
func Partitions(folders string) (all []Partition) {
	unescape := func(text string) string {
		if plain, err := url.PathUnescape(text); err == nil {
			return plain
		}
		return text
	}
	for folder := range strings.SplitSeq(folders, "/") {
		if column, value, ok := strings.Cut(folder, "="); ok && column != "" {
			p := Partition{Column: unescape(column)}
			if value != "__HIVE_DEFAULT_PARTITION__" {
				p.Value = Value{Kind: Field, Text: unescape(value)}
			}
			all = append(all, p)
		}
	}
	return all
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
	if err := refuseLakeAbove(name); err != nil {
		return nil, true, err
	}
	files, err = walkLocal(name, []os.FileInfo{info})
	return files, true, err
}

// walkLocal follows symbolic links, except those to the folders that it is in.
func walkLocal(folder string, parents []os.FileInfo) (files []File, err error) {
	entries, err := os.ReadDir(folder)
	if err = cmp.Or(err, refuseLakeAt(folder)); err != nil {
		return nil, err
	}
	for _, e := range entries {
		if hidden(e.Name()) {
			continue
		}
		switch f, info, err := statLocal(filepath.Join(folder, e.Name())); {
		case err != nil && (e.IsDir() || formatByName(e.Name()) != ""):
			return nil, err
		case err != nil || !info.IsDir():
			files = append(files, f)
		case !slices.ContainsFunc(parents, func(p os.FileInfo) bool { return os.SameFile(p, info) }):
			below, err := walkLocal(f.Name, append(parents, info))
			if err != nil {
				return nil, err
			}
			files = append(files, below...)
		}
	}
	return files, nil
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

func listBucket(ctx context.Context, location string) (files []File, folder bool, err error) {
	scheme, rest, _ := strings.Cut(location, "://")
	bucket, key, _ := strings.Cut(rest, "/")
	root, prefix := scheme+"://"+bucket, strings.Trim(key, "/")
	store, err := objstore.OpenTree(root)
	if err != nil {
		return nil, false, err
	}
	objects, err := store.Walk(ctx, prefix)
	if folder = len(objects) > 0; err == nil && !folder {
		parent, _ := path.Split(key)
		objects, err = store.List(ctx, strings.Trim(parent, "/"))
		objects = slices.DeleteFunc(objects, func(o objstore.Info) bool { return o.Name != key })
	}
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", location, err)
	} else if len(objects) == 0 {
		return nil, false, fmt.Errorf("%s: no such object, and no object under that prefix", location)
	}
	for _, o := range objects {
		if err := refuseLake(location, o.Name); err != nil && folder {
			return nil, false, err
		}
		if name := root + "/" + o.Name; !slices.ContainsFunc(strings.Split(strings.TrimPrefix(o.Name, prefix), "/"), hidden) {
			files = append(files, File{Name: name, Location: name, Size: o.Size, Modified: o.Modified, store: store, object: o})
		}
	}
	return files, folder, nil
}

package datafile

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// refuseLake returns an error if a slash-separated path belongs to the log of a table format. Such a table's
// folder keeps the files of deleted and replaced rows, and only the log tells which count.
func refuseLake(folder, entry string) error {
	format := ""
	switch entry = "/" + entry + "/"; {
	case strings.Contains(entry, "/_delta_log/"):
		format = "a Delta Lake"
	case strings.Contains(entry, "/.hoodie/"):
		format = "a Hudi"
	case strings.Contains(entry, "/metadata/") && strings.Contains(path.Base(entry), ".metadata.json"):
		format = "an Iceberg"
	default:
		return nil
	}
	return fmt.Errorf("%s is %s table, whose files may hold deleted and replaced rows: "+
		"write its current rows to Parquet with a tool that reads its log, or name the files to import", folder, format)
}

// refuseLakeAbove is refuseLake for a local folder that may be a partition of such a table, or Iceberg's data.
func refuseLakeAbove(folder string) error {
	folder, err := filepath.Abs(folder)
	for err == nil && (strings.Contains(filepath.Base(folder), "=") || filepath.Base(folder) == "data") {
		folder = filepath.Dir(folder)
		err = refuseLakeAt(folder)
	}
	return err
}

// refuseLakeAt is refuseLake for the entries of a local folder.
func refuseLakeAt(folder string) error {
	for _, pattern := range []string{"_delta_log", ".hoodie", "metadata/*.metadata.json*"} {
		if found, _ := fs.Glob(os.DirFS(folder), pattern); found != nil { // the patterns are valid
			return refuseLake(folder, found[0])
		}
	}
	return nil
}

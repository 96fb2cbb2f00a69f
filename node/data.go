package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// identity is what DATA/NODE says. It never changes after the first start, but for Slots.
type identity struct {
	Format  int    `json:"format"`
	Kind    string `json:"kind"` // node, observer or router
	Node    string `json:"node"`
	Cluster string `json:"cluster"`
	Shard   uint16 `json:"shard,omitempty"`
	Slots   int    `json:"slots,omitempty"` // of the cluster, once the node has seen its map

	// StandaloneTerm is the last term that the directory's log had as that of a standalone server.
	StandaloneTerm uint32 `json:"standaloneTerm,omitempty"`
}

var nodeName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`)

// dataDir is an opened data directory.
type dataDir struct {
	fs   vfs.FS
	path string
	lock io.Closer
	id   identity

	formats formatVersions
}

// openData takes a data directory for this process, or makes one.
func openData(f vfs.FS, path string, want identity) (*dataDir, error) {
	if !nodeName.MatchString(want.Node) {
		return nil, fmt.Errorf("node id %q: use lower-case letters, digits and hyphens", want.Node)
	}
	if err := makeDir(f, path); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	lock, err := f.Lock(f.PathJoin(path, "LOCK"))
	if err != nil {
		return nil, fmt.Errorf("data directory %s is in use by another process (%w)", path, err)
	}
	d := &dataDir{fs: f, path: path, lock: lock}
	if err := d.identify(want); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return d, nil
}

// identify compares DATA/NODE with who this node says it is.
func (d *dataDir) identify(want identity) error {
	want.Format = dataFormat
	b, flipped, err := readNodeFile(d.fs, d.path)
	if errors.Is(err, fs.ErrNotExist) || os.IsNotExist(err) {
		d.formats = firstFormats
		return d.write(want)
	}
	if err != nil {
		return err
	}
	file, err := parseNodeFile(b)
	if err != nil {
		return fmt.Errorf("data directory %s: %w", d.path, err)
	}
	have := file.identity
	have.Format, want.Slots, want.StandaloneTerm = dataFormat, have.Slots, have.StandaloneTerm
	d.id, d.formats = have, file.Formats
	if have == want && (flipped || file.Format < dataFormat) {
		return d.write(want) // from now on older builds refuse the directory
	}
	if have == want {
		return d.keepCopy(b)
	}
	err = fmt.Errorf("data directory %s belongs to %s %s of cluster %s, shard %d, not to %s %s of cluster %s, shard %d",
		d.path, have.Kind, have.Node, have.Cluster, have.Shard, want.Kind, want.Node, want.Cluster, want.Shard)
	if have.Kind == "standalone" && want.Kind == "node" {
		err = fmt.Errorf("%w: the directory of a standalone server cannot be used by a primary or standby; "+
			"use a new directory, or make it a primary's with --ha-mode primary --convert-standalone", err)
	}
	if have.Kind == kindConverting {
		err = fmt.Errorf("%w: its conversion was interrupted; finish it with --ha-mode primary --convert-standalone", err)
	}
	return err
}

// settle notes how many slots the cluster has: from then on the node can start without asking.
func (d *dataDir) settle(slots int) error {
	if d.id.Slots == slots {
		return nil
	}
	next := d.id
	next.Slots = slots
	if err := d.store(next); err != nil {
		return err
	}
	d.id.Slots = slots // only this field: the node is running, and other threads read the rest
	return nil
}

func (d *dataDir) write(id identity) error {
	if err := d.store(id); err != nil {
		return err
	}
	d.id = id
	return nil
}

// store replaces the file NODE.
func (d *dataDir) store(id identity) error {
	b, err := json.Marshal(nodeFile{identity: id, Formats: d.formats})
	if err != nil {
		return err
	}
	b = append(b, '\n')
	if err := d.keepCopy(b); err != nil {
		return err
	}
	return integrity.ReplaceFile(d.fs, d.sub("NODE"), b)
}

// writeFile is integrity.ReplaceFile for what only its owner may read.
func writeFile(path string, text []byte) error {
	return integrity.ReplaceFile(private{vfs.Default}, path, text)
}

// private is a file system of files that only their owner may read.
type private struct{ vfs.FS }

func (p private) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return p.OpenReadWrite(name, c)
}

// makeDir makes a directory, and those above it, so that they stay through a power loss:
// what is synced inside a directory is lost with the directory's own entry.
func makeDir(f vfs.FS, path string) error {
	if info, err := f.Stat(path); err == nil {
		if !info.IsDir() {
			return fmt.Errorf("%s is not a directory", path)
		}
		return nil
	}
	parent := f.PathDir(path)
	if parent != path {
		if err := makeDir(f, parent); err != nil {
			return err
		}
	}
	if err := f.MkdirAll(path, 0o700); err != nil {
		return err
	}
	return syncDir(f, parent)
}

func syncDir(f vfs.FS, path string) error {
	dir, err := f.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// sub is a path inside the directory.
func (d *dataDir) sub(name string) string { return d.fs.PathJoin(d.path, name) }

func (d *dataDir) close() error { return d.lock.Close() }

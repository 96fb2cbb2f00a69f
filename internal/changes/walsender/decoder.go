package walsender

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// plugin is an output plugin: it turns commits into messages.
type plugin interface {
	commit(ctx context.Context, c *feed.Commit) error
	// wantsSequences reports whether the plugin sends the marks of sequences.
	wantsSequences() bool
}

// output is where a plugin writes, and what it may know about its session.
type output struct {
	send     func(lsn uint64, commit hlc.Timestamp, data []byte) error // copies data
	database types.OID
	newest   *catalog.Catalog
	settings *types.Settings
}

var plugins = map[string]func(output, []option) (plugin, error){
	"pgoutput":      newPgoutput,
	"test_decoding": newTestDecoding,
}

// decoder is a slot's stream with its plugin.
type decoder struct {
	stream *feed.Stream
	plugin plugin
}

func (s *Server) newDecoder(c session.Caller, slot history.Pin, after hlc.Timestamp, options []option, send func(uint64, hlc.Timestamp, []byte) error) (*decoder, error) {
	p, err := plugins[slot.Plugin](output{send, slot.Database, s.pins.Catalog().In(slot.Database), c.Settings}, options)
	if err != nil {
		return nil, err
	}
	return &decoder{feed.NewStream(s.pins.Source(), after, feed.Options{Database: slot.Database, Sequences: p.wantsSequences(), Memory: c.Memory}), p}, nil
}

// xidOf returns the transaction ID that clients see for a commit. It is never one of the reserved.
func xidOf(ts hlc.Timestamp) uint32 { return max(3, uint32(ts.Millis())*64+uint32(ts.Counter())) }

// firstLSN returns the position of a commit's first message. Its rows follow at ascending odd
// positions below the commit's own, which are the same at every reading: some clients resume by them.
func firstLSN(c *feed.Commit) uint64 { return feed.CommitLSN(c.Time) - 2*uint64(c.Len()) - 1 }

// eachRow calls f with the decoded rows of the changes in tables that wanted accepts.
func eachRow(ctx context.Context, c *feed.Commit, wanted func(*catalog.Relation) (bool, error), maySplit func(*catalog.Relation) bool, f func(lsn uint64, ch feed.Change, before, after types.Row) error) error {
	lsn := firstLSN(c)
	return c.ChangesSplitting(ctx, maySplit, func(ch feed.Change) error {
		lsn += 2
		ok, err := wanted(ch.Table.Rel)
		var rows [2]types.Row
		for i, stored := range [2][]byte{ch.Old, ch.New} {
			if ok && err == nil && stored != nil {
				rows[i], err = ch.Table.Decode(stored, nil)
			}
		}
		if !ok || err != nil {
			return err
		}
		return f(lsn, ch, rows[0], rows[1])
	})
}

// identity is a table's replica identity.
type identity struct {
	kind byte
	key  []int16 // nil unless an index identifies the rows
}

func identityOf(rel *catalog.Relation) identity {
	kind, index := rel.Identity()
	id := identity{kind: kind}
	if index != nil {
		id.key, _ = index.Columns()
	}
	return id
}

func (id identity) includes(c *catalog.Column) bool {
	return id.kind == catalog.IdentityFull || slices.Contains(id.key, c.Num)
}

// needsOld reports whether a subscriber needs the old row to apply an update.
func (id identity) needsOld(before, after types.Row) bool {
	return id.kind == catalog.IdentityFull || slices.ContainsFunc(id.key, func(num int16) bool {
		return !bytes.Equal(types.AppendKey(nil, before[num-1], false, false), types.AppendKey(nil, after[num-1], false, false))
	})
}

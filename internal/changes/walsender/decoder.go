package walsender

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// plugin is an output plugin: it turns commits into messages.
type plugin interface {
	commit(ctx context.Context, c *feed.Commit) error
	// replays reports whether the plugin sends definitions and the marks of sequences.
	replays() bool
}

// output is where a plugin writes, and what it may know about its session.
type output struct {
	send     func(lsn uint64, commit hlc.Timestamp, data []byte) error // copies data
	at       *positions
	database types.OID
	newest   *catalog.Catalog
	settings *types.Settings
	slot     string
}

var plugins = map[string]func(output, []option) (plugin, error){
	"pgoutput":      newPgoutput,
	"test_decoding": newTestDecoding,
}

// decoder is a slot's stream with its plugin.
type decoder struct {
	stream    *feed.Stream
	skipped   *feed.Stream // the commits between the slot and the client's position, which take positions too
	after     hlc.Timestamp
	plugin    plugin
	positions positions
	settings  types.Settings // with the enumerated labels of the current commit
}

func (s *Server) newDecoder(c session.Caller, slot history.Pin, after hlc.Timestamp, options []option, send func(uint64, hlc.Timestamp, []byte) error) (d *decoder, err error) {
	d = &decoder{after: after}
	d.positions.mu.last, d.settings = slot.Rows, *c.Settings
	out := output{send, &d.positions, slot.Database, s.pins.Catalog().In(slot.Database), &d.settings, slot.Name}
	if d.plugin, err = plugins[slot.Plugin](out, options); err != nil {
		return nil, err
	}
	o := feed.Options{Database: slot.Database, Memory: c.Memory, Ordered: true, Replays: d.plugin.replays()}
	d.skipped = feed.NewStream(s.pins.Source(), slot.At, o)
	o.Sequences = o.Replays
	d.stream = feed.NewStream(s.pins.Source(), after, o)
	return d, nil
}

// read passes the commits up to until to the plugin, and calls sent after each.
func (d *decoder) read(ctx context.Context, until hlc.Timestamp, sent func(*feed.Commit) error) error {
	if err := d.skipped.Read(ctx, min(until, d.after), func(c *feed.Commit) error { d.place(c); return nil }); err != nil {
		return err
	}
	return d.stream.Read(ctx, until, func(c *feed.Commit) error {
		d.place(c)
		d.settings.Labels = c.Catalog
		if err := d.plugin.commit(ctx, c); err != nil {
			return err
		}
		return sent(c)
	})
}

func (d *decoder) place(c *feed.Commit) {
	if c.Len()+len(c.Truncated)+len(c.Definitions) > 0 {
		d.positions.place(c.Time, c.Len())
	} else { // it may exist only in this reading, to carry the marks of sequences
		d.positions.first = feed.CommitLSN(c.Time) - 1
	}
}

// advance moves a slot, with the positions of its last rows.
func (s *Server) advance(ctx context.Context, info *session.Info, slot string, d *decoder, to hlc.Timestamp) (hlc.Timestamp, error) {
	rows := d.positions.behind(to)
	return s.pins.AdvanceSlot(ctx, info, slot, to, rows)
}

// xidOf returns the transaction ID that clients see for a commit. It is never one of the reserved.
func xidOf(ts hlc.Timestamp) uint32 { return max(3, uint32(ts.Millis())*64+uint32(ts.Counter())) }

// eachRow calls f with the decoded rows of the changes in tables that wanted accepts, and with each message.
func (o output) eachRow(ctx context.Context, c *feed.Commit, wanted func(*catalog.Relation) (bool, error), maySplit func(*catalog.Relation) bool, f func(lsn uint64, ch feed.Change, before, after types.Row) error) error {
	lsn := o.at.first
	return c.ChangesSplitting(ctx, maySplit, func(ch feed.Change) error {
		if lsn += 2; ch.Op == feed.Message {
			return f(lsn, ch, nil, nil)
		}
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

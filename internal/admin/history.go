package admin

import (
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// historyMax bounds the failovers that are shown; the oldest go first.
const historyMax = 1000

// historyRows are the rows of helios.failover_history, oldest first: the terms that began with
// another primary than the one before. They are read from the shard's own log, so every node
// knows all of them.
func historyRows(id cluster.ShardID, terms []shard.TermStart) ([]types.Row, error) {
	var rows []types.Row
	last := ""
	for _, t := range terms {
		if len(t.Note) == 0 { // a term of the standalone server that the shard once was
			continue
		}
		note, err := ha.ParseTermNote(t.Note)
		if err != nil {
			return nil, types.Errorf("XX001", "term %d: %w", t.Term, err)
		}
		if last != "" && note.Node != last {
			rows = append(rows, types.Row{
				moment(note.At), positive(id), types.Int(int64(t.Term)), text(last), text(note.Node), lsn(t.LSN), types.Bool(note.Planned),
				types.Bool(note.Lossy), types.Bool(note.Forced),
			})
		}
		last = note.Node
	}
	return slices.Clone(rows[max(0, len(rows)-historyMax):]), nil
}

// lostRows are the rows of helios.lost_writes.
func lostRows(node string, id cluster.ShardID, writes []shard.LostWrite) ([]types.Row, error) {
	var rows []types.Row
	for _, w := range writes {
		row := types.Null
		if w.Row != "" {
			var err error
			if row, err = types.NormalizeJSON(w.Row); err != nil {
				return nil, err
			}
		}
		rows = append(rows, types.Row{
			text(node), positive(id), types.Int(int64(w.Term)), lsn(w.LSN), moment(w.Committed), types.Int(int64(w.Bytes)),
			text(w.Table), text(w.Operation), row,
		})
	}
	return rows, nil
}

package stream

import (
	"bytes"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/shard/unitgrid"
	"github.com/heliosdb/helios/shard"
)

// One Copy call can ask for a grid of tables and units in the place of a key range. The source then sends those
// pairs that have rows.
//
// gridWanted is the metadata of such a call: unitgrid.Grid.Encode.
const gridWanted = "helios-grid-bin"

// piece is what one Copy call fetches: a key range, or a grid if that is not nil.
type piece struct {
	keys [2][]byte
	grid []byte
}

func piecesOfRanges(ranges [][2][]byte) []piece {
	out := make([]piece, len(ranges))
	for i, r := range ranges {
		out[i].keys = r
	}
	return out
}

// piecesOfGrids divides grids among parallel streams.
func piecesOfGrids(grids []unitgrid.Grid, streams int) (out []piece) {
	for _, g := range grids {
		if len(g.Tables)*len(g.Units) <= 1 { // a key range says it all
			out = append(out, piecesOfRanges(unitgrid.Ranges(g.All()))...)
			continue
		}
		for _, part := range g.Split(streams) {
			out = append(out, piece{grid: part.Encode()})
		}
	}
	return out
}

// context returns the context of the piece's Copy call.
func (p piece) context(ctx context.Context) context.Context {
	if p.grid == nil {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, gridWanted, string(p.grid))
}

// requestedRanges returns the key ranges that a Copy call has yet to send, in ascending order.
func requestedRanges(ctx context.Context, s *shard.Shard, req *rpc.CopyRequest) ([][2][]byte, error) {
	ranges, after := [][2][]byte{{req.GetRange().GetStart(), req.GetRange().GetEnd()}}, req.GetResumeAfter()
	if wanted := metadata.ValueFromIncomingContext(ctx, gridWanted); len(wanted) > 0 {
		g, err := unitgrid.Decode([]byte(wanted[0]))
		if err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
		if ranges, err = (shard.MoveGrids{Shard: s}).Occupied(g); err != nil {
			return nil, status.Error(codes.Internal, err.Error())
		}
		for len(ranges) > 0 && bytes.Compare(ranges[0][1], after) <= 0 {
			ranges = ranges[1:]
		}
	}
	if len(ranges) > 0 && bytes.Compare(after, ranges[0][0]) > 0 {
		ranges[0][0] = after
	}
	return ranges, nil
}

// Package rebuild restores a lost control store from what the shards have logged.
//
// Every shard logs which units it owns, with an epoch that grows at each move. Plan, a pure function,
// turns the nodes' reports into a cluster map and one lease for each shard, or into a list of
// conflicts. Run collects the reports and writes the result.
package rebuild

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/shard/record"
)

// Report is what one node knows without the control store.
type Report struct {
	Node  cluster.Node
	Shard cluster.ShardID
	Zone  string
	Slots int

	Self     ha.Member
	Position ha.Position
	Term     uint32   // the highest that the node has promised
	Serving  bool     // it is the primary, and its lease is valid
	Copying  bool     // it is taking a base backup, so its data does not count
	Lease    ha.Lease // the last one that it saw; zero after a restart
	Mode     ha.Mode  // the sync mode that it was started with as a primary; empty for a standby
	Count    int      // of Mode

	Map      *cluster.Map      // the newest that it has seen; nil after a restart
	Owned    record.Ownership  // by its whole log, applied or not
	Tables   map[uint32]uint64 // the generation of each table's cells, by storage id
	Protocol protocol.Version  // of the cluster, as last seen
	Database string            // the name that it would give to the first database
}

// Node is the part that a shard node plays in a rebuild.
type Node interface {
	Report() (Report, error)
	// CleanUp stops the copies of a reshard that was lost with the store, and deletes the rows of
	// units that other shards own. It fails until the node is primary under the map of that ownership version.
	CleanUp(ctx context.Context, ownership uint64) error
}

// The service has two rare calls, so it carries JSON in protobuf's wrapper and needs no generated code.
const (
	service        = "helios.Rebuild"
	reportBytesMax = 1 << 30
)

type request struct {
	Cluster   string
	Ownership uint64
}

// Register serves n on a node's replication port, for callers that name its cluster.
func Register(server grpc.ServiceRegistrar, clusterName string, n Node) {
	method := func(name string, run func(context.Context, request) (Report, error)) grpc.MethodDesc {
		handle := func(ctx context.Context, in any) (any, error) {
			var req request
			if err := json.Unmarshal(in.(*wrapperspb.BytesValue).GetValue(), &req); err != nil {
				return nil, status.Error(codes.InvalidArgument, err.Error())
			}
			if req.Cluster != clusterName {
				return nil, status.Errorf(codes.FailedPrecondition, "this node belongs to cluster %q", clusterName)
			}
			report, err := run(ctx, req)
			if err != nil {
				return nil, err
			}
			out, err := json.Marshal(report)
			return wrapperspb.Bytes(out), err
		}
		return grpc.MethodDesc{MethodName: name, Handler: func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			in := new(wrapperspb.BytesValue)
			if err := decode(in); err != nil {
				return nil, err
			}
			if intercept == nil {
				return handle(ctx, in)
			}
			return intercept(ctx, in, &grpc.UnaryServerInfo{FullMethod: "/" + service + "/" + name}, handle)
		}}
	}
	server.RegisterService(&grpc.ServiceDesc{ServiceName: service, HandlerType: (*Node)(nil), Methods: []grpc.MethodDesc{
		method("Report", func(context.Context, request) (Report, error) { return n.Report() }),
		method("CleanUp", func(ctx context.Context, r request) (Report, error) { return Report{}, n.CleanUp(ctx, r.Ownership) }),
	}}, n)
}

// Client calls the nodes of one cluster at their replication addresses.
type Client struct {
	Cluster string
	Dial    []grpc.DialOption
}

func (c Client) call(ctx context.Context, addr, method string, ownership uint64) (report Report, err error) {
	conn, err := grpc.NewClient("passthrough:///"+addr, c.Dial...)
	if err != nil {
		return report, err
	}
	defer conn.Close()
	in, err := json.Marshal(request{c.Cluster, ownership})
	if err != nil {
		return report, err
	}
	out := new(wrapperspb.BytesValue)
	if err := conn.Invoke(ctx, "/"+service+"/"+method, wrapperspb.Bytes(in), out, grpc.MaxCallRecvMsgSize(reportBytesMax)); err != nil {
		return report, err
	}
	err = json.Unmarshal(out.GetValue(), &report)
	return report, err
}

package diagnostics

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const (
	service = "helios.v1.Diagnostics"
	method  = "/" + service + "/Collect"
	// replyBytes exceeds a full log with metrics and profiles.
	replyBytes = 64 << 20
	// answerTimeout is how long Gather waits for a process beyond the duration of its CPU profile.
	answerTimeout = 15 * time.Second
)

// A Collector returns the files of one process, with a CPU profile over the given duration.
type Collector func(ctx context.Context, cpu time.Duration) (Files, error)

// Register serves p on a gRPC server, which must admit only the processes of its cluster.
func Register(server grpc.ServiceRegistrar, p *Process) {
	collect := func(ctx context.Context, in any) (any, error) {
		out, err := json.Marshal(p.Collect(ctx, min(in.(*durationpb.Duration).AsDuration(), MaxDuration)))
		return wrapperspb.Bytes(out), err
	}
	handler := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		in := new(durationpb.Duration)
		if err := decode(in); err != nil {
			return nil, err
		}
		if intercept == nil {
			return collect(ctx, in)
		}
		return intercept(ctx, in, &grpc.UnaryServerInfo{FullMethod: method}, collect)
	}
	server.RegisterService(&grpc.ServiceDesc{ServiceName: service, Methods: []grpc.MethodDesc{{MethodName: "Collect", Handler: handler}}}, nil)
}

// Remote returns the Collector of the process that has called Register for the server at addr.
func Remote(addr string, options []grpc.DialOption) Collector {
	return func(ctx context.Context, cpu time.Duration) (files Files, err error) {
		conn, err := grpc.NewClient("passthrough:///"+addr, options...)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		out := new(wrapperspb.BytesValue)
		if err := conn.Invoke(ctx, method, durationpb.New(cpu), out, grpc.MaxCallRecvMsgSize(replyBytes)); err != nil {
			return nil, err
		}
		return files, json.Unmarshal(out.GetValue(), &files)
	}
}

// Gather asks all processes at once, so that their profiles cover the same time. A process that does not
// answer has only a file that says why.
func Gather(ctx context.Context, processes map[string]Collector, cpu time.Duration) map[string]Files {
	ctx, cancel := context.WithTimeout(ctx, cpu+answerTimeout)
	defer cancel()
	all := map[string]Files{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for name, collect := range processes {
		calls.Go(func() {
			files, err := collect(ctx, cpu)
			if err != nil { // about the connection, so it quotes no data
				files = Files{errorFile: []byte("the process does not answer: " + err.Error() + "\n")}
			}
			mu.Lock()
			defer mu.Unlock()
			all[name] = files
		})
	}
	calls.Wait()
	return all
}

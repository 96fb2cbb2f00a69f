package consensus

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// lateRefusal is a watch service that always does what etcd's does in a rare race: it refuses a watch
// whose creation has met the end of the stream.
type lateRefusal struct {
	pb.UnimplementedWatchServer
	requested *sync.WaitGroup
}

func (s lateRefusal) Watch(stream pb.Watch_WatchServer) error {
	_, err := stream.Recv()
	s.requested.Done()
	if err != nil {
		return err
	}
	<-stream.Context().Done()
	return stream.Send(&pb.WatchResponse{WatchId: clientv3.InvalidWatchID, Created: true, Canceled: true})
}

// Clients can be closed although their watches were being created while the member stopped.
func TestWatchCreatedDuringStop(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serving, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	server := grpc.NewServer(grpc.StreamInterceptor(until(serving)))
	defer server.Stop()
	var requested, threads sync.WaitGroup
	pb.RegisterWatchServer(server, lateRefusal{requested: &requested})
	go server.Serve(listener) //nolint:errcheck // Stop ends it

	watching, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range 200 { // a client gets stuck only if it sees the stream's end before it has ended the watch
		client, err := Credentials{}.client([]string{listener.Addr().String()})
		if err != nil {
			t.Fatal(err)
		}
		requested.Add(1)
		threads.Go(func() {
			for range client.Watch(watching, "k") {
			}
			client.Close()
		})
	}
	requested.Wait()
	time.AfterFunc(200*time.Millisecond, hangUp) // after the clients have been told to open no further stream
	server.GracefulStop()
	cancel()

	closed := make(chan struct{})
	go func() {
		threads.Wait()
		close(closed)
	}()
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Fatal("a client could not be closed")
	}
}

package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/heliosdb/helios/cluster"
)

// serialKey holds the ownership version and the version of the cluster map, in a form that sorts
// bytewise. Each write of the map updates it, so that etcd itself can compare it in a transaction.
const serialKey = "serial"

func serialWrite(m *cluster.Map) Write {
	return Write{key: serialKey, value: fmt.Appendf(nil, "%020d.%020d", m.Ownership, m.Version), kind: put, unconditional: true}
}

// ErrStale is returned by every call of a client made by Credentials.Follow while the store is empty,
// or older than one that the client has used.
var ErrStale = errors.New("the control store is empty, or older than the running cluster")

// highWater is the greatest serial that a client has seen. A nil *highWater accepts any store.
type highWater struct {
	mu     sync.Mutex
	serial string
}

func (h *highWater) get() string {
	if h == nil {
		return ""
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.serial
}

func (h *highWater) raise(serial []byte) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.serial = max(h.serial, string(serial))
}

// do runs op on condition that the store's serial has reached the high-water mark, and returns its
// response with the store's revision. Condition and op are one transaction, so a stale store is
// neither read nor written. serializable lets a member answer a read without asking the leader.
func (s *etcdStore) do(ctx context.Context, op clientv3.Op, serializable bool) (*pb.ResponseOp, int64, error) {
	var recent []clientv3.Cmp
	if least := s.seen.get(); least != "" {
		// etcd has no ≥. Serials have one length, so this bound lies between least and its predecessor.
		bound := least[:len(least)-1] + string(least[len(least)-1]-1) + "~"
		recent = append(recent, clientv3.Compare(clientv3.Value(s.prefix+serialKey), ">", bound))
	}
	var options []clientv3.OpOption
	if serializable {
		options = append(options, clientv3.WithSerializable())
	}
	resp, err := s.client.Txn(clientv3.WithRequireLeader(ctx)).If(recent...).Then(op, clientv3.OpGet(s.prefix+serialKey, options...)).Commit()
	if err != nil {
		return nil, 0, err
	}
	if !resp.Succeeded {
		return nil, 0, ErrStale
	}
	for _, kv := range resp.Responses[1].GetResponseRange().Kvs {
		s.seen.raise(kv.Value)
	}
	return resp.Responses[0], resp.Header.Revision, nil
}

package regionsync

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/types"
)

// peers tracks which regions respond, and calls them. It is safe for concurrent use.
type peers struct {
	client *http.Client
	mu     struct {
		sync.Mutex
		byAddress map[string]*peer
		heard     map[string]time.Time // by region ID
		last      map[string]status    // by region ID
	}
}

// peer is one address.
type peer struct {
	address string
	status  status
	err     error           // of the last poll
	alive   context.Context // ends when a poll fails, and with it the calls in progress
	lost    context.CancelFunc
}

const pollTimeout = 5 * time.Second

var errNotPolled = errors.New("not contacted yet")

func newPeers(o *Options) *peers {
	p := &peers{client: &http.Client{Transport: &http.Transport{
		TLSClientConfig: o.Trust.Client, MaxIdleConnsPerHost: 4, TLSHandshakeTimeout: pollTimeout,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return o.Dial(ctx, address) },
	}}}
	p.mu.byAddress, p.mu.heard, p.mu.last = map[string]*peer{}, map[string]time.Time{}, map[string]status{}
	return p
}

// stream sends a request, and calls f with each reply.
func (p *peers) stream(ctx context.Context, address string, r request, f func(reply) error) error {
	body, err := json.Marshal(r)
	if err != nil {
		return err
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+address+path, bytes.NewReader(body))
	if err != nil {
		return unreachable(address, err)
	}
	post.Header.Set(accessHeader, "1")
	response, err := p.client.Do(post)
	if err != nil {
		return unreachable(address, errors.Unwrap(err))
	}
	defer response.Body.Close()
	d := json.NewDecoder(response.Body)
	d.DisallowUnknownFields()
	for {
		var next reply
		if err := d.Decode(&next); err != nil {
			return unreachable(address, err)
		}
		if e := next.Failure; e != nil {
			return &types.Error{Code: e.Code, Message: e.Message, Detail: e.Detail, Hint: e.Hint}
		}
		if err := f(next); err != nil {
			return err
		}
		if next.Part == nil {
			_, _ = io.Copy(io.Discard, response.Body) // keeps the connection
			return nil
		}
	}
}

func unreachable(address string, err error) error {
	if _, stranger := errors.AsType[x509.UnknownAuthorityError](err); stranger {
		return types.Errorf("28000", "the region at %s has another secret", address).WithHint("All regions need the same --ha-secret-file.")
	}
	return types.Errorf("08006", "cannot reach the region at %s: %w", address, err)
}

// ask sends a request to an address, and returns the last reply.
func (p *peers) ask(ctx context.Context, address string, r request) (last reply, err error) {
	err = p.stream(ctx, address, r, func(next reply) error {
		last = next
		return nil
	})
	return last, err
}

// reach runs f with the address of a region, and cancels it if the region stops responding.
func (p *peers) reach(ctx context.Context, region member, f func(ctx context.Context, address string) error) error {
	for _, each := range p.all() {
		if each.err == nil && each.status.Self.ID == region.ID {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(each.alive, cancel)()
			return f(ctx, each.address)
		}
	}
	return types.Errorf("08006", "region %q is unreachable", region.Name)
}

func (p *peers) call(ctx context.Context, region member, r request) (last reply, err error) {
	err = p.reach(ctx, region, func(ctx context.Context, address string) (err error) {
		last, err = p.ask(ctx, address, r)
		return err
	})
	return last, err
}

// all returns the known addresses in order.
func (p *peers) all() (out []peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, address := range slices.Sorted(maps.Keys(p.mu.byAddress)) {
		out = append(out, *p.mu.byAddress[address])
	}
	return out
}

// responding returns one status for each other region that answered its last poll.
func (p *peers) responding(self string) (out []status) {
	for _, each := range p.all() {
		if id := each.status.Self.ID; each.err == nil && id != self && !slices.ContainsFunc(out, func(s status) bool { return s.Self.ID == id }) {
			out = append(out, each.status)
		}
	}
	return out
}

// lastHeard returns a region's last status, and for how long it has been silent. For one that never
// responded, that counts from the first call.
func (p *peers) lastHeard(id string) (status, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.heard[id].IsZero() {
		p.mu.heard[id] = time.Now()
	}
	return p.mu.last[id], time.Since(p.mu.heard[id])
}

// keep forgets the addresses that do not respond and are not listed.
func (p *peers) keep(addresses []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.mu.byAddress, func(address string, each *peer) bool { return each.err != nil && !slices.Contains(addresses, address) })
}

// poll asks an address for its status.
func (p *peers) poll(ctx context.Context, address, cluster string) (status, error) {
	limited, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	r, err := p.ask(limited, address, request{Op: opStatus})
	if err == nil && r.Status.Cluster != cluster {
		err = types.Errorf("55000", "the region at %s belongs to cluster %q, not %q", address, r.Status.Cluster, cluster).WithHint("All regions need the same cluster name.")
	}
	if ctx.Err() != nil {
		return r.Status, context.Cause(ctx)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	each := p.mu.byAddress[address]
	if each == nil {
		each = &peer{address: address, err: errNotPolled}
		p.mu.byAddress[address] = each
	}
	if err == nil && each.err != nil {
		each.alive, each.lost = context.WithCancel(context.Background())
	} else if err != nil && each.err == nil {
		each.lost()
	}
	if each.err = err; err == nil {
		each.status, p.mu.last[r.Status.Self.ID], p.mu.heard[r.Status.Self.ID] = r.Status, r.Status, time.Now()
	}
	return r.Status, err
}

package feed

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Pins creates, advances and drops pins for the sessions of one process, and renews their leases.
// It is safe for concurrent use.
//
// Goroutines: the owner calls Run.
type Pins struct {
	o       PinsOptions
	process string
	last    atomic.Pointer[history.State] // what Run read last, for metrics

	mu struct {
		sync.Mutex
		leased  map[string]uint32      // pin name → session
		watched map[*session.Info]bool // sessions that release their leases when they end
	}
}

// PinsOptions say what Pins works on.
type PinsOptions struct {
	Source  history.Source
	Catalog func() *catalog.Catalog // the newest
	Alone   bool                    // no other process serves sessions, so other leases are void
	Logger  *slog.Logger
}

const (
	leaseTime      = 10 * time.Second
	renewEvery     = 3 * time.Second
	releaseTimeout = 5 * time.Second // a lease that cannot be released expires

	// clientProcess is the holder of a lease that a client renews, through any session. Such a lease lasts longer,
	// because the client must first reconnect.
	clientProcess   = "client"
	clientLeaseTime = 90 * time.Second
)

// NewPins returns the pins of a source.
func NewPins(o PinsOptions) *Pins {
	p := &Pins{o: o, process: rand.Text()[:12]}
	p.mu.leased, p.mu.watched = map[string]uint32{}, map[*session.Info]bool{}
	return p
}

// Source returns the history that the pins hold.
func (p *Pins) Source() history.Source { return p.o.Source }

// Catalog returns the newest catalog.
func (p *Pins) Catalog() *catalog.Catalog { return p.o.Catalog() }

// Active reports whether a session holds a pin's lease.
func (p *Pins) Active(pin *history.Pin, now hlc.Timestamp) bool {
	if pin.Lease.Process != p.process {
		return (!p.o.Alone || pin.Lease.Process == clientProcess) && pin.Lease.Until > now
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	_, held := p.mu.leased[pin.Name]
	return held
}

func (p *Pins) lease(pid uint32, now hlc.Timestamp) history.Lease {
	return history.Lease{Process: p.process, Session: pid, Until: hlc.At(now.Millis()+leaseTime.Milliseconds(), 0)}
}

func (p *Pins) leasedTo(pin *history.Pin, pid uint32) bool {
	return pin != nil && pin.Lease.Process == p.process && pin.Lease.Session == pid
}

// orphaned reports whether a temporary pin has outlived its session.
func (p *Pins) orphaned(pin *history.Pin, now hlc.Timestamp) bool {
	ofFormerProcess := p.o.Alone && pin.Lease.Process != p.process && pin.Lease.Process != clientProcess
	return pin.Abandoned(now) || pin.Temporary && ofFormerProcess
}

// track has Run renew a session's lease until it is released or the session ends.
func (p *Pins) track(info *session.Info, name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.leased[name] = info.PID
	if p.mu.watched[info] {
		return
	}
	p.mu.watched[info] = true
	info.AtClose(func() {
		p.mu.Lock()
		delete(p.mu.watched, info)
		leased := maps.Clone(p.mu.leased)
		p.mu.Unlock()
		for name, pid := range leased {
			if pid == info.PID {
				p.Release(info, name)
			}
		}
	})
}

func (p *Pins) untrack(name string, pid uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.leased[name] == pid {
		delete(p.mu.leased, name)
	}
}

// CheckName applies PostgreSQL's rules for the names of replication slots.
func CheckName(name string) error {
	switch {
	case name == "":
		return types.Errorf("42602", "replication slot name %q is too short", name)
	case len(name) > 63:
		return types.Errorf("42622", "replication slot name %q is too long", name)
	case strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") != "":
		return types.Errorf("42602", "replication slot name %q contains invalid character", name).
			WithHint("Replication slot names may only contain lower case letters, numbers, and the underscore character.")
	}
	return nil
}

// Create stores a pin with the given name, kind, plugin and temporary flag. Its timestamp is the
// present, unless pin.At names one that something else holds meanwhile.
func (p *Pins) Create(ctx context.Context, info *session.Info, pin history.Pin) (history.Pin, error) {
	maxAge, _ := info.Raw("helios.max_pin_age")
	pin.MaxAgeMs, _ = strconv.ParseInt(maxAge, 10, 64) // SET has validated it
	pin.Database = info.DatabaseOID
	given := pin.At
	err := p.o.Source.UpdatePin(ctx, pin.Name, pin.Kind != history.Snapshot, func(old *history.Pin, now hlc.Timestamp) (_ *history.Pin, err error) {
		if old != nil && !p.orphaned(old, now) {
			return nil, types.Errorf("42710", "replication slot %q already exists", pin.Name)
		}
		if given == 0 { // under the catalog lock, so every later definition finds the pin
			pin.At, err = p.o.Source.Now(ctx)
		}
		if pin.Temporary {
			pin.Lease = p.lease(info.PID, now)
		}
		return &pin, err
	})
	if err == nil && pin.Temporary {
		p.track(info, pin.Name)
	}
	return pin, err
}

func errMissing(name string) error {
	return types.Errorf("42704", "replication slot %q does not exist", name)
}

func errInvalidated(name string) error {
	return types.Errorf("55000", "cannot read from logical replication slot %q", name).
		WithDetail("The slot is lost: it was older than helios.max_pin_age, a disk was nearly full, or a failover may have lost commits.").
		WithHint("Drop the slot, create it again, and copy the data from its new snapshot.")
}

// mayChange refuses a pin that does not exist, or that another session uses.
func (p *Pins) mayChange(info *session.Info, name string, pin *history.Pin, now hlc.Timestamp) error {
	switch {
	case pin == nil:
		return errMissing(name)
	case p.Active(pin, now) && !p.leasedTo(pin, info.PID) && pin.Lease.Process != clientProcess:
		return types.Errorf("55006", "replication slot %q is active for PID %d", name, pin.Lease.Session)
	}
	return nil
}

// Get returns a pin whose history is complete.
func (p *Pins) Get(ctx context.Context, name string) (history.Pin, error) {
	state, err := p.o.Source.Pins(ctx)
	if err != nil {
		return history.Pin{}, err
	}
	switch pin := state.Find(name); {
	case pin == nil || p.orphaned(pin, state.Now):
		return history.Pin{}, errMissing(name)
	case !state.Readable(pin):
		return history.Pin{}, errInvalidated(name)
	default:
		return *pin, nil
	}
}

// Acquire makes a session the only reader of a pin, until Release or the session's end.
func (p *Pins) Acquire(ctx context.Context, info *session.Info, name string) (pin history.Pin, err error) {
	if _, err := p.Get(ctx, name); err != nil {
		return pin, err
	}
	err = p.o.Source.UpdatePin(ctx, name, false, func(old *history.Pin, now hlc.Timestamp) (*history.Pin, error) {
		if err := p.mayChange(info, name, old, now); err != nil {
			return nil, err
		}
		p.track(info, name) // under the pin's lock, so that the next session of this process finds it active
		pin = *old
		pin.Lease = p.lease(info.PID, now)
		return &pin, nil
	})
	if err != nil && !pin.Temporary {
		p.untrack(name, info.PID)
	}
	return pin, err
}

// Renew makes a temporary pin independent of its session, and keeps it for clientLeaseTime from now.
func (p *Pins) Renew(ctx context.Context, info *session.Info, name string) error {
	err := p.o.Source.UpdatePin(ctx, name, false, func(old *history.Pin, now hlc.Timestamp) (*history.Pin, error) {
		switch err := p.mayChange(info, name, old, now); {
		case err != nil:
			return nil, err
		case !old.Temporary:
			return nil, types.Errorf("42809", "pin %q is not temporary", name)
		case !old.Holds(now):
			return nil, errInvalidated(name)
		}
		old.Lease = history.Lease{Process: clientProcess, Until: hlc.At(now.Millis()+clientLeaseTime.Milliseconds(), 0)}
		return old, nil
	})
	if err == nil {
		p.untrack(name, info.PID)
	}
	return err
}

// Release ends a session's lease, and with it a temporary pin.
func (p *Pins) Release(info *session.Info, name string) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	p.untrack(name, info.PID)
	err := p.o.Source.UpdatePin(ctx, name, false, func(old *history.Pin, _ hlc.Timestamp) (*history.Pin, error) {
		switch {
		case !p.leasedTo(old, info.PID):
			return old, nil
		case old.Temporary:
			return nil, nil
		}
		old.Lease = history.Lease{}
		return old, nil
	})
	if err != nil {
		p.o.Logger.Debug("release a pin", "pin", name, "err", err)
	}
}

// Advance moves a range pin forward to a timestamp, but not beyond the present, and returns where
// the pin is then.
func (p *Pins) Advance(ctx context.Context, info *session.Info, name string, to hlc.Timestamp) (hlc.Timestamp, error) {
	return p.AdvanceSlot(ctx, info, name, to, history.RowLSNs{})
}

// AdvanceSlot is Advance for a reader that knows the positions of the rows up to there.
func (p *Pins) AdvanceSlot(ctx context.Context, info *session.Info, name string, to hlc.Timestamp, rows history.RowLSNs) (at hlc.Timestamp, err error) {
	err = p.o.Source.UpdatePin(ctx, name, false, func(old *history.Pin, now hlc.Timestamp) (*history.Pin, error) {
		switch err := p.mayChange(info, name, old, now); {
		case err != nil:
			return nil, err
		case old.Kind != history.Range:
			return nil, types.Errorf("42809", "pin %q is not a range pin", name)
		case !old.Holds(now):
			return nil, errInvalidated(name)
		}
		if to > now {
			var err error
			if now, err = p.o.Source.Now(ctx); err != nil {
				return nil, err
			}
		}
		old.At = max(old.At, min(to, now))
		old.Rows = history.RowLSNs{Odd: max(old.Rows.Odd, rows.Odd), Even: max(old.Rows.Even, rows.Even)}
		at = old.At
		return old, nil
	})
	return at, err
}

// Drop removes a pin that no other session uses.
func (p *Pins) Drop(ctx context.Context, info *session.Info, name string) error {
	err := p.o.Source.UpdatePin(ctx, name, true, func(old *history.Pin, now hlc.Timestamp) (*history.Pin, error) {
		return nil, p.mayChange(info, name, old, now)
	})
	if err == nil {
		p.untrack(name, info.PID)
	}
	return err
}

// Export implements session.Snapshots.
func (p *Pins) Export(ctx context.Context, info *session.Info, at uint64) (name string, release func(), err error) {
	var id [10]byte
	rand.Read(id[:]) //nolint:errcheck // it never fails
	name = fmt.Sprintf("%X-%X-1", id[:5], id[5:])
	_, err = p.Create(ctx, info, history.Pin{Name: name, Kind: history.Snapshot, At: hlc.Timestamp(at), Temporary: true})
	return name, func() { p.Release(info, name) }, err
}

// Import implements session.Snapshots. A superuser may name any pin.
func (p *Pins) Import(ctx context.Context, info *session.Info, name string) (uint64, error) {
	pin, err := p.Get(ctx, name)
	switch super := isSuperuser(info); {
	case types.CodeOf(err) == "42704", err == nil && pin.Kind != history.Snapshot && !super:
		return 0, types.Errorf("22023", "invalid snapshot identifier: %q", name)
	case err == nil && pin.Kind == history.Snapshot && pin.Database != info.DatabaseOID:
		return 0, types.Errorf("0A000", "cannot import a snapshot from a different database")
	}
	return uint64(pin.At), err
}

func isSuperuser(info *session.Info) bool {
	on, _ := info.Setting("is_superuser")
	return on == "on"
}

package node

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/monitor/diagnostics"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/net/socket"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/txn"
)

// World is what a node touches outside of its own memory. The zero World is the real
// one; a simulation puts a network, disks and a control store of its own here.
type World struct {
	FS     vfs.FS
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	Store  func(ctx context.Context, name string) (consensus.Store, error) // nil: etcd at the observers
	Now    func() time.Duration                                            // for leases; nil: CLOCK_BOOTTIME
	Wall   func() int64                                                    // time of day in ms; nil: the machine's
	Turns  *admission.Turns                                                // of tenants on saturated processors; nil: nobody waits
	Busy   func() bool                                                     // the processors are; nil: never
	Logger *slog.Logger

	// Trust is how processes on other machines are known; nil: none are, and nothing listens
	// where they could come in. Host is how they reach this machine; empty: by its host name.
	Trust *auth.Trust
	Host  string
	proof string // shown to nodes of this machine, and asked of them, where there is no Trust

	links    *links            // nil: Dial takes no detours
	versions *versionGate      // nil: one that supports protocol.Newest
	settings map[string]string // defaults of all sessions, from flags
	features feature.Set

	sharers int           // nodes that divide the memory of this process; 0 for one
	region  *regionConfig // nil unless the process is part of a region

	scheduler *throttle.Scheduler // of one router or node; see withResources

	HTTPAllow []netip.Prefix // who may read metrics without a certificate, beside this machine

	FileCheck time.Duration // within which all files are checked for damage; 0: a week

	SegmentBytes int64 // of the log, 0: the default
	FreeBytesMin int64 // of the disk, see shard.Options
	SlotBytes    int64 // of the log, kept for nodes that are behind; 0: the default
	CacheBytes   int64
	Quiet        bool // nothing analyses tables by itself
	// NoDetours leaves a cut link cut, for tests.
	NoDetours    bool
	WorkBytes    int64       // for sorts, groups and joins of all statements; 0: a quarter of the memory budget
	TxBytes      int64       // for changes and locks of all open transactions; 0: an eighth of it
	TxMemory     *txn.Budget // replaces TxBytes, for a caller that watches the budget
	TxSpillBytes int64       // see shard.Options
	VectorBytes  int64       // for the cache of vector indexes; 0: a third of the memory budget

	Admission *admission.Gate // replaces the gate that the memory budget gives, for a caller that watches it
}

func (w World) withDefaults() World {
	if w.FS == nil {
		w.FS = vfs.Default
	}
	if w.Listen == nil {
		w.Listen = socket.Listen
	}
	if w.Dial == nil {
		w.Dial = socket.Dial
	}
	if w.Wall == nil {
		w.Wall = func() int64 { return time.Now().UnixMilli() }
	}
	if w.versions == nil {
		w.versions = &versionGate{supported: protocol.Newest}
	}
	if w.Logger == nil {
		w.Logger = slog.New(slog.DiscardHandler)
	}
	return w
}

// withResources returns the world of one router or node that starts, with a scheduler of its own.
func (w World) withResources() World {
	w.scheduler = throttle.NewScheduler(w.Busy)
	return w
}

// newLogger makes the process's logger.
func newLogger(out io.Writer, level string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, err
	}
	return slog.New(diagnostics.KeepRecent(slog.NewTextHandler(out, &slog.HandlerOptions{Level: l}))), nil
}

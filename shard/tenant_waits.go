package shard

import (
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/session"
)

// reportQueued tells a router whether its statement has waited for a turn, unless it was told the same last time.
func reportQueued(c *conn, queued bool) {
	if queued == c.tenants.queued || c.info.Login != RouterRole {
		return
	}
	value := "off"
	if c.tenants.queued = queued; queued {
		value = "on"
	}
	c.info.ParameterStatus(shardproto.QueuedParameter, value)
}

// turnWaits lists the sessions that wait for a turn, in the form in which routers learn of waits.
func turnWaits(e *Engine) (waits []session.Lock) {
	e.held.Lock()
	defer e.held.Unlock()
	for info, c := range e.held.conns {
		if info.Ticket().Waits() == admission.ForTurn {
			c.mu.Lock()
			waits = append(waits, session.Lock{Owner: uint64(c.mu.txid), PID: info.PID, Mode: session.TurnMode})
			c.mu.Unlock()
		}
	}
	return waits
}

package vecindex

import "slices"

// An update that keeps a row's vector and sort key renews its member, which then has the new version's time. So the owner
// neither reads nor codes the vector, and an old snapshot adds no codes to a search. Such a member is shared: it is also a
// candidate for every earlier snapshot, which the search looks up. Runs are immutable, so a chunk lists its renewals until
// it is packed.

// renewal says that the members of one key with the time from have the time to.
type renewal struct{ from, to uint64 }

// renewalBytes approximates the memory of a renewal without its key.
const renewalBytes = 96

// Has reports whether the Ordered has a member for a version, which has not ended. It may read the one-bit codes of a chunk
// from the Spill, and returns false if that fails.
func (o *Ordered) Has(key []byte, created uint64) bool {
	o.mu.RLock()
	c := o.mu.chunks[o.position(key)]
	o.mu.RUnlock()
	members, ok := o.membersOf(c.packed)
	if !ok {
		return false
	}
	o.mu.RLock()
	defer o.mu.RUnlock()
	if _, ended := c.ends[memberID{string(key), created}]; ended {
		return false
	}
	renewals := c.renewals[string(key)]
	leadsToVersion := func(from uint64) bool {
		return afterRenewals(memberInfo{created: from}, renewals).created == created && (members.has(key, from) || c.hasRecent(key, from))
	}
	return leadsToVersion(created) || slices.ContainsFunc(renewals, func(r renewal) bool { return leadsToVersion(r.from) })
}

// hasRecent reports whether a chunk's recent run has a member with a time, before any renewal.
func (c *chunk) hasRecent(key []byte, created uint64) bool {
	for i, info := range c.recent.infos {
		if info.created == created && c.recent.key(i) == string(key) {
			return true
		}
	}
	return false
}

// sorted returns a packed run without its fine records, and sets packed.newest. ok is false if it cannot be read.
func (o *Ordered) sorted(p *packed) (_ run, ok bool) {
	data, err := o.cache.contents(&p.coarse, p.coarseBytes(o.c))
	if err != nil {
		return run{}, false
	}
	r := p.layOver(data, o.c)
	if p.newest.Load() == 0 {
		p.newest.Store(r.newest())
	}
	return r, true
}

// Renew stands for the End of a member that Has has found, and the Add of its row's next version, which must have the same
// vector and key. It may be repeated.
func (o *Ordered) Renew(key []byte, created, next uint64) {
	o.readNewest(key, created)
	o.write.Lock()
	defer o.write.Unlock()
	c := o.mu.chunks[o.position(key)]
	all, before := c.renewals[string(key)], c.renewalsBytes
	// Extending the renewals that lead to the version keeps those of a counter few. After a repetition, a run may also have
	// a member with that very time, which needs its own.
	adds := !c.wasRenewedTo(key, created) || c.mayHold(key, created)
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range all {
		if all[i].to == created {
			all[i].to = next
		}
	}
	if adds {
		c.addRenewal(string(key), renewal{created, next})
	}
	o.cache.count(c.renewalsBytes - before)
}

// readNewest sets packed.newest if Renew will need it for a version. It holds no lock while it reads the Spill, and reads a
// run only once, so that replaying a journal stays cheap.
func (o *Ordered) readNewest(key []byte, created uint64) {
	o.mu.RLock()
	c := o.mu.chunks[o.position(key)]
	needed := c.packed != nil && c.packed.newest.Load() == 0 && c.wasRenewedTo(key, created)
	o.mu.RUnlock()
	if needed {
		o.sorted(c.packed) // after a failure mayHold errs on the safe side
	}
}

// wasRenewedTo reports whether one of a chunk's renewals leads to a version.
func (c *chunk) wasRenewedTo(key []byte, created uint64) bool {
	return slices.ContainsFunc(c.renewals[string(key)], func(r renewal) bool { return r.to == created })
}

// mayHold reports whether a run of a chunk may have a member with a time, before any renewal.
func (c *chunk) mayHold(key []byte, created uint64) bool {
	if c.packed != nil {
		if newest := c.packed.newest.Load(); newest == 0 || created <= newest {
			return true
		}
	}
	return c.hasRecent(key, created)
}

func (c *chunk) addRenewal(key string, r renewal) {
	if c.renewals == nil {
		c.renewals = map[string][]renewal{}
	}
	c.renewals[key] = append(c.renewals[key], r)
	c.renewalsBytes += int64(renewalBytes + len(key))
}

// current returns the info of one of the chunk's members, after its renewals.
func (c *chunk) current(m place) memberInfo {
	return afterRenewals(m.infos[m.at], c.renewals[m.key(m.at)])
}

// afterRenewals applies the renewals of a member's key to its info.
func afterRenewals(info memberInfo, renewals []renewal) memberInfo {
	from := info.created
	for _, r := range renewals {
		if r.from == from {
			info.created, info.shared = max(info.created, r.to), true
		}
	}
	return info
}

// renewed returns one of the chunk's runs with the current infos, and leaves r as it is.
func (c *chunk) renewed(r *run) *run {
	if len(c.renewals) == 0 {
		return r
	}
	out := *r
	out.infos = slices.Clone(r.infos)
	for i := range out.infos {
		out.infos[i] = c.current(place{r, i})
	}
	return &out
}

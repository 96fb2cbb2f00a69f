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
	sorted, ok := o.sorted(c)
	if !ok {
		return false
	}
	o.mu.RLock()
	defer o.mu.RUnlock()
	if _, ended := c.ends[memberID{string(key), created}]; ended {
		return false
	}
	for i := sorted.search(key); i < sorted.len() && sorted.key(i) == string(key); i++ {
		if c.current(place{&sorted, i}).created == created {
			return true
		}
	}
	for i := range c.recent.len() {
		if c.recent.key(i) == string(key) && c.current(place{&c.recent, i}).created == created {
			return true
		}
	}
	return false
}

// sorted returns a chunk's packed run without its fine records. ok is false if it cannot be read.
func (o *Ordered) sorted(c *chunk) (_ run, ok bool) {
	if c.packed == nil {
		return run{}, true
	}
	data, err := o.cache.contents(&c.packed.coarse, c.packed.coarseBytes(o.c))
	if err != nil {
		return run{}, false
	}
	return c.packed.layOver(data, o.c), true
}

// Renew stands for the End of a member that Has has found, and the Add of its row's next version, which must have the same
// vector and key. It may be repeated.
func (o *Ordered) Renew(key []byte, created, next uint64) {
	o.write.Lock()
	defer o.write.Unlock()
	c := o.mu.chunks[o.position(key)]
	all, before := c.renewals[string(key)], c.renewalsBytes
	// Extending the renewals that lead to the version keeps those of a counter few. After a repetition, a run may also have
	// a member with that very time, which needs its own.
	adds := !slices.ContainsFunc(all, func(r renewal) bool { return r.to == created }) || o.mayHold(c, key, created)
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

// mayHold reports whether a run of a chunk may have a member with a time, before any renewal. It reads the packed run only
// once, so that replaying a journal stays cheap. o.write must be held.
func (o *Ordered) mayHold(c *chunk, key []byte, created uint64) bool {
	if c.newestPacked == 0 {
		sorted, ok := o.sorted(c)
		if !ok {
			return true
		}
		for _, info := range sorted.infos {
			c.newestPacked = max(c.newestPacked, info.created)
		}
	}
	for i, info := range c.recent.infos {
		if info.created == created && c.recent.key(i) == string(key) {
			return true
		}
	}
	return created <= c.newestPacked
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
	info := m.infos[m.at]
	for _, r := range c.renewals[m.key(m.at)] {
		if r.from == m.infos[m.at].created {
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

// Package detour routes connections around cut network links.
//
// In a partial partition two processes lose each other, while a third reaches both. Leases, elections and commits
// all assume that this does not last. A [Dialer] makes that true beneath them: it has another member of the cluster,
// the carrier, pass on the bytes of its connections, or two carriers in a row. The two ends encrypt and authenticate
// as on a direct connection. The technique is that of Nifty (Alfatafta et al., OSDI 2020).
//
// # Evidence
//
// A link is the way from this process to one address. While its connections receive data, or nobody waits on them,
// nothing is sent. After half of the silence ([Dialer.SetSilence]) the dialer probes the link, by opening a TCP
// connection. The peer's kernel answers that, so a busy or frozen process is not a cut link. After the other half the
// dialer asks carriers to probe the address. It gives up its connections only if a carrier has succeeded, and a
// direct probe that began after that has failed. A peer that no route reaches is left to the callers' own timeouts.
//
// The peer cannot see that connections were given up, and would keep their transactions and locks. So the dialer
// tells it, through the detour.
//
// # Return
//
// The dialer goes on probing the direct link, and returns to it when it has answered for one silence. SQL
// connections on the detour then report that they are outdated, and their pool closes them between transactions.
// gRPC connections never end by themselves, so they are closed, and their owners reconnect.
//
// # Files
//
//   - members.go: who may carry and be reached, and whom to ask first.
//   - dialer.go: [Dialer], and its periodic look at all links.
//   - link.go: the state of one link, and its connections.
//   - inquiry.go: the probes and the search for a route.
//   - stream.go: the messages, and the asking end of a carried connection.
//   - carrier.go: the carrying end.
//   - port.go: carrying on a router, which has only a SQL port.
//   - status.go: the links that are down, as a list and as a metric.
//
// docs/format/detour.md describes the messages.
package detour

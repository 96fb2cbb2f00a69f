// Package ha replicates a shard's log from its primary to its standbys, and promotes a standby when that is
// safe. [Core] is the protocol: a step function from events to effects, without a clock, a disk or a network.
// [Node] connects a Core to the log, the applier, the control store and gRPC. The numbered rules, such as T2
// and I7, are in docs/internals/transactions.md.
//
// # The protocol
//
// The control store holds one [Lease] for each shard. It names the primary, its term, and the sync set: the
// standbys that commits wait for, and that may therefore be promoted. The primary serves only while it renews
// the lease. When the lease has expired, a candidate asks the other nodes to promise a higher term, which
// fences the old primary, and compares their logs with its own. If its log provably has every acknowledged
// record, it claims the term by compare-and-set.
//
// A standby opens a stream with a hello that describes its log. The primary replies that it can stream, must
// truncate its log, or needs a base backup. A primary that cannot reach the control store keeps serving in
// failsafe mode, for as long as every member of the sync set confirms that it takes part in no election.
//
// # Vocabulary
//
//   - The commit rule says how many members of the sync set must flush a record before it is committed. The
//     members whose flushes count are its voters. The commit LSN is the end of the committed records, and
//     the safe LSN is the end of those whose commit waited for a standby.
//   - A term is lossy if it may have begun without some writes that were acknowledged to clients.
//   - A node's incarnation is a random number that identifies its data directory.
//   - The ceiling is a timestamp above all that a primary has issued. Its successor's clock starts above it.
//   - A closed timestamp is the primary's promise that no further record will commit at or below that
//     timestamp, so a standby may serve reads there.
//
// # Files
//
// The protocol:
//
//   - core.go: [Core], and its view of the lease.
//   - event.go, effect.go: its inputs and their dispatch, and its outputs.
//   - lease.go, mode.go: the lease, the commit rules, who may be elected, and the timing profiles.
//   - candidate.go: elections.
//   - rollback.go: the detection of a disk that was restored from a snapshot.
//   - primary.go: a primary's replies to hellos, its standbys' progress, and the commit LSN.
//   - syncset.go: lease renewals, changes of the sync set, and switchovers.
//   - standby.go: following a primary, truncation, and the detection of divergence.
//   - history.go: the comparison of two logs by their terms.
//
// The node around it:
//
//   - node.go, node_effects.go: [Node], its event loop, and how it carries out effects.
//   - interfaces.go: what a Node requires of the control store and of the shard's database.
//   - service.go: the gRPC services.
//   - stream.go, sender.go, receiver.go: a replication stream and its two ends.
//   - basebackup.go: sending and installing base backups.
//   - basebackup_resume.go: staging a base backup with its log, so that it survives restarts.
//   - gate.go: where commits wait for replication.
//   - identity.go: the file with a node's incarnation and promises.
//   - watchdog.go: heartbeat records, and the detection of a hung disk.
//   - status.go, skew.go: the rows of the replication views, lag, and clock skew.
//   - components.go: small views of a Node for Go programs, and a simple applier.
//
// Features with a part in both:
//
//   - command.go: an operator's switchover or promotion.
//   - cascade.go: standbys that follow another standby.
//   - ceiling.go: the timestamp ceiling in the lease.
//   - damage.go: how a node with damaged files avoids the primary role, and replaces them.
//   - leave.go: a standby's clean shutdown.
//   - slots.go: how much log is retained for other nodes.
//
// seeded.go and seeded_chaosbug.go switch on deliberate bugs, which the random tests must find.
package ha

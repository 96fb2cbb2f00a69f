// Package integrity tracks damage to the files of a node.
//
// The log and the store verify a checksum whenever they read. They describe a mismatch as an [Error], which clients
// see as SQLSTATE XX001, and report it to the node's [Monitor]. The monitor keeps the first report on disk. While
// it has one, the node avoids the primary role, and package ha replaces its files by a base backup.
//
// Most damage fails only the statements that need it. Damage that keeps the node from opening its files or applying
// its log is called blocking. If the checksum locates a single flipped bit, the monitor inverts that bit and the
// node starts again, still as a damaged node. Otherwise the node sets its files aside once another node leads the
// shard, and starts empty.
//
// # Invariants
//
//   - Only a complete base backup, or an operator, ends the damaged state. Only an operator deletes files that were set aside.
//   - The monitor changes no file that the node can run with.
//
// # Files
//
//   - error.go: [Error], and how a flipped bit is located.
//   - monitor.go: the damaged state.
//   - blocking.go: what happens after blocking damage.
//   - check.go: the background check of all files.
//   - note.go: small files with a checksum; docs/format/node.md has their bytes.
package integrity

// Package threshold holds the sizes, counts and ages that select a code path in the data path, such as
// the size from which a batch is ingested as a table. Tests use small data, so they would never reach the
// code behind the values of a release. A test build therefore draws small values from a seed. CockroachDB
// calls these metamorphic constants, and FoundationDB calls them knobs.
//
// A threshold is a package-level variable that never changes:
//
//	var spanBytesMin = threshold.Of("storage.spanBytesMin", 1<<20, 64, 4<<10)
//
// Every value in its range must keep the guarantees that clients have. Exported constants, and numbers that
// define a stored format or a message, are not thresholds. TestThresholds in the module's root refuses
// any other bare number that the data path compares with.
//
// A release build always has the release values. A test build is a binary of "go test", or one that is
// linked with "-X github.com/heliosdb/helios/internal/base/threshold.build=test". It reads HELIOS_THRESHOLDS
// once, at its start:
//
//	(unset)                          the release values
//	17                               values drawn from seed 17, and Checks on
//	17,storage.spanBytesMin=release  the same with one exception
//	release,storage.spanBytesMin=64  the release values with one exception, and Checks on
//
// A value depends only on the seed and the name, so a failure repeats when other thresholds are added.
// Tests that run this way print Describe when they fail.
package threshold

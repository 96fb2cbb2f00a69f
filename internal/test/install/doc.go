// Package install tests each way of installing Helios that docs/install.md describes: the Debian
// package, the tarball, "go install" and the sharded Compose cluster. Every binary runs outside the
// checkout, and is installed in a temporary directory.
//
// The tests carry the build tag e2e and need the output of "make dist". "make test-install" and
// "make test-compose" run them, with HELIOS_DIST set to that directory and HELIOS_VERSION to the
// version that its binary must report.
package install

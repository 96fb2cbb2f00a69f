// Package browser tests the web console of "helios demo" in headless Chromium.
//
// The test carries the build tag e2e, and "make test-console" runs it. To look at the pages, or to
// make the README's picture after two minutes of traffic:
//
//	make test-console CONSOLE='-screenshots /tmp/shots -traffic 2m'
package browser

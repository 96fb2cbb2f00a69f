// Package helmtest tests the Helm chart. It is a module of its own, so that Helm and Kubernetes stay
// out of the product's dependencies.
//
// TestChart renders the chart with Helm's engine, and decodes the result as strictly as an API server.
// TestPods runs the rendered containers under Docker. It needs root, to give volumes their owners, and
// a static binary in HELIOS_STATIC. "make test-helm" runs both. Neither uses a Kubernetes server.
//
// render_test.go stands in for the Helm client, kubelet_test.go for the kubelet, and
// controller_test.go for the controllers and for Helm's order of hooks.
package helmtest

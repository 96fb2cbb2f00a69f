package helmtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
)

// workloads returns the pods that a release asks for, by StatefulSet or Deployment.
func (r release) workloads() map[string][]pod {
	wanted := map[string][]pod{}
	for _, set := range all[*apps.StatefulSet](r) {
		for i := range *set.Spec.Replicas {
			wanted[set.Name] = append(wanted[set.Name], pod{name: fmt.Sprint(set.Name, "-", i), subdomain: set.Spec.ServiceName, template: set.Spec.Template})
		}
	}
	for _, d := range all[*apps.Deployment](r) {
		for i := range *d.Spec.Replicas {
			wanted[d.Name] = append(wanted[d.Name], pod{name: fmt.Sprint(d.Name, "-", i), template: d.Spec.Template})
		}
	}
	return wanted
}

// apply does what "helm upgrade --install --wait" and the controllers do with a revision. If a hook
// fails, it changes nothing, and returns the hook's output.
func (k *kubelet) apply(t *testing.T, r release) (refusal string) {
	t.Helper()
	for _, job := range all[*batch.Job](r) {
		if r.revision > 1 && hooked(job, "pre-upgrade") {
			if output, code := k.complete(t, job.Spec.Template); code != 0 {
				return fmt.Sprintf("exit code %d: %s", code, output)
			}
		}
	}
	maps.Copy(k.objects, r.objects)
	wanted := slices.Concat(slices.Collect(maps.Values(r.workloads()))...)
	for _, p := range k.pods("") {
		if !slices.ContainsFunc(wanted, func(w pod) bool { return w.name == p.name }) {
			k.stop(t, p)
		}
	}
	missing := slices.DeleteFunc(wanted, func(w pod) bool { return len(k.pods(w.name)) > 0 })
	var controllers sync.WaitGroup
	control := func(name string, run func(*testing.T)) { controllers.Go(func() { t.Run(name, run) }) }
	for _, job := range all[*batch.Job](r) {
		if job.Annotations["helm.sh/hook"] == "" {
			control(job.Name, func(t *testing.T) { k.runJob(t, job) })
		}
	}
	control("create", func(t *testing.T) { k.create(t, missing) })
	for name, pods := range r.workloads() {
		control(name, func(t *testing.T) { k.roll(t, pods) })
	}
	if controllers.Wait(); t.Failed() {
		t.FailNow()
	}
	awaitReady(t, k.pods("")...)
	return ""
}

// runJob allows no retry, although the Job does: the command must wait for the cluster by itself.
func (k *kubelet) runJob(t *testing.T, job *batch.Job) {
	output, code := k.complete(t, job.Spec.Template)
	if t.Log(output); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// create starts pods in a random order.
func (k *kubelet) create(t *testing.T, wanted []pod) {
	for _, i := range rand.Perm(len(wanted)) {
		t.Log("starting", wanted[i].name)
		k.start(t, wanted[i])
	}
}

// roll replaces the outdated pods of a workload from the highest ordinal down. It waits for nothing
// but the readiness probe.
func (k *kubelet) roll(t *testing.T, wanted []pod) {
	for _, w := range slices.Backward(wanted) {
		for _, p := range k.pods(w.name) {
			if p.name == w.name && !reflect.DeepEqual(p.template, w.template) {
				k.stop(t, p)
				awaitReady(t, k.start(t, w))
			}
		}
	}
}

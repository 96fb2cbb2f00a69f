package helmtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

const namespace = "prod"

// release holds the objects of one revision by "Kind/name". As a ClientProvider it answers the
// lookups of the next revision.
type release struct {
	revision int
	objects  map[string]meta.Object
}

var loadChart = sync.OnceValues(func() (*chart.Chart, error) { return loader.LoadDir("../helios") })

// upgrade renders the next revision of the release "db". Each text of values overrides those before it.
func (r release) upgrade(values ...string) (release, error) {
	next := release{revision: r.revision + 1, objects: map[string]meta.Object{}}
	c, err := loadChart()
	if err != nil {
		return next, err
	}
	var merged common.Values
	for _, text := range append([]string{"image: {repository: helios, tag: test}"}, values...) {
		layer, err := common.ReadValues([]byte(text))
		if err != nil {
			return next, err
		}
		merged = loader.MergeMaps(merged, layer)
	}
	options := common.ReleaseOptions{Name: "db", Namespace: namespace, Revision: next.revision, IsInstall: r.revision == 0, IsUpgrade: r.revision > 0}
	all, err := util.ToRenderValues(c, merged, options, nil)
	if err != nil {
		return next, err
	}
	files, err := engine.RenderWithClientProvider(c, all, r)
	if err != nil {
		return next, err
	}
	delete(files, "helios/templates/NOTES.txt")
	for name, text := range files {
		for document := range strings.SplitSeq(text, "\n---\n") {
			if err := next.decode(document); err != nil {
				return next, fmt.Errorf("%s: %w\n%s", name, err, document)
			}
		}
	}
	return next, nil
}

func (r release) mustUpgrade(t *testing.T, values ...string) release {
	t.Helper()
	next, err := r.upgrade(values...)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// decode adds one object. It refuses unknown and duplicate fields, and values of another type.
func (r release) decode(document string) error {
	data, err := yaml.YAMLToJSONStrict([]byte(document))
	if err != nil || string(data) == "null" {
		return err
	}
	var kind meta.TypeMeta
	if err := json.UnmarshalCaseSensitivePreserveInts(data, &kind); err != nil {
		return err
	}
	object, known := map[string]meta.Object{
		"v1 Secret": &core.Secret{}, "v1 ConfigMap": &core.ConfigMap{}, "v1 Service": &core.Service{},
		"apps/v1 StatefulSet": &apps.StatefulSet{}, "apps/v1 Deployment": &apps.Deployment{},
		"batch/v1 Job": &batch.Job{}, "batch/v1 CronJob": &batch.CronJob{},
		"policy/v1 PodDisruptionBudget":           &policy.PodDisruptionBudget{},
		"monitoring.coreos.com/v1 PodMonitor":     &monitoring.PodMonitor{},
		"monitoring.coreos.com/v1 PrometheusRule": &monitoring.PrometheusRule{},
	}[kind.APIVersion+" "+kind.Kind]
	if !known {
		return fmt.Errorf("unknown kind %s %s", kind.APIVersion, kind.Kind)
	}
	strict, err := json.UnmarshalStrict(data, object)
	key := kind.Kind + "/" + object.GetName()
	if r.objects[key] != nil {
		return fmt.Errorf("%s is rendered twice", key)
	}
	r.objects[key] = object
	return errors.Join(append(strict, err)...)
}

// all returns the release's objects of one type, ordered by name.
func all[T meta.Object](r release) (list []T) {
	for _, key := range slices.Sorted(maps.Keys(r.objects)) {
		if object, ok := r.objects[key].(T); ok {
			list = append(list, object)
		}
	}
	return list
}

func get[T meta.Object](t *testing.T, r release, key string) T {
	t.Helper()
	object, ok := r.objects[key].(T)
	if !ok {
		t.Fatalf("the release has no %s", key)
	}
	return object
}

// templates returns the pod templates of all workloads, by the workload's key.
func (r release) templates() map[string]core.PodTemplateSpec {
	found := map[string]core.PodTemplateSpec{}
	for key, object := range r.objects {
		switch o := object.(type) {
		case *apps.StatefulSet:
			found[key] = o.Spec.Template
		case *apps.Deployment:
			found[key] = o.Spec.Template
		case *batch.Job:
			found[key] = o.Spec.Template
		case *batch.CronJob:
			found[key] = o.Spec.JobTemplate.Spec.Template
		}
	}
	return found
}

// hooked reports whether Helm runs a job at an event such as pre-upgrade.
func hooked(job *batch.Job, event string) bool {
	return slices.Contains(strings.Split(job.Annotations["helm.sh/hook"], ","), event)
}

func (r release) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return lookup{release: r, kind: kind}, true, nil
}

// lookup implements the two methods that Helm calls to find an object by name.
type lookup struct {
	dynamic.NamespaceableResourceInterface
	release         release
	kind, namespace string
}

func (l lookup) Namespace(name string) dynamic.ResourceInterface {
	l.namespace = name
	return l
}

func (l lookup) Get(_ context.Context, name string, _ meta.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	object := l.release.objects[l.kind+"/"+name]
	if object == nil || l.namespace != namespace {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: l.kind}, name)
	}
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	return &unstructured.Unstructured{Object: content}, err
}

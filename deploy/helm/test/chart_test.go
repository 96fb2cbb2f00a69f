package helmtest

import (
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"
)

// everything turns on what the defaults leave out, under the longest name.
const everything = `
fullnameOverride: a-name-that-has-exactly-forty-characters
image: {pullSecrets: [pull]}
shards: 12
standbys: 2
existingSecret: own
antiAffinity: {mode: preferred}
node: {storage: {className: fast}, env: {HELIOS_MAX_CONNECTIONS: 2000000}, nodeSelector: {disk: ssd}, tolerations: [{key: db, operator: Exists}]}
observer: {replicas: 5}
router: {tlsSecret: tls}
service: {type: LoadBalancer, annotations: {internal: "true"}}
backup: {enabled: true, keySecret: key, s3: {url: "s3://b/p", endpoint: "https://s3.example", credentialsSecret: s3, caConfigMap: ca}}
monitoring: {podMonitor: true, prometheusRule: true, allowFrom: [10.0.0.0/8], labels: {release: prometheus}}
`

func TestChart(t *testing.T) {
	for name, values := range map[string]string{
		"defaults":   "",
		"everything": everything,
		"smallest":   "{shards: 1, observer: {replicas: 1}, router: {replicas: 1}, backup: {enabled: true, existingClaim: c}}",
	} {
		t.Run(name, func(t *testing.T) {
			r := release{}.mustUpgrade(t, values)
			checkNames(t, r)
			checkPods(t, r)
			checkStatefulSets(t, r)
			checkBudgets(t, r)
		})
	}
	t.Run("secret", testSecret)
	t.Run("scaling", testScaling)
	t.Run("rendered alone", testRenderedAlone)
	t.Run("monitoring", testMonitoring)
	t.Run("refusals", testRefusals)
}

// selected returns the workloads whose pods a selector matches.
func selected(t *testing.T, r release, selector *meta.LabelSelector) (keys []string) {
	t.Helper()
	s, err := meta.LabelSelectorAsSelector(selector)
	if err != nil {
		t.Fatal(err)
	}
	for key, template := range r.templates() {
		if s.Matches(labels.Set(template.Labels)) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func checkNames(t *testing.T, r release) {
	for key, object := range r.objects {
		limit := 63
		if strings.HasPrefix(key, "StatefulSet/") || strings.HasPrefix(key, "CronJob/") {
			limit = 52 // their controllers append 11 characters
		}
		if problems := validation.IsDNS1035Label(object.GetName()); len(problems) > 0 || len(object.GetName()) > limit {
			t.Errorf("%s: invalid, or longer than %d: %v", key, limit, problems)
		}
	}
}

func checkPods(t *testing.T, r release) {
	for key, template := range r.templates() {
		spec := template.Spec
		if s := spec.SecurityContext; !*s.RunAsNonRoot || *s.RunAsUser == 0 || *s.FSGroup == 0 || *spec.AutomountServiceAccountToken || *spec.EnableServiceLinks {
			t.Errorf("%s is not confined", key)
		}
		volumes := map[string]bool{"data": strings.HasPrefix(key, "StatefulSet/")}
		for _, v := range spec.Volumes {
			volumes[v.Name] = true
		}
		for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
			if s := c.SecurityContext; !*s.ReadOnlyRootFilesystem || *s.AllowPrivilegeEscalation || c.Resources.Limits.Memory().IsZero() {
				t.Errorf("%s: container %s is not confined", key, c.Name)
			}
			for _, m := range c.VolumeMounts {
				if !volumes[m.Name] {
					t.Errorf("%s mounts the unknown volume %s", key, m.Name)
				}
			}
			for _, e := range c.Env {
				if strings.Contains(e.Name, "SECRET") || strings.Contains(e.Name, "PASSWORD") {
					if e.ValueFrom == nil || e.ValueFrom.SecretKeyRef == nil {
						t.Errorf("%s: %s does not come from a Secret", key, e.Name)
					}
				} else if e.Name == "HELIOS_MAX_CONNECTIONS" && e.Value != "2000000" {
					t.Errorf("%s: the number 2000000 became %s", key, e.Value)
				}
			}
			if server := spec.RestartPolicy != core.RestartPolicyNever; server && (c.StartupProbe == nil || c.LivenessProbe == nil || c.ReadinessProbe == nil) {
				t.Errorf("%s lacks a probe", key)
			}
		}
	}
}

func checkStatefulSets(t *testing.T, r release) {
	for _, set := range all[*apps.StatefulSet](r) {
		self := []string{"StatefulSet/" + set.Name}
		if got := selected(t, r, set.Spec.Selector); !slices.Equal(got, self) {
			t.Errorf("%s selects %v", set.Name, got)
		}
		service := get[*core.Service](t, r, "Service/"+set.Spec.ServiceName).Spec
		named := slices.Contains(selected(t, r, &meta.LabelSelector{MatchLabels: service.Selector}), self[0])
		if !named || service.ClusterIP != core.ClusterIPNone || !service.PublishNotReadyAddresses || set.Spec.PodManagementPolicy != apps.ParallelPodManagement {
			t.Errorf("the pods of %s cannot find one another before they are ready", set.Name)
		}
		apart := set.Spec.Template.Spec.Affinity.PodAntiAffinity
		terms := apart.RequiredDuringSchedulingIgnoredDuringExecution
		for _, preferred := range apart.PreferredDuringSchedulingIgnoredDuringExecution {
			terms = append(terms, preferred.PodAffinityTerm)
		}
		if len(terms) != 1 || !slices.Equal(selected(t, r, terms[0].LabelSelector), self) {
			t.Errorf("the anti-affinity of %s does not cover exactly its own pods: %v", set.Name, terms)
		}
		if pod := set.Spec.Template.Spec; pod.Containers[0].Lifecycle.PreStop.HTTPGet.Path != "/dispensable?wait" || *pod.TerminationGracePeriodSeconds < 600 {
			t.Errorf("a rolling update of %s can stop a pod that is needed", set.Name)
		}
		const dnsCacheSeconds = 30
		if set.Spec.Template.Spec.Containers[0].ReadinessProbe.InitialDelaySeconds <= dnsCacheSeconds {
			t.Errorf("a rolling update of %s can hand over to a pod whose name still resolves to its old address", set.Name)
		}
		if claims := set.Spec.VolumeClaimTemplates; len(claims) != 1 || claims[0].Name != "data" {
			t.Errorf("%s claims %v, want one volume", set.Name, claims)
		}
	}
}

// checkBudgets requires exactly one budget for each server: Kubernetes evicts no pod that has two.
func checkBudgets(t *testing.T, r release) {
	covered := map[string]int{}
	for _, budget := range all[*policy.PodDisruptionBudget](r) {
		keys := selected(t, r, budget.Spec.Selector)
		if len(keys) != 1 || budget.Spec.MaxUnavailable.IntValue() != 1 || *budget.Spec.UnhealthyPodEvictionPolicy != policy.AlwaysAllow {
			t.Fatalf("budget %s allows %v of %v", budget.Name, budget.Spec.MaxUnavailable, keys)
		}
		covered[keys[0]]++
	}
	for key, template := range r.templates() {
		if template.Spec.RestartPolicy != core.RestartPolicyNever && covered[key] != 1 {
			t.Errorf("%s has %d disruption budgets", key, covered[key])
		}
	}
}

func testSecret(t *testing.T) {
	secret := func(r release) *core.Secret { return get[*core.Secret](t, r, "Secret/db-helios") }
	first := release{}.mustUpgrade(t)
	if s := secret(first); len(s.Data["cluster-secret"]) < 20 || len(s.Data["password"]) < 20 || s.Annotations["helm.sh/resource-policy"] != "keep" {
		t.Errorf("the secret is short, or not kept: %v", s)
	}
	if !reflect.DeepEqual(secret(first.mustUpgrade(t, "shards: 4")).Data, secret(first).Data) {
		t.Error("an upgrade changed the secret")
	}
	if reflect.DeepEqual(secret(release{}.mustUpgrade(t)).Data, secret(first).Data) {
		t.Error("two installations have the same secret")
	}
	own := release{}.mustUpgrade(t, "existingSecret: own")
	if len(all[*core.Secret](own)) != 0 {
		t.Error("a secret is generated beside existingSecret")
	}
	for key, template := range own.templates() {
		for _, e := range template.Spec.Containers[0].Env {
			if from := e.ValueFrom; from != nil && from.SecretKeyRef != nil && from.SecretKeyRef.Name != "own" {
				t.Errorf("%s reads the secret %s", key, from.SecretKeyRef.Name)
			}
		}
	}
}

func testScaling(t *testing.T) {
	three := release{}.mustUpgrade(t)
	four := three.mustUpgrade(t, "shards: 4")
	for key, template := range three.templates() {
		if !strings.HasPrefix(key, "Job/") && !reflect.DeepEqual(template, four.templates()[key]) {
			t.Errorf("raising shards restarts %s", key)
		}
	}
	get[*apps.StatefulSet](t, four, "StatefulSet/db-helios-shard-4")
	grow := reshardJob(t, four)
	if args := grow.Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--shards=4") || grow.Annotations["helm.sh/hook"] != "" {
		t.Errorf("the reshard runs %v, with annotations %v", args, grow.Annotations)
	}
	for name, c := range map[string]struct {
		next    release
		checked bool
	}{
		"raised":         {four, false},
		"unchanged":      {three.mustUpgrade(t), false},
		"lowered":        {three.mustUpgrade(t, "shards: 2"), true},
		"without lookup": {release{revision: 1}.mustUpgrade(t), true},
	} {
		check := get[*batch.Job](t, c.next, "Job/db-helios-drain-check")
		if hooked(check, "pre-upgrade") != c.checked || !hooked(check, "pre-rollback") {
			t.Errorf("%s: the drain check runs at %s", name, check.Annotations["helm.sh/hook"])
		}
	}
	if got := selected(t, four, &meta.LabelSelector{MatchLabels: get[*core.Service](t, four, "Service/db-helios").Spec.Selector}); !slices.Equal(got, []string{"Deployment/db-helios-router"}) {
		t.Errorf("clients reach %v", got)
	}
}

func reshardJob(t *testing.T, r release) *batch.Job {
	t.Helper()
	for _, job := range all[*batch.Job](r) {
		if strings.HasPrefix(job.Name, "db-helios-reshard-") {
			return job
		}
	}
	t.Fatal("the release has no reshard Job")
	return nil
}

// testRenderedAlone renders as Argo CD and "helm template" do: always as revision 1, and without lookups.
func testRenderedAlone(t *testing.T) {
	first := reshardJob(t, release{}.mustUpgrade(t))
	for values, changes := range map[string]bool{"": false, "router: {replicas: 3}": false, "shards: 4": true, `image: {tag: "next"}`: true, "reshard: {maxMBPerSecond: 0}": true} {
		if next := reshardJob(t, release{}.mustUpgrade(t, values)); (next.Name != first.Name) != changes || reflect.DeepEqual(next.Spec, first.Spec) == changes {
			t.Errorf("%q: the Job %s follows %s, but a Job's spec is immutable", values, next.Name, first.Name)
		}
	}
	for key, object := range (release{}).mustUpgrade(t, "drainCheck: false").objects {
		if object.GetAnnotations()["helm.sh/hook"] != "" {
			t.Errorf("%s is a hook, which would run before any router exists", key)
		}
	}
}

func testMonitoring(t *testing.T) {
	plain := release{}.mustUpgrade(t)
	if len(all[*monitoring.PodMonitor](plain))+len(all[*monitoring.PrometheusRule](plain)) != 0 {
		t.Error("the defaults need the Prometheus Operator")
	}
	r := release{}.mustUpgrade(t, "{shards: 1, monitoring: {podMonitor: true, prometheusRule: true, allowFrom: [10.0.0.0/8]}}")
	monitor := get[*monitoring.PodMonitor](t, r, "PodMonitor/db-helios").Spec
	if got, want := selected(t, r, &monitor.Selector), []string{"Deployment/db-helios-router", "StatefulSet/db-helios-shard-1"}; !slices.Equal(got, want) {
		t.Errorf("Prometheus scrapes %v, want %v", got, want)
	}
	text, err := os.ReadFile("../../monitoring/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	job := *monitor.PodMetricsEndpoints[0].RelabelConfigs[0].Replacement
	var want monitoring.PrometheusRuleSpec
	if err := yaml.UnmarshalStrict([]byte(strings.ReplaceAll(string(text), `job="helios"`, `job="`+job+`"`)), &want); err != nil {
		t.Fatal(err)
	}
	if got := get[*monitoring.PrometheusRule](t, r, "PrometheusRule/db-helios").Spec; len(got.Groups) == 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("the rules differ from alerts.yml: %v", got)
	}
}

func testRefusals(t *testing.T) {
	installed := release{}.mustUpgrade(t)
	refusals := map[string]string{
		`image: {repository: ""}`:        "image.repository is required",
		`image: {tag: ""}`:               "image.tag is required",
		"shards: 0":                      "/shards",
		"shard: 4":                       "'shard' not allowed",
		"userID: 0":                      "/userID",
		"observer: {replicas: 2}":        "/observer/replicas",
		"observer: {replicas: 5}":        "observer.replicas must stay 3",
		"fullnameOverride: my.db":        "set fullnameOverride",
		"monitoring: {podMonitor: true}": "needs monitoring.allowFrom",
		"backup: {enabled: true}":        "exactly one of",
		`backup: {enabled: true, s3: {url: "s3://b/p"}}`:                       "needs backup.s3.credentialsSecret",
		`backup: {enabled: true, s3: {url: "s3://b/p", credentialsSecret: s}}`: "needs backup.s3.caConfigMap",
	}
	for _, values := range slices.Sorted(maps.Keys(refusals)) {
		if _, err := installed.upgrade(values); err == nil || !strings.Contains(err.Error(), refusals[values]) {
			t.Errorf("%s: got %v, want %q", values, err, refusals[values])
		}
	}
}

package helmtest

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// kubelet runs pods as Docker containers, on a network of their own that has no route out. It never
// gives an address twice.
type kubelet struct {
	id      string                 // names the network, the image and the containers' label
	dir     string                 // holds the volumes
	objects map[string]meta.Object // by "Kind/name"; changed only while no pod starts

	mu struct {
		sync.Mutex
		last netip.Addr
		pods map[string]*pod
	}
}

type pod struct {
	name, subdomain string
	template        core.PodTemplateSpec
	ip, container   string
}

func tryDocker(args ...string) (string, error) {
	out, err := exec.Command("docker", args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := tryDocker(args...)
	if err != nil {
		t.Fatalf("docker %s: %v\n%s", args[0], err, out)
	}
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await repeats try until it succeeds. The deadline only ends a test that would hang.
func await(t *testing.T, what string, try func() error) {
	t.Helper()
	for deadline := time.Now().Add(75 * time.Second); ; time.Sleep(200 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}

// newKubelet builds the image from deploy/Dockerfile, and creates the network.
func newKubelet(t *testing.T, binary string) *kubelet {
	k := &kubelet{id: "helios-pods-" + strings.ToLower(rand.Text()[:8]), dir: t.TempDir(), objects: map[string]meta.Object{}}
	k.mu.pods = map[string]*pod{}
	program, err := os.ReadFile(binary)
	must(t, err)
	recipe, err := os.ReadFile("../../Dockerfile")
	must(t, err)
	build := t.TempDir()
	must(t, errors.Join(os.Mkdir(build+"/bin", 0o755), os.WriteFile(build+"/bin/helios-static", program, 0o755), os.WriteFile(build+"/Dockerfile", recipe, 0o644)))
	docker(t, "build", "--tag", k.id+":test", build)
	t.Cleanup(func() { docker(t, "rmi", k.id+":test") })

	// Docker assigns chosen addresses only in a subnet that was named, so it first picks a free one.
	docker(t, "network", "create", "--internal", k.id)
	subnet := docker(t, "network", "inspect", "--format", "{{(index .IPAM.Config 0).Subnet}}", k.id)
	docker(t, "network", "rm", k.id)
	docker(t, "network", "create", "--internal", "--subnet", subnet, k.id)
	k.mu.last = netip.MustParsePrefix(subnet).Addr().Next() // the gateway
	t.Cleanup(func() {
		for _, p := range k.pods("") {
			if t.Failed() {
				out, _ := tryDocker("logs", "--tail", "25", p.container)
				t.Logf("%s at %s:\n%s", p.name, p.ip, out)
			}
		}
		if left := strings.Fields(docker(t, "ps", "--all", "--quiet", "--filter", "label="+k.id)); len(left) > 0 {
			docker(t, append([]string{"rm", "--force"}, left...)...)
		}
		docker(t, "network", "rm", k.id)
	})
	return k
}

// pods returns the running pods whose names begin with prefix, ordered by name.
func (k *kubelet) pods(prefix string) (list []*pod) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, p := range k.mu.pods {
		if strings.HasPrefix(name, prefix) {
			list = append(list, p)
		}
	}
	slices.SortFunc(list, func(a, b *pod) int { return cmp.Compare(a.name, b.name) })
	return list
}

// placed returns the pod with a new address.
func (k *kubelet) placed(p pod) *pod {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.last = k.mu.last.Next()
	p.ip = k.mu.last.String()
	p.container = k.id + "-" + strings.ReplaceAll(p.ip, ".", "-")
	return &p
}

// start runs a server's pod, and restarts its container whenever that exits.
func (k *kubelet) start(t *testing.T, wanted pod) *pod {
	t.Helper()
	p := k.placed(wanted)
	docker(t, append([]string{"run", "--detach", "--restart", "always"}, k.arguments(t, p, p.template.Spec.Containers[0])...)...)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.pods[p.name] = p
	return p
}

// complete runs the containers of a job's pod in turn, until one fails. It returns their output and
// the last exit code.
func (k *kubelet) complete(t *testing.T, template core.PodTemplateSpec) (output string, code int) {
	t.Helper()
	for _, c := range slices.Concat(template.Spec.InitContainers, template.Spec.Containers) {
		p := k.placed(pod{name: "job", template: template})
		docker(t, append([]string{"run", "--detach"}, k.arguments(t, p, c)...)...)
		await(t, strings.Join(c.Args, " "), func() error {
			state := docker(t, "inspect", "--format", "{{.State.Status}} {{.State.ExitCode}}", p.container)
			if _, err := fmt.Sscanf(state, "exited %d", &code); err != nil {
				return errors.New(docker(t, "logs", p.container))
			}
			return nil
		})
		if output += docker(t, "logs", p.container) + "\n"; code != 0 {
			break
		}
	}
	return output, code
}

// stop deletes a pod as Kubernetes does, with SIGTERM and a grace period.
func (k *kubelet) stop(t *testing.T, p *pod) {
	t.Helper()
	docker(t, "stop", "--time", "30", p.container)
	t.Logf("%s has stopped:\n%s", p.name, docker(t, "logs", "--tail", "10", p.container))
	k.kill(t, p)
}

// lose ends a pod as the loss of its machine does: its connections fall silent without being closed.
func (k *kubelet) lose(t *testing.T, p *pod) {
	t.Helper()
	docker(t, "network", "disconnect", k.id, p.container)
	k.kill(t, p)
}

func (k *kubelet) kill(t *testing.T, p *pod) {
	t.Helper()
	k.mu.Lock()
	delete(k.mu.pods, p.name)
	k.mu.Unlock()
	docker(t, "rm", "--force", p.container)
}

// arguments translates a container into the arguments of "docker run".
func (k *kubelet) arguments(t *testing.T, p *pod, c core.Container) []string {
	t.Helper()
	user := p.template.Spec.SecurityContext
	args := []string{
		"--name", p.container, "--label", k.id, "--network", k.id, "--ip", p.ip, "--hostname", p.name,
		"--dns", "127.0.0.1", // the container's own loopback, so that unknown names are not asked of the host's resolver
		"--user", fmt.Sprintf("%d:%d", *user.RunAsUser, *user.RunAsGroup), "--group-add", fmt.Sprint(*user.FSGroup),
		"--memory", fmt.Sprint(c.Resources.Limits.Memory().Value()),
		fmt.Sprint("--read-only=", *c.SecurityContext.ReadOnlyRootFilesystem),
		"--security-opt", fmt.Sprint("no-new-privileges=", !*c.SecurityContext.AllowPrivilegeEscalation),
	}
	for _, capability := range c.SecurityContext.Capabilities.Drop {
		args = append(args, "--cap-drop", string(capability))
	}
	for _, s := range all[*core.Service](release{objects: k.objects}) {
		name := s.Name + "." + namespace + ".svc.cluster.local"
		switch {
		case !labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(p.template.Labels)):
		case s.Name == p.subdomain:
			args = append(args, "--network-alias", p.name+"."+name)
		default:
			args = append(args, "--network-alias", name)
		}
	}
	var references []string
	for _, e := range c.Env {
		value := k.variable(t, p, e)
		args, references = append(args, "--env", e.Name+"="+value), append(references, "$("+e.Name+")", value)
	}
	for _, m := range c.VolumeMounts {
		args = append(args, "--mount", fmt.Sprintf("type=bind,source=%s,target=%s,readonly=%t", k.volume(t, p, m.Name), m.MountPath, m.ReadOnly))
	}
	args = append(args, c.Image)
	for _, a := range c.Args {
		args = append(args, strings.NewReplacer(references...).Replace(a))
	}
	return args
}

func (k *kubelet) variable(t *testing.T, p *pod, e core.EnvVar) string {
	t.Helper()
	switch from := e.ValueFrom; {
	case from == nil:
		return e.Value
	case from.SecretKeyRef != nil:
		return string(get[*core.Secret](t, release{objects: k.objects}, "Secret/"+from.SecretKeyRef.Name).Data[from.SecretKeyRef.Key])
	default:
		return map[string]string{"metadata.name": p.name, "status.podIP": p.ip}[from.FieldRef.FieldPath]
	}
}

// claim returns the directory of a PersistentVolumeClaim.
func (k *kubelet) claim(name string) string { return filepath.Join(k.dir, "claim-"+name) }

// volume prepares a volume of a pod with the owners and modes that Kubernetes gives it.
func (k *kubelet) volume(t *testing.T, p *pod, name string) string {
	t.Helper()
	dir, files, mode := k.claim(name+"-"+p.name), map[string][]byte{}, fs.FileMode(0o644)
	if i := slices.IndexFunc(p.template.Spec.Volumes, func(v core.Volume) bool { return v.Name == name }); i >= 0 {
		dir = filepath.Join(k.dir, p.container+"-"+name)
		switch v, stored := p.template.Spec.Volumes[i], (release{objects: k.objects}); {
		case v.PersistentVolumeClaim != nil:
			dir = k.claim(v.PersistentVolumeClaim.ClaimName)
		case v.Secret != nil:
			files, mode = get[*core.Secret](t, stored, "Secret/"+v.Secret.SecretName).Data, fs.FileMode(*v.Secret.DefaultMode)
		case v.ConfigMap != nil:
			for file, text := range get[*core.ConfigMap](t, stored, "ConfigMap/"+v.ConfigMap.Name).Data {
				files[file] = []byte(text)
			}
		}
	}
	group := int(*p.template.Spec.SecurityContext.FSGroup)
	if err := os.Mkdir(dir, 0o700); errors.Is(err, fs.ErrExist) {
		if policy := p.template.Spec.SecurityContext.FSGroupChangePolicy; policy == nil || *policy != core.FSGroupChangeOnRootMismatch {
			must(t, exec.Command("chmod", "-R", "g+rwX", dir).Run())
		}
		return dir
	}
	must(t, errors.Join(os.Chown(dir, 0, group), os.Chmod(dir, 0o775|fs.ModeSetgid), os.Mkdir(dir+"/lost+found", 0o700)))
	for file, data := range files {
		must(t, os.WriteFile(filepath.Join(dir, file), data, mode))
	}
	return dir
}

// fetch gets a path from a named port of the pod, and fails unless the status is 200.
func (p *pod) fetch(port, path string) (string, error) {
	ports := p.template.Spec.Containers[0].Ports
	i := slices.IndexFunc(ports, func(c core.ContainerPort) bool { return c.Name == port })
	if i < 0 {
		return "", fmt.Errorf("%s has no port %s", p.name, port)
	}
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	reply, err := client.Get(fmt.Sprintf("http://%s:%d%s", p.ip, ports[i].ContainerPort, path))
	if err != nil {
		return "", err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, reply.Status, body)
	}
	return string(body), err
}

func (p *pod) probe(probe *core.Probe) error {
	_, err := p.fetch(probe.HTTPGet.Port.StrVal, probe.HTTPGet.Path)
	return err
}

// awaitReady waits until the pods pass their three probes.
func awaitReady(t *testing.T, pods ...*pod) {
	t.Helper()
	for _, p := range pods {
		c := p.template.Spec.Containers[0]
		await(t, p.name, func() error {
			return cmp.Or(p.probe(c.StartupProbe), p.probe(c.LivenessProbe), p.probe(c.ReadinessProbe))
		})
	}
}

package chart

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
)

// TestNodes runs the processes of the pods, each in a network namespace with its own address, as Kubernetes would: the first start all at
// once, a rolling restart, a node whose volume was lost, and a backup.
func TestNodes(t *testing.T) {
	if !isolate(t) {
		return
	}
	pods := newPods(t)
	pods.apply(render(t, map[string]any{
		"backup": map[string]any{"place": "s3://b/p"}, "upgradeCheck": map[string]any{"timeoutSeconds": 5},
	}))
	pods.whole(0)
	pods.run(0, "stream", "create", "shop")
	pods.run(1, "topic", "create", "shop", "orders", "3")
	pods.run(2, "message", "send", "shop", "orders", "--partition-id", "0", "before")
	for i := range pods.nodes {
		if out, err := pods.job(pods.m.check.Spec.Template); err != nil {
			t.Fatalf("the pre-upgrade check with all pods up: %v\n%s", err, out)
		}
		pods.stop(i)
		if i == 2 {
			if out, err := pods.job(pods.m.check.Spec.Template); err == nil || !strings.Contains(out, "whippet-2") {
				t.Errorf("the pre-upgrade check with a pod down: %v\n%s", err, out)
			}
		}
		if i == 1 { // the volume was lost
			if err := os.RemoveAll(pods.data(i)); err != nil {
				t.Fatal(err)
			}
		}
		pods.start(i)
		pods.whole(i)
		pods.run(i, "message", "send", "shop", "orders", "--partition-id", "0", fmt.Sprintf("after %d", i))
	}
	// Two volumes are lost at once: the nodes go on from what the third has.
	for _, i := range []int{1, 2} {
		pods.stop(i)
		if err := os.RemoveAll(pods.data(i)); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range []int{1, 2} {
		pods.start(i)
	}
	pods.whole(0)
	got := pods.run(1, "message", "poll", "shop", "orders", "0", "--offset", "0", "--message-count", "10")
	for _, want := range []string{"before", "after 0", "after 1", "after 2"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing:\n%s", want, got)
		}
	}
	backup := pods.m.backup.Spec.JobTemplate.Spec.Template
	backup.Spec.Containers[0].Args[2] = filepath.Join(pods.dir, "backups") // in place of the bucket
	if got, err := pods.job(backup); err != nil || !strings.Contains(got, "is complete: 4 messages") {
		t.Errorf("the backup: %v\n%s", err, got)
	}
}

// pods does what Helm, the StatefulSet controller and the kubelets do with a release.
type pods struct {
	*network

	m        manifests
	program  string // of the pods that are started from now on
	nodes    []*exec.Cmd
	restarts int // because the pod template has changed
}

const maxPods = 6

func newPods(t *testing.T) *pods {
	t.Helper()
	p := &pods{network: newNetwork(t, "10.77.0.1"), program: os.Getenv(inside)}
	for i := range maxPods {
		p.addHost(podHost(i), podAddress(i))
	}
	t.Cleanup(func() {
		for i := range p.nodes {
			p.stop(i)
		}
	})
	return p
}

func podHost(i int) string    { return fmt.Sprint("pod", i) }
func podAddress(i int) string { return fmt.Sprintf("10.77.0.%d", 10+i) }

// upgrade is "helm upgrade": the hooks, and then the new objects.
func (p *pods) upgrade(values map[string]any) {
	p.t.Helper()
	m := renderUpgrade(p.t, p.m, values)
	for _, hook := range []batch.Job{m.check, m.drain} {
		if out, err := p.job(hook.Spec.Template); err != nil {
			p.t.Fatalf("%s: %v\n%s", hook.Name, err, out)
		}
	}
	p.apply(m)
	for _, claim := range m.claims {
		var pod int
		if _, err := fmt.Sscanf(claim.Name, "data-"+m.nodes.Name+"-%d", &pod); err != nil {
			p.t.Fatalf("claim %s: %v", claim.Name, err)
		}
		if err := os.RemoveAll(p.data(pod)); err != nil {
			p.t.Fatal(err)
		}
	}
}

// apply scales the pods, and restarts the others one by one if their template has changed.
func (p *pods) apply(m manifests) {
	p.t.Helper()
	replicas := int(*m.nodes.Spec.Replicas)
	kept, changed := min(len(p.nodes), replicas), !reflect.DeepEqual(m.nodes.Spec.Template, p.m.nodes.Spec.Template)
	p.m = m
	p.write(filepath.Join(p.dir, "whippet.toml"), m.config.Data["whippet.toml"])
	for i := kept; i < len(p.nodes); i++ {
		p.stop(i)
		if m.nodes.Spec.PersistentVolumeClaimRetentionPolicy.WhenScaled == apps.DeletePersistentVolumeClaimRetentionPolicyType {
			if err := os.RemoveAll(p.data(i)); err != nil {
				p.t.Fatal(err)
			}
		}
	}
	p.nodes = append(p.nodes[:kept], make([]*exec.Cmd, replicas-kept)...)

	names := fmt.Sprintf("%s %s.logs.svc\n", podAddress(0), m.services[0].Name) // a service leads to any node
	for i := range p.nodes {
		headless := m.nodes.Spec.ServiceName + ".logs.svc"
		names += fmt.Sprintf("%s %s-%d.%s %s\n", podAddress(i), m.nodes.Name, i, headless, headless)
	}
	p.setNames(names)
	for i := kept; i < replicas; i++ {
		p.start(i)
	}
	for i := kept - 1; changed && i >= 0; i-- {
		p.stop(i)
		p.start(i)
		p.restarts++
		p.whole(i)
	}
}

// variables are those of a container in pod i.
func (p *pods) variables(c core.Container, i int) (env map[string]string, list []string) {
	env = map[string]string{}
	for _, e := range c.Env {
		env[e.Name] = p.value(e, env, i)
		list = append(list, e.Name+"="+env[e.Name])
	}
	return env, list
}

// value is what the kubelet makes of a variable of pod i.
func (p *pods) value(e core.EnvVar, env map[string]string, i int) string {
	switch from := e.ValueFrom; {
	case from == nil:
		return expand(e.Value, env)
	case from.SecretKeyRef != nil:
		return string(p.m.secret.Data[from.SecretKeyRef.Key])
	case from.FieldRef.FieldPath == "metadata.labels['apps.kubernetes.io/pod-index']":
		return fmt.Sprint(i)
	case from.FieldRef.FieldPath == "metadata.name":
		return fmt.Sprintf("%s-%d", p.m.nodes.Name, i)
	case from.FieldRef.FieldPath == "metadata.labels['topology.kubernetes.io/zone']":
		return fmt.Sprint("zone-", i%3)
	}
	p.t.Fatalf("%s is not known here", e.Name)
	return ""
}

var reference = regexp.MustCompile(`\$\((\w+)\)`)

func expand(text string, env map[string]string) string {
	return reference.ReplaceAllStringFunc(text, func(r string) string { return env[reference.FindStringSubmatch(r)[1]] })
}

func (p *pods) data(i int) string { return filepath.Join(p.dir, fmt.Sprintf("data%d", i)) }

func (p *pods) command(ctx context.Context, i int, args ...string) *exec.Cmd {
	_, env := p.variables(p.m.nodes.Spec.Template.Spec.Containers[0], i)
	return p.exec(ctx, podHost(i), env, p.program, args...)
}

func (p *pods) start(i int) {
	p.t.Helper()
	c := p.m.nodes.Spec.Template.Spec.Containers[0]
	env, _ := p.variables(c, i)
	mounts := strings.NewReplacer("/etc/whippet", p.dir, "/data", p.data(i))
	var args []string
	for _, a := range c.Args {
		args = append(args, mounts.Replace(expand(a, env)))
	}
	p.nodes[i] = p.launch(p.command(context.Background(), i, args...))
}

func (p *pods) stop(i int) {
	p.t.Helper()
	if p.nodes[i] != nil {
		p.terminate(p.nodes[i])
		p.nodes[i] = nil
	}
}

// run is kubectl exec.
func (p *pods) run(i int, args ...string) string {
	p.t.Helper()
	out, err := p.command(p.t.Context(), i, args...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return string(out)
}

// job runs the containers of a job together, in the network of the first node.
func (p *pods) job(pod core.PodTemplateSpec) (string, error) {
	p.t.Helper()
	outputs, errs := make([][]byte, len(pod.Spec.Containers)), make([]error, len(pod.Spec.Containers))
	var wg sync.WaitGroup
	for i, c := range pod.Spec.Containers {
		_, env := p.variables(c, 0)
		wg.Go(func() {
			outputs[i], errs[i] = p.exec(p.t.Context(), podHost(0), env, p.program, c.Args...).CombinedOutput()
		})
	}
	wg.Wait()
	return string(bytes.Join(outputs, nil)), errors.Join(errs...)
}

// behind matches followers that lack something, and those that are down.
var behind = regexp.MustCompile(`(whippet-\d: [1-9?]|\(\w+\))`)

// whole waits until pod i sees all nodes, each with everything.
func (p *pods) whole(i int) {
	p.t.Helper()
	p.await("all nodes to be caught up", func() error {
		out, err := p.command(p.t.Context(), i, "cluster", "status").CombinedOutput()
		if err == nil && strings.Count(string(out), "| yes ") == len(p.nodes) && !behind.Match(out) {
			return nil
		}
		return fmt.Errorf("%v\n%s", err, out)
	})
}

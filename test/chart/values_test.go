package chart

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
	core "k8s.io/api/core/v1"
)

func parse(t *testing.T, text string) map[string]any {
	t.Helper()
	values, err := chartutil.ReadValues([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return values
}

// allPods renders an upgrade that has every job.
func allPods(t *testing.T, values string) (node core.PodTemplateSpec, jobs []core.PodTemplateSpec) {
	t.Helper()
	m := renderUpgrade(t, render(t, parse(t, "nodes: 5")), parse(t, "backup: {place: s3://b/p}\n"+values))
	return m.nodes.Spec.Template, []core.PodTemplateSpec{m.check.Spec.Template, m.drain.Spec.Template, m.backup.Spec.JobTemplate.Spec.Template}
}

func TestValuesWithoutEffectAreRefused(t *testing.T) {
	installed := render(t, nil)
	for values, want := range map[string]string{
		"tls: {enabled: true}":                   "enabled",
		"replicas: 5":                            "replicas",
		"persistence: {size: 1Ti}":               "persistence",
		"resources: {memory: 1Gi}":               "memory",
		"backup: {place: backups/whippet}":       "s3://",
		"jobs: {labels: {a: b}}":                 "labels",
		"drain: {timeoutSeconds: 6h}":            "timeoutSeconds",
		"upgradeCheck: {enabled: 'false'}":       "enabled",
		"podLabels: {app.kubernetes.io/name: x}": "the chart sets app.kubernetes.io/name",
		"storage: {size: 100Gi}":                 "delete statefulset whippet --cascade=orphan",
	} {
		if _, err := renderFiles(dir, "whippet", parse(t, values), installed); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestLooselyTypedValuesAreAccepted(t *testing.T) {
	installed := render(t, nil)
	for _, values := range []string{
		"{nodes: '3', founders: '3', drain: {timeoutSeconds: '60'}, image: {tag: 1.5}, existingSecret: 7}",
		"{kafka: null, mirror: null, tiered: null, resources: null, settings: null, upgradeCheck: null, affinity: null}",
		"{tolerations: {}, nodeSelector: [], affinity: '', zoneLabel: false}",
		"{global: {team: a}, enabled: true, x-anchors: [a]}",
		"storage: {size: 51200Mi}",
	} {
		renderUpgrade(t, installed, parse(t, values))
	}
}

// "helm upgrade --reuse-values" renders the new templates with the defaults of the installed chart.
func TestValuesOfReleases(t *testing.T) {
	releases, err := os.ReadDir("../compat/testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range releases {
		values, err := exec.CommandContext(t.Context(), "git", "show", release.Name()+":deploy/helm/whippet/values.yaml").Output()
		if err != nil {
			t.Fatalf("%s: %v", release.Name(), err)
		}
		chart := t.TempDir()
		if err := os.CopyFS(chart, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(chart, "values.yaml"), values, 0o600); err != nil {
			t.Fatal(err)
		}
		if renderChart(t, chart, "whippet", nil, manifests{}).check.Spec.Template.Spec.Containers[0].Resources.Limits.Memory().IsZero() {
			t.Errorf("%s: the upgrade check has no memory limit", release.Name())
		}
	}
}

func TestJobResources(t *testing.T) {
	for values, want := range map[string][4]string{
		"": {"50m", "128Mi", "0", "1Gi"},
		"resources: {limits: {cpu: 2, memory: 32Gi}}": {"50m", "128Mi", "2", "1Gi"},
		"jobs: {resources: {limits: {memory: 4Gi}}}":  {"0", "0", "0", "4Gi"},
	} {
		_, jobs := allPods(t, values)
		for _, job := range jobs {
			r := job.Spec.Containers[len(job.Spec.Containers)-1].Resources
			got := [4]string{r.Requests.Cpu().String(), r.Requests.Memory().String(), r.Limits.Cpu().String(), r.Limits.Memory().String()}
			if got != want {
				t.Errorf("%q, %v: requests and limits are %v, want %v", values, job.Labels, got, want)
			}
		}
	}
}

func TestLabelsAndSchedulingOfEveryPod(t *testing.T) {
	const values = `
podLabels: {account: 10000000}
podAnnotations: {mesh: true}
nodeSelector: {disk: ssd}
tolerations: [{key: logs, operator: Exists}]
affinity: {nodeAffinity: {}, podAntiAffinity: {}}
priorityClassName: high
`
	node, jobs := allPods(t, values)
	for i, pod := range append(jobs, node) {
		s, isNode := pod.Spec, i == len(jobs)
		if pod.Labels["account"] != "10000000" || pod.Annotations["mesh"] != "true" || s.NodeSelector["disk"] != "ssd" ||
			len(s.Tolerations) != 1 || s.PriorityClassName != "high" || s.Affinity.NodeAffinity == nil ||
			(s.Affinity.PodAntiAffinity != nil) != isNode {
			t.Errorf("inherited values: %+v", pod)
		}
	}
	node, jobs = allPods(t, values+"jobs: {podAnnotations: {mesh: false}, nodeSelector: {}}")
	for i, pod := range append(jobs, node) {
		isNode := i == len(jobs)
		if (pod.Annotations["mesh"] == "true") != isNode || (len(pod.Spec.NodeSelector) > 0) != isNode || len(pod.Spec.Tolerations) != 1 {
			t.Errorf("replaced values: %+v", pod)
		}
	}
}

func TestSettingsReplaceTheChartsVariables(t *testing.T) {
	const tiered = "tiered: {claimName: store}\n"
	node, _ := allPods(t, tiered)
	own := node.Spec.Containers[0].Env
	for i, variable := range own {
		key, isSetting := strings.CutPrefix(variable.Name, "IGGY_")
		if !isSetting {
			continue
		}
		want := slices.Clone(own)
		want[i] = core.EnvVar{Name: variable.Name, Value: "mine"}
		node, jobs := allPods(t, tiered+"settings: {"+strings.ToLower(key)+": mine}")
		if got := node.Spec.Containers[0].Env; len(got) != len(want) || got[i] != want[i] {
			t.Errorf("%s: got %v, want %v", key, got, want)
		}
		if got := jobs[0].Spec.Containers[0].Env; slices.Contains(got, want[i]) != strings.HasPrefix(key, "ROOT_") {
			t.Errorf("%s: a job takes the root credentials and no other setting, but has %v", key, got)
		}
	}
}

func TestConsoleIsOn(t *testing.T) {
	wantAll(t, render(t, nil).config.Data["whippet.toml"], "\nhttp.web_ui = true\n")
}

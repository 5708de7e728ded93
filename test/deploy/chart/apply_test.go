package chart

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestApplyJob(t *testing.T) {
	plain := render(t, nil)
	if plain.apply.Name != "" || plain.file.Name != "" {
		t.Errorf("without a file, there are the job %q and the ConfigMap %q", plain.apply.Name, plain.file.Name)
	}
	const file = "\uFEFF  # {{ ü }} $(HOME) \\\r\n---\n[topics.\"a.b\"]\t\n\n"
	m := render(t, map[string]any{"apply": map[string]any{"file": file}})
	pod := m.apply.Spec.Template.Spec
	if got := m.file.Data["apply.toml"]; got != file {
		t.Errorf("the file is %q", got)
	}
	if pod.Volumes[0].ConfigMap.Name != m.file.Name || !mountsVolume(pod.Containers[0], "apply", "/etc/whippet/apply") ||
		!slices.Equal(pod.Containers[0].Args, []string{"kubernetes", "apply", "/etc/whippet/apply/apply.toml", "--nodes=3"}) {
		t.Errorf("the job does not apply the file as it is: %+v", pod)
	}
	if m.apply.Annotations["helm.sh/hook"] != "post-install,post-upgrade" ||
		*m.apply.Spec.BackoffLimit == 0 || *m.check.Spec.BackoffLimit != 0 {
		t.Errorf("wrong events or retries: %+v", m.apply)
	}
	if !reflect.DeepEqual(m.nodes.Spec.Template, plain.nodes.Spec.Template) {
		t.Error("a change of the file restarts the nodes")
	}

	other := render(t, parse(t, `
nodes: 5
tls: {secretName: tls}
apply: {file: "[topics.a]", pruneACLs: true, allowDeletion: true, timeoutSeconds: 60, envFrom: [{secretRef: {name: passwords}}]}`))
	pod = other.apply.Spec.Template.Spec
	job := pod.Containers[0]
	if !slices.Equal(job.Args[3:], []string{"--nodes=5", "--prune-acls", "--allow-deletion"}) ||
		job.EnvFrom[0].SecretRef.Name != "passwords" ||
		*other.apply.Spec.ActiveDeadlineSeconds != 60 {
		t.Errorf("the job lacks an option: %+v", other.apply.Spec)
	}
	if job.VolumeMounts[1].MountPath != "/etc/whippet/tls/ca.crt" || pod.Volumes[1].Name != "tls" {
		t.Errorf("the job lacks the certificate: %+v", pod)
	}
	if other.file.Name == m.file.Name {
		t.Error("two files have the same ConfigMap")
	}
}

func TestApplyFileWithAPasswordIsRefused(t *testing.T) {
	for file, refused := range map[string]bool{
		"[users.ann]\npassword = 'hunter2'":      true,
		"users.ann.password='hunter2'":           true,
		`users.ann = {"password" = "hunter2"}`:   true,
		"[users.ann]\npassword_env = 'PASSWORD'": false,
		"topics.password = {}":                   false,
	} {
		_, err := renderFiles(dir, "whippet", map[string]any{"apply": map[string]any{"file": file}}, manifests{})
		if (err != nil) != refused || refused && (!strings.Contains(err.Error(), "password_env") || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%q: %v", file, err)
		}
	}
}

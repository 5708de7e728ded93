package chart

import (
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
)

func TestKafkaListeners(t *testing.T) {
	external := func(m manifests) bool {
		ports := m.nodes.Spec.Template.Spec.Containers[0].Ports
		return slices.ContainsFunc(ports, func(p core.ContainerPort) bool { return p.ContainerPort == 9094 })
	}
	m := render(t, nil)
	if config := m.config.Data["whippet.toml"]; strings.Count(config, "kafka = 9092") != 3 || strings.Contains(config, "9094") || external(m) {
		t.Errorf("by default each node should have only the main listener:\n%s", config)
	}
	m = render(t, map[string]any{
		"kafka": map[string]any{"advertised": []any{"a:1", "b:2", "c:3"}}, "tls": map[string]any{"secretName": "certificate"},
	})
	for _, want := range []string{
		`kafka.tls = { enabled = true`,
		`kafka.listeners = [{ name = "external", address = "0.0.0.0:9094", tls = true, advertised = ["a:1","b:2","c:3"] }]`,
	} {
		if config := m.config.Data["whippet.toml"]; !strings.Contains(config, want) || !external(m) {
			t.Errorf("port 9094 or %s is missing:\n%s", want, config)
		}
	}
}

func TestKafkaClientCertificates(t *testing.T) {
	m := render(t, map[string]any{
		"kafka": map[string]any{"clientCASecretName": "clients"}, "tls": map[string]any{"secretName": "certificate"},
	})
	config, pod := m.config.Data["whippet.toml"], m.nodes.Spec.Template.Spec
	for _, want := range []string{
		`tls.key", client_auth = "required", client_ca_file = "/etc/whippet/client-ca/ca.crt" }`, "\nkafka.mechanisms = []\n",
	} {
		if strings.Count(config, want) != 1 {
			t.Errorf("%s is missing or repeated:\n%s", want, config)
		}
	}
	mounts := pod.Containers[0].VolumeMounts
	mounted := slices.ContainsFunc(mounts, func(m core.VolumeMount) bool { return m.MountPath == "/etc/whippet/client-ca" })
	if !mounted || !slices.ContainsFunc(pod.Volumes, func(v core.Volume) bool { return v.Secret != nil && v.Secret.SecretName == "clients" }) {
		t.Errorf("the secret is not mounted: %+v", pod.Volumes)
	}
}

func TestMirrorProfiles(t *testing.T) {
	for secret, want := range map[string]bool{"": false, "007": true} {
		m := render(t, map[string]any{"mirror": map[string]any{"profilesSecretName": secret}})
		pod := m.nodes.Spec.Template.Spec
		configured := strings.Contains(m.config.Data["whippet.toml"], "\nmirror.profiles_dir = \"/etc/whippet/mirrors\"\n")
		// With a subPath, the pod would not see changes of the secret.
		mounted := mountsVolume(pod.Containers[0], "mirrors", "/etc/whippet/mirrors")
		defined := slices.ContainsFunc(pod.Volumes, func(v core.Volume) bool { return v.Name == "mirrors" && v.Secret.SecretName == secret })
		if configured != want || mounted != want || defined != want {
			t.Errorf("secret %q: configured %v, mounted %v, defined %v", secret, configured, mounted, defined)
		}
	}
}

package chart

import (
	"reflect"
	"strings"
	"testing"
)

// encryptsLinks reports whether the pods get the variable that enables TLS, directly or from the record.
func encryptsLinks(m manifests) bool {
	for _, v := range m.nodes.Spec.Template.Spec.Containers[0].Env {
		if v.Name == "IGGY_CLUSTER_TLS_ENABLED" {
			return v.Value == "true" || v.ValueFrom != nil && m.peers.Data["tls"] == "true"
		}
	}
	return false
}

// withKeptRecord adds what remains of the installed record, which no tool deletes, unless the rendering overwrites it.
func withKeptRecord(m, installed manifests) manifests {
	if m.peers.Data == nil {
		m.peers = installed.peers
	}
	return m
}

func TestRevertWithoutClusterAccessRestoresTheLinks(t *testing.T) {
	const plain = "tls: {betweenNodes: false}"
	for _, c := range []struct{ installed, mistake string }{
		{plain, "tls: {betweenNodes: true}"},
		{plain, "tls: {secretName: a}"},
		{"", plain},
	} {
		installed := render(t, parse(t, c.installed))
		split := withKeptRecord(renderUpgrade(t, manifests{offline: true}, parse(t, c.mistake)), installed)
		reverted := withKeptRecord(renderUpgrade(t, manifests{offline: true}, nil), split)
		if encryptsLinks(reverted) != encryptsLinks(installed) {
			t.Errorf("%q outlasts its revert", c.mistake)
		}
	}
}

func TestRecordOfAnotherInstallationIsIgnored(t *testing.T) {
	earlier := render(t, nil) // its record remains, and the pods are those of a chart that reads none
	earlier.nodes.Spec.Template.Spec.Containers[0].Env = nil
	upgraded := withKeptRecord(renderUpgrade(t, earlier, nil), earlier)
	if encryptsLinks(upgraded) || encryptsLinks(withKeptRecord(renderUpgrade(t, upgraded, nil), upgraded)) {
		t.Error("an upgrade enables TLS")
	}
	_, err := renderFiles(dir, "whippet", parse(t, "tls: {betweenNodes: true}"), earlier)
	if err == nil || !strings.Contains(err.Error(), "would split the running cluster") {
		t.Errorf("a switch: %v", err)
	}
}

func TestLinksBetweenNodes(t *testing.T) {
	encrypted := render(t, nil)
	plain := render(t, parse(t, "tls: {betweenNodes: false}"))
	earlier := render(t, parse(t, "tls: {secretName: a}"))
	earlier.peers = manifests{}.peers // as installed by an earlier chart
	for name, c := range map[string]struct {
		installed manifests
		values    string
		want      bool
	}{
		"a new installation":             {manifests{}, "", true},
		"its upgrade":                    {encrypted, "", true},
		"its reinstallation":             {manifests{peers: encrypted.peers, volumes: 3}, "", true},
		"an upgrade of plain links":      {plain, "", false},
		"the same, with reused values":   {plain, "tls: {betweenNodes: null}", false},
		"their reinstallation":           {manifests{peers: plain.peers, volumes: 3}, "", false},
		"the same, with a switch":        {manifests{peers: plain.peers, volumes: 3}, "tls: {betweenNodes: true}", true},
		"after their volumes are gone":   {manifests{peers: plain.peers}, "", true},
		"volumes of an earlier chart":    {manifests{volumes: 3}, "", false},
		"an earlier chart with TLS":      {earlier, "tls: {secretName: b}", true},
		"on request, without the access": {manifests{offline: true}, "tls: {betweenNodes: true}", true},
	} {
		if encryptsLinks(renderUpgrade(t, c.installed, parse(t, c.values))) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
	unknown := renderUpgrade(t, manifests{offline: true}, nil)
	if unknown.peers.Name != "" ||
		!reflect.DeepEqual(unknown.nodes.Spec.Template.Spec.Containers[0].Env, encrypted.nodes.Spec.Template.Spec.Containers[0].Env) {
		t.Error("without cluster access, the pods must keep reading what is installed")
	}
	if reflect.DeepEqual(plain.nodes.Spec.Template, encrypted.nodes.Spec.Template) {
		t.Error("a switch restarts no pod")
	}
	const warning = "does not encrypt the links"
	if !strings.Contains(notes(t, plain, ""), warning) || strings.Contains(notes(t, encrypted, ""), warning) {
		t.Error("the notes must warn of exactly the plain links")
	}
}

func TestSwitchOfTLSIsRefusedWhileTheClusterRuns(t *testing.T) {
	const (
		plain   = "tls: {betweenNodes: false}"
		own     = "{tls: {betweenNodes: false}, settings: {cluster: {tls: {enabled: true}}}}"
		split   = "would split the running cluster. Save the values"
		clients = "tls.secretName cannot be added or removed"
	)
	for _, c := range []struct{ before, after, want string }{
		{plain, "tls: {betweenNodes: true}", split},
		{plain, "tls: {secretName: a}", split},
		{plain, "{tls: {betweenNodes: true}, upgradeCheck: {enabled: false}}", split},
		{plain, "settings: {cluster.tls.enabled: 'yes'}", split},
		{"", plain, split},
		{"", "settings: {cluster.tls.enabled: false}", split},
		{own, "", split},
		{"{nodes: 1, tls: {betweenNodes: false}}", "tls: {betweenNodes: true}", split},
		{"", "tls: {secretName: a}", clients},
		{"tls: {secretName: a}", "", clients},
		{"", "tls: {secretName: a, betweenNodes: false}", "remove tls.betweenNodes=false"},
		{"", "tls: {betweenNodes: true}", ""},
		{own, own, ""},
		{own, "tls: {betweenNodes: true}", ""},
		{"{nodes: 1, tls: {betweenNodes: false}}", "{nodes: 1, tls: {betweenNodes: true}}", ""},
	} {
		_, err := renderFiles(dir, "whippet", parse(t, c.after), render(t, parse(t, c.before)))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("from %q to %q: got %v, want %q", c.before, c.after, err, c.want)
		}
	}
}

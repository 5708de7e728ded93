package kubernetes

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOrdinal(t *testing.T) {
	for pod, want := range map[string]int{
		"logs-0": 0, "logs-12": 12, "logs-": -1, "logs-007": -1, "logs--1": -1, "logs-+1": -1, "logs-1-0": -1, "other-1": -1, "1": -1,
	} {
		got, ok := Prefix("logs-").Ordinal(pod)
		if ok != (want >= 0) || ok && got != want {
			t.Errorf("%s: got %d, %t, want %d", pod, got, ok, want)
		}
	}
}

func TestMachineLabel(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer secret" || r.URL.Path != "/api/v1/nodes/a" {
			w.WriteHeader(http.StatusForbidden)
			_, _ = fmt.Fprint(w, `{"kind": "Status", "message": "cannot get resource"}`)
			return
		}
		_, _ = fmt.Fprint(w, `{"kind": "Node", "metadata": {"name": "a", "labels": {"example.com/zone": "north"}}}`)
	}))
	defer server.Close()
	dir := t.TempDir()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string][]byte{"token": []byte("secret\n"), "ca.crt": certificate} {
		err := os.WriteFile(filepath.Join(dir, name), content, 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	variables := map[string]string{"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": port}
	api, err := InPod(func(name string) string { return variables[name] }, dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ machine, label, zone, problem string }{
		{"a", "example.com/zone", "north", ""},
		{"a", "rack", "", "machine a has no label rack"},
		{"b", "example.com/zone", "", "403 Forbidden: cannot get resource"},
	} {
		zone, err := api.MachineLabel(t.Context(), c.machine, c.label)
		if zone != c.zone || (err == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("%+v: got %q, %v", c, zone, err)
		}
	}
}

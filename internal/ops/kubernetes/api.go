package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// CredentialsDir is where a pod has the token and the CA certificate of its service account.
const CredentialsDir = "/var/run/secrets/kubernetes.io/serviceaccount"

const (
	requestLimit = 30 * time.Second
	maxResponse  = 4 << 20
)

// API is the API server, as a pod's service account uses it.
type API struct {
	address, token string
	transport      *http.Transport // it follows no redirect, and uses no proxy
}

// InPod returns the API server of the pod that has these variables, and its credentials in dir.
func InPod(getenv func(string) string, dir string) (*API, error) {
	host := getenv("KUBERNETES_SERVICE_HOST")
	if host == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST is not set: this command runs only in a pod")
	}
	files := map[string]string{}
	for _, name := range []string{"token", "ca.crt"} {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, fmt.Errorf("read the pod's service account: %w", err)
		}
		files[name] = strings.TrimSpace(string(content))
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(files["ca.crt"])) {
		return nil, fmt.Errorf("%s contains no certificate", filepath.Join(dir, "ca.crt"))
	}
	return &API{
		address: net.JoinHostPort(host, getenv("KUBERNETES_SERVICE_PORT")), token: files["token"],
		transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, DisableKeepAlives: true},
	}, nil
}

// MachineLabel returns a label of a machine, which Kubernetes calls a node. It fails if the machine lacks the label.
func (a *API) MachineLabel(ctx context.Context, machine, label string) (string, error) {
	var node struct {
		Metadata struct{ Labels map[string]string }
	}
	body, err := a.get(ctx, "nodes/"+url.PathEscape(machine))
	if err == nil {
		err = json.Unmarshal(body, &node)
	}
	if err != nil {
		return "", fmt.Errorf("read the labels of machine %s: %w", machine, err)
	}
	value := node.Metadata.Labels[label]
	if value == "" {
		return "", fmt.Errorf("machine %s has no label %s: add it, or change zoneLabel or zoneFromMachine", machine, label)
	}
	return value, nil
}

func (a *API) get(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+a.address+"/api/v1/"+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	response, err := a.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // read only
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode != http.StatusOK:
		var status struct{ Message string }
		_ = json.Unmarshal(body, &status) // the status line remains
		return nil, fmt.Errorf("%s: %s", response.Status, status.Message)
	}
	return body, nil
}

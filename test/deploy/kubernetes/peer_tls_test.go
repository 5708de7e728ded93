package kubernetes

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"
)

// expectEncryptedLinks checks whether the peer port of each pod completes a TLS handshake.
func (r *release) expectEncryptedLinks(want bool) {
	r.t.Helper()
	for _, pod := range []string{"whippet-0", "whippet-1", "whippet-2"} {
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(r.get("pod/"+pod, "{.status.podIP}"), "9090"), time.Minute)
		r.must("", err)
		r.must("", conn.SetDeadline(time.Now().Add(time.Minute)))
		err = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(r.t.Context()) // the certificate is self-signed
		_ = conn.Close()
		if (err == nil) != want {
			r.t.Fatalf("%s: want encryption %v, and the handshake's error is %v", pod, want, err)
		}
	}
}

// reinstall follows the manual.
func (r *release) reinstall(values ...string) {
	r.t.Helper()
	saved := r.helm("get", "values", "whippet", "--output", "yaml")
	r.helm("uninstall", "whippet", "--cascade", "foreground", "--wait")
	command := []string{*helmProgram, "--kube-context", *kubeContext, "--namespace", r.namespace}
	command = append(command, r.chartArguments("install", append(values, "--values=-"))...)
	r.must(execute(strings.NewReader(saved), command...))
	r.awaitReady()
}

func TestNewInstallationKeepsItsEncryptedLinks(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install(quick)
	r.checkRecords()
	r.expectEncryptedLinks(true)
	r.reinstall()
	r.expectEncryptedLinks(true)
	r.apply(quick, "existingSecret=whippet")
	r.expectEncryptedLinks(true)
	r.checkRecords()
}

func TestExistingInstallationEncryptsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.chart = previousChart(t)
	r.install(quick, "image.tag="+previousVersion, "tls.betweenNodes=false")
	r.upgrade("tls.betweenNodes=") // as in an installation from before that value existed
	r.checkRecords()
	r.chart = *chart
	expectAll(t, r.helm(r.chartArguments("upgrade", []string{"--reuse-values"})...), "does not encrypt the links")
	r.awaitReady()
	r.expectEncryptedLinks(false)

	before := r.pods()
	_, err := r.tryUpgrade("tls.betweenNodes=true")
	if err == nil {
		t.Fatal("an upgrade splits the cluster")
	}
	expectAll(t, err.Error(), "would split the running cluster", "uninstall whippet --cascade foreground --wait")
	r.expectKept(before)

	r.helm("rollback", "whippet", "2")
	r.awaitReady()
	r.expectEncryptedLinks(false)
	r.reinstall("image.tag=")
	r.expectEncryptedLinks(false)
	r.checkRecords()
	r.reinstall("tls.betweenNodes=true")
	r.expectEncryptedLinks(true)
	r.checkRecords()

	r.reinstall("tls.betweenNodes=false")
	r.expectEncryptedLinks(false)
	r.checkRecords()
}

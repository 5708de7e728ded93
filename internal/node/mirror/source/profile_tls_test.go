package source

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testca"
)

func TestProfileThatVerifiesOnlyTheChain(t *testing.T) {
	ca, name := testca.New(t, "ca"), pkix.Name{CommonName: "broker"}
	onlyCommonName := func(c *x509.Certificate) { c.IPAddresses = nil }
	intermediate := ca.Issue(pkix.Name{CommonName: "intermediate"}, testca.AsCA)
	valid := intermediate.Issue(name, onlyCommonName).Certificate
	valid.Certificate = append(valid.Certificate, intermediate.Leaf.Raw)
	expired := ca.Issue(name, func(c *x509.Certificate) { c.NotAfter = c.NotBefore.Add(time.Minute) }).Certificate
	const chainOnly = "ca_file = 'ca'\nverify_hostname = false"
	for _, c := range []struct {
		keys        string
		certificate tls.Certificate
		want        string
	}{
		{chainOnly, valid, "<nil>"},
		{chainOnly, expired, "expired"},
		{chainOnly, testca.New(t, "other").Issue(name).Certificate, "unknown authority"},
		{"ca_file = 'ca'", valid, "set tls.verify_hostname = false"},
		{"verify_hostname = false", valid, "needs tls.ca_file"},
	} {
		p, err := profilesWith(t, map[string]string{
			"p.toml": "hosts = ['broker:1']\n[tls]\nenabled = true\n" + c.keys,
			"ca":     string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Leaf.Raw})),
		}).load("p")
		if err == nil {
			p.tls.ServerName = name.CommonName
			err = withAdvice(handshake(t, p.tls, c.certificate), "")
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q: got %v, want %s", c.keys, err, c.want)
		}
	}
}

// handshake returns the client's result. It uses a socket, because both sides write at once when the client refuses the certificate.
func handshake(t *testing.T, client *tls.Config, server tls.Certificate) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if conn, err := listener.Accept(); err == nil {
			_ = tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{server}}).Handshake()
			_ = conn.Close()
		}
	}()
	conn, err := tls.Dial("tcp", listener.Addr().String(), client)
	if err == nil {
		_ = conn.Close()
	}
	_ = listener.Close()
	<-done
	return err
}

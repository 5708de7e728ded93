package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"
)

// Both systems encrypt all connections, with the cipher that Go prefers. PLAINTEXT is only the name of Kafka's listener.
const (
	kafkaTLS = `listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:SSL
inter.broker.listener.name=PLAINTEXT
ssl.cipher.suites=TLS_AES_128_GCM_SHA256
ssl.truststore.type=PEM
ssl.truststore.location=%s
ssl.keystore.type=PEM
ssl.keystore.location=%s
`
	whippetTLS = `kafka.tls = { enabled = true, cert_file = %[1]q, key_file = %[2]q }
cluster.tls = { enabled = true, cert_file = %[1]q, key_file = %[2]q, ca_file = %[1]q }
cluster.auth = { enabled = true, shared_secret = %[3]q }
`
)

// security holds the TLS settings of both systems and their clients. The zero value means plain TCP.
type security struct {
	kafka, whippet string
	certFile       string
	client         *tls.Config
}

// newSecurity keeps its certificate in dir.
func newSecurity(dir string) (security, error) {
	certFile, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	client, err := writeCertificate(certFile, keyFile)
	secret := rand.Text() + rand.Text()
	return security{fmt.Sprintf(kafkaTLS, certFile, keyFile), fmt.Sprintf(whippetTLS, certFile, keyFile, secret), certFile, client}, err
}

// writeCertificate creates a self-signed certificate for all nodes, and returns the configuration of a client that trusts it. The key's
// file has the certificate too, as Kafka requires.
func writeCertificate(certFile, keyFile string) (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "compare"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 6, 0),
	}
	public, certErr := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(certErr, keyErr); err != nil {
		return nil, err
	}
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public})
	both := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), cert...)
	trust := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	trust.RootCAs.AppendCertsFromPEM(cert)
	return trust, errors.Join(os.WriteFile(certFile, cert, 0o600), os.WriteFile(keyFile, both, 0o600))
}

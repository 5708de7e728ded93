package main

import (
	"context"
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
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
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

// testbed is a cluster with TLS and its topic.
type testbed struct {
	*cluster

	options *productionRun
	topic   string
	exited  time.Duration // CPU time of the nodes that have stopped
}

// open starts the cluster and connects the clients. The caller must call close, also after an error.
func (d *testbed) open(ctx context.Context, system string) error {
	p := d.options
	dir, err := os.MkdirTemp(p.dir, system+"-")
	if err != nil {
		return err
	}
	certFile, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	trust, err := writeCertificate(certFile, keyFile)
	if err != nil {
		return err
	}
	if system == "kafka" {
		d.cluster, err = newKafkaCluster(ctx, p.kafka, dir, productionNodes, fmt.Sprintf(kafkaTLS, certFile, keyFile))
	} else {
		settings := fmt.Sprintf(whippetTLS, certFile, keyFile, rand.Text()+rand.Text())
		d.cluster, err = newWhippetCluster(ctx, p.program, dir, p.profiles, productionNodes, settings)
	}
	if err != nil {
		return err
	}
	d.tls = trust
	starting, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	if err := d.start(starting); err != nil {
		return err
	}
	if d.topic, err = d.createTopic(starting, productionPartitions, nil); err != nil {
		return err
	}
	for _, jvm := range []*javaTools{&p.tail, &p.replayer} {
		if _, err := d.tell(ctx, jvm, "configure", strings.Join(d.addresses, ","), certFile, d.topic, p.payloadFile()); err != nil {
			return err
		}
	}
	_, err = d.tell(ctx, &p.tail, "connect")
	return err
}

func (d *testbed) close(ctx context.Context) {
	if tail := &d.options.tail; tail.jvm != nil {
		_, _ = d.tell(ctx, tail, "disconnect") // a failure ends the JVM
	}
	if d.cluster != nil {
		d.stop(d.options.profiles != "" && d.name != "Kafka")
		_ = os.RemoveAll(d.dir) // a failure shows when the parent is removed
	}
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

// restart shuts a node down gracefully, starts it, and waits until all replicas are in sync.
func (d *testbed) restart(ctx context.Context, node int) error {
	ctx, cancel := context.WithTimeout(ctx, d.options.timeout)
	defer cancel()
	old := d.processes[node]
	defer context.AfterFunc(ctx, func() { _ = old.cmd.Process.Kill() })() // it may have exited
	d.processes[node] = nil
	if err := errors.Join(old.stop(), ctx.Err()); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	d.exited += old.cmd.ProcessState.UserTime() + old.cmd.ProcessState.SystemTime()
	return d.launch(ctx, func() error {
		return errors.Join(pause(ctx, 250*time.Millisecond), d.checkInSync(ctx)) // asking more often would add to the load
	})
}

// checkInSync fails unless every node reports every replica as in sync, including those of internal topics.
func (d *testbed) checkInSync(ctx context.Context) error {
	for node, broker := range d.control.SeedBrokers() {
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
		if err != nil {
			return err
		}
		if len(m.Topics) == 0 {
			return fmt.Errorf("node %d lists no topic", node)
		}
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				if len(p.ISR) < productionNodes {
					return fmt.Errorf("node %d reports the in-sync replicas %v for partition %d of %s", node, p.ISR, p.Partition, *t.Topic)
				}
			}
		}
	}
	return nil
}

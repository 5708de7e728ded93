package source

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

const secret = "hunter2"

func profilesWith(t *testing.T, files map[string]string) Profiles {
	t.Helper()
	d := Profiles{FS: vfs.NewMem(1), Dir: "/profiles"}
	if _, err := vfs.MakeDirs(d.FS, d.Dir); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		if err := vfs.ReplaceFile(d.FS, d.Dir+"/"+name, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

func TestInvalidProfilesNameTheCauseAndNoSecret(t *testing.T) {
	const hosts = "hosts = ['a:1']\n"
	const login = hosts + "[sasl]\nmechanism = 'SCRAM-SHA-256'\nusername = 'u'\n"
	for text, want := range map[string]string{
		"":                                   "hosts must list",
		"hosts = ['a']":                      "entry 1 of hosts",
		"hosts = ['a:1', 'u:hunter2@b:2']":   "entry 2 of hosts",
		"hosts = 'a:1'":                      "line 1",
		login:                                "either a password or a password_file",
		login + "password = hunter2":         "line 5",
		login + "hunter2 = 'x'":              "line 5 has an unknown key",
		login + "password_file = 'hunter2'":  "sasl.password_file: the file does not exist",
		login + "password_file = 'empty'":    "sasl.password_file is empty",
		hosts + "sasl.mechanism = 'hunter2'": "sasl.mechanism must be",
		hosts + "tls.ca_file = 'empty'":      "without tls.enabled",
		hosts + "tls = {enabled = true, ca_file = 'empty'}":                          "no certificate",
		hosts + "tls = {enabled = true, key_file = 'empty'}":                         "must be set together",
		hosts + "sasl = {mechanism = 'PLAIN', username = 'u', password = 'hunter2'}": "insecure = true",
	} {
		_, err := profilesWith(t, map[string]string{"p.toml": text, "empty": "\n"}).load("p")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestProfileAsWindowsSavesIt(t *testing.T) {
	p, err := profilesWith(t, map[string]string{
		"p.toml":   "\uFEFFhosts = ['a:1']\r\n[sasl]\r\nmechanism = 'scram-sha-512'\r\nusername = 'u'\r\npassword_file = 'password'\r\n",
		"password": "\uFEFF" + secret + "\r\n",
	}).load("p")
	if err != nil || p.SASL.Password != secret || p.SASL.Mechanism != mechanismSHA512 {
		t.Fatalf("got %+v, %v", p, err)
	}
}

func TestHostPatterns(t *testing.T) {
	p := profile{Hosts: []string{"kafka-*.example.com:9093", "192.0.*.*:909*", "[2001:db8::1]:*"}}
	for address, want := range map[string]bool{
		"kafka-1.example.com:9093": true, "KAFKA-1.Example.com:9093": true, "192.0.2.1:9094": true, "[2001:db8::1]:1": true,
		"kafka-1.example.com:22": false, "kafka-1.other.example.com:9093": false, "kafka-1.example.com.test:9093": false,
		"kafka-1/example/com:9093": false, "192.0.example.com:9092": false, "192.0.2.1": false, "[2001:db8::2]:1": false,
	} {
		if got := p.allows(address); got != want {
			t.Errorf("%s: got %v, want %v", address, got, want)
		}
	}
}

func TestNothingIsDialedWithoutPermission(t *testing.T) {
	profiles := profilesWith(t, map[string]string{"p.toml": "hosts = ['a:1']"})
	for want, cfg := range map[string]Config{
		"mirror.profiles_dir is not set": {Profile: "p", Bootstrap: []string{"a:1"}},
		"profile q.toml":                 {Profiles: profiles, Profile: "q", Bootstrap: []string{"a:1"}},
		"inside the data directory":      {Profiles: profiles, Profile: "q", Bootstrap: []string{"a:1"}},
		"is a path":                      {Profiles: profiles, Profile: "../profiles/p", Bootstrap: []string{"a:1"}},
		`"b:1" is not in the hosts`:      {Profiles: profiles, Profile: "p", Bootstrap: []string{"a:1", "b:1"}},
	} {
		cfg.Dial = func(_ context.Context, address string) (net.Conn, error) {
			t.Errorf("%s: dialed %s", want, address)
			return nil, net.ErrClosed
		}
		c := New(cfg)
		if _, err := c.Check(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		c.Close()
	}
}

func TestAdviceNamesTheSetting(t *testing.T) {
	for want, cause := range map[string]error{
		"tls.ca_file": x509.UnknownAuthorityError{}, "sasl.username": kerr.SaslAuthenticationFailed,
		"sasl.mechanism": kerr.UnsupportedSaslMechanism, "Kafka listener": io.EOF,
	} {
		if err := withAdvice(fmt.Errorf("dial: %w", cause), mechanismPlain); !errors.Is(err, cause) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestErrorsDoNotQuoteAnotherService(t *testing.T) {
	c := New(Config{
		Profiles: profilesWith(t, map[string]string{"p.toml": "hosts = ['a:1']"}), Profile: "p", Bootstrap: []string{"a:1"},
		Dial: func(context.Context, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			go io.Copy(io.Discard, theirs)
			go io.WriteString(theirs, "HTTP/1.1 400 Bad Request\r\n")
			return ours, nil
		},
	})
	defer c.Close()
	_, err := c.Check(t.Context())
	if err == nil || !strings.Contains(err.Error(), "a:1 does not answer in Kafka's protocol") || strings.Contains(err.Error(), "HTTP") {
		t.Fatalf("got %v", err)
	}
}

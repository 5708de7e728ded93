package source

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

// maxFileSize limits a profile and each file that it names.
const maxFileSize = 4 << 20

var errNoFile = errors.New("the file does not exist")

// Profiles is a node's directory of profiles.
type Profiles struct {
	FS  vfs.FS
	Dir string // empty = the node dials nothing
}

// profile is the operator's permission to reach a source, with the credentials.
type profile struct {
	Hosts    []string     `toml:"hosts"`
	Insecure bool         `toml:"insecure"`
	TLS      tlsSettings  `toml:"tls"`
	SASL     saslSettings `toml:"sasl"`

	tls *tls.Config // nil = plaintext
}

type tlsSettings struct {
	Enabled  bool   `toml:"enabled"`
	CAFile   string `toml:"ca_file"`
	CertFile string `toml:"cert_file"`
	KeyFile  string `toml:"key_file"`

	VerifyHostname *bool `toml:"verify_hostname"` // nil = true
}

// load reads and validates a profile. Its errors reach API users, so they never quote the file, in which any word may be a password.
func (d Profiles) load(name string) (*profile, error) {
	if d.Dir == "" {
		return nil, errors.New("mirror.profiles_dir is not set: add it to the node's configuration, and restart the node")
	}
	if strings.ContainsAny(name, `/\:`) {
		return nil, fmt.Errorf("the profile name %q is a path", name)
	}
	p := new(profile)
	text, err := d.read(name + ".toml")
	if errors.Is(err, errNoFile) {
		err = fmt.Errorf("%w; a relative mirror.profiles_dir is inside the data directory", err)
	} else if err == nil {
		err = p.parse(text)
	}
	if err == nil {
		err = errors.Join(p.checkHosts(), p.loadTLS(d), p.loadSASL(d))
	}
	if err != nil {
		return nil, fmt.Errorf("profile %s.toml in mirror.profiles_dir: %s", name, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return p, nil
}

// read returns a text file. Its errors omit the name, which may be a secret in the wrong key.
func (d Profiles) read(name string) ([]byte, error) {
	if !filepath.IsAbs(name) {
		name = filepath.Join(d.Dir, name)
	}
	raw, err := vfs.ReadFile(d.FS, name, maxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoFile
	} else if err != nil {
		return nil, errors.New(strings.ReplaceAll(err.Error(), name, "the file"))
	}
	return textfile.Decode(raw)
}

func (p *profile) parse(text []byte) error {
	err := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(p)
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		line, _ := unknown.Errors[0].Position()
		return fmt.Errorf("line %d has an unknown key; the keys are hosts and insecure, then enabled, ca_file, cert_file, key_file and "+
			"verify_hostname in [tls], and mechanism in [sasl], where %s", line, saslKeys)
	}
	if invalid, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, column := invalid.Position()
		return fmt.Errorf("line %d, column %d is not valid TOML, repeats a key, or has a value of the wrong type", line, column)
	}
	if err != nil {
		return errors.New("the file is not valid TOML")
	}
	return nil
}

func (p *profile) checkHosts() error {
	if len(p.Hosts) == 0 {
		return errors.New(`hosts must list the source's addresses, such as ["kafka-*.example.com:9093"]`)
	}
	for i, pattern := range p.Hosts {
		host, port, err := net.SplitHostPort(pattern)
		_, badPort := strconv.ParseUint(strings.ReplaceAll(port, "*", "0"), 10, 16)
		if err != nil || badPort != nil || host == "" || strings.ContainsAny(host, `\?/@, `) {
			return fmt.Errorf("entry %d of hosts is not of the form host:port", i+1)
		}
	}
	return nil
}

// allows reports whether an address matches an entry of hosts. A * never matches a dot, and an entry of only digits and wildcards matches
// only IP addresses: "10.0.*.*" must not admit "10.0.example.com".
func (p *profile) allows(address string) bool {
	host, port, err := net.SplitHostPort(address)
	return err == nil && !strings.Contains(address, "/") && slices.ContainsFunc(p.Hosts, func(pattern string) bool {
		hosts, ports, _ := net.SplitHostPort(pattern) // see checkHosts
		numeric := strings.Contains(hosts, ".") && strings.Trim(hosts, "0123456789.*") == ""
		return matchLabels(hosts, host) && matchLabels(ports, port) && (!numeric || net.ParseIP(host) != nil)
	})
}

func matchLabels(pattern, name string) bool {
	asPath := func(s string) string { return strings.ReplaceAll(strings.ToLower(s), ".", "/") }
	ok, err := path.Match(asPath(pattern), asPath(name))
	return ok && err == nil
}

func (p *profile) loadTLS(d Profiles) error {
	switch s := p.TLS; {
	case s == tlsSettings{}:
		return nil
	case !s.Enabled:
		return errors.New("the keys in [tls] have no effect without tls.enabled = true")
	case (s.CertFile == "") != (s.KeyFile == ""):
		return errors.New("tls.cert_file and tls.key_file must be set together")
	}
	roots, err := d.readCAs("tls.ca_file", p.TLS.CAFile)
	if err != nil {
		return err
	}
	p.tls = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}
	if verify := p.TLS.VerifyHostname; verify != nil && !*verify {
		if p.tls.RootCAs == nil {
			return errors.New("tls.verify_hostname = false needs tls.ca_file: anyone can get a certificate from one of the system's CAs")
		}
		p.tls.InsecureSkipVerify, p.tls.VerifyConnection = true, verifyChain(p.tls.RootCAs)
	}
	if p.TLS.CertFile == "" {
		return nil
	}
	cert, err := d.read(p.TLS.CertFile)
	if err != nil {
		return fmt.Errorf("tls.cert_file: %w", err)
	}
	key, err := d.read(p.TLS.KeyFile)
	if err != nil {
		return fmt.Errorf("tls.key_file: %w", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return fmt.Errorf("tls.cert_file and tls.key_file: %w", err)
	}
	p.tls.Certificates = []tls.Certificate{pair}
	return nil
}

// verifyChain returns the usual verification of a server's certificate, without that of its name.
func verifyChain(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(s tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, c := range s.PeerCertificates[1:] { // a handshake without a certificate has failed before
			options.Intermediates.AddCert(c)
		}
		_, err := s.PeerCertificates[0].Verify(options)
		return err
	}
}

// readCAs returns the certificates in the file that a key names. Without a name it returns nil, which means the system's.
func (d Profiles) readCAs(key, name string) (*x509.CertPool, error) {
	if name == "" {
		return nil, nil
	}
	pem, err := d.read(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate in PEM format", key)
	}
	return roots, nil
}

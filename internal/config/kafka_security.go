package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/principal"
	"github.com/whippetmq/whippet/internal/base/textfile"
)

// The values of client_auth.
const (
	ClientAuthNone      = "none"
	ClientAuthRequested = "requested"
	ClientAuthRequired  = "required"
)

const (
	defaultMechanisms = "default"
	takesMechanisms   = "a list of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER, or default"
	takesRules        = "rules such as RULE:^CN=([^,]+).*$/$1/L,DEFAULT"
	maxConnections    = math.MaxInt32
)

func clientAuthRule() rule[string] {
	return oneOf(ClientAuthNone, ClientAuthRequested, ClientAuthRequired)
}

func kafkaSecurityKeys() []key {
	return []key{
		row("kafka.mechanisms", takesMechanisms, toMechanisms, showMechanisms, func(c *Config) *[]string { return &c.Kafka.Mechanisms }),
		num("kafka.connections_max", func(c *Config) *int64 { return &c.Kafka.ConnectionsMax }, 0, maxConnections).zeroIsUnlimited(),
		str("kafka.tls.client_auth", "", func(c *Config) *string { return &c.Kafka.ClientAuth }, clientAuthRule()),
		str("kafka.tls.client_ca_file", "a file", func(c *Config) *string { return &c.Kafka.ClientCAFile }),
		str("kafka.tls.principal_rules", takesRules, func(c *Config) *string { return &c.Kafka.PrincipalRules }),
	}
}

// toMechanisms returns nil for the default, and an empty list for no SASL.
func toMechanisms(v any) ([]string, error) {
	if v == defaultMechanisms {
		return nil, nil
	}
	given, err := toList(v)
	names := []string{}
	for _, name := range given {
		if name = strings.ToUpper(name); !knownMechanism(name) {
			return nil, errors.New("unknown mechanism")
		} else if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, err
}

func knownMechanism(name string) bool {
	return slices.Contains([]string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"}, name)
}

func showMechanisms(names []string) any {
	if names == nil {
		return defaultMechanisms
	}
	return names
}

// readSecurity reads the fields that override the keys of the main listener.
func (k *KafkaListener) readSecurity(e element) {
	k.CertFile, k.KeyFile, k.ClientCAFile = e.text("cert_file"), e.text("key_file"), e.text("client_ca_file")
	k.ClientAuth, k.PrincipalRules = e.text("client_auth"), e.text("principal_rules")
	if v := e.get("mechanisms"); v != nil {
		var err error
		if k.Mechanisms, err = toMechanisms(v); err != nil || k.Mechanisms == nil {
			e.bad("mechanisms", strings.TrimSuffix(takesMechanisms, ", or default"))
		}
	}
	if e.get("anonymous_user") != nil {
		k.AnonymousUser = new(e.text("anonymous_user"))
	}
	if v := e.get("anonymous_remote"); v != nil {
		remote, err := toBool(v)
		if k.AnonymousRemote = &remote; err != nil {
			e.bad("anonymous_remote", "true or false")
		}
	}
	if e.get("connections_max") != nil {
		k.ConnectionsMax = new(e.number("connections_max", 0, maxConnections, true))
	}
}

// renderSecurity adds the fields that are set.
func (k *KafkaListener) renderSecurity(fields map[string]any) {
	for name, text := range k.tlsFields() {
		if text != "" {
			fields[name] = text
		}
	}
	if k.Mechanisms != nil {
		fields["mechanisms"] = k.Mechanisms
	}
	if k.AnonymousUser != nil {
		fields["anonymous_user"] = *k.AnonymousUser
	}
	if k.AnonymousRemote != nil {
		fields["anonymous_remote"] = *k.AnonymousRemote
	}
	if k.ConnectionsMax != nil {
		fields["connections_max"] = *k.ConnectionsMax
	}
}

func (k *KafkaListener) tlsFields() map[string]string {
	return map[string]string{
		"cert_file": k.CertFile, "key_file": k.KeyFile, "client_auth": k.ClientAuth, "client_ca_file": k.ClientCAFile,
		"principal_rules": k.PrincipalRules,
	}
}

// KafkaSecurity is how the clients of one Kafka listener connect and log in, with all defaults applied.
type KafkaSecurity struct {
	Mechanisms      []string
	AnonymousUser   string
	AnonymousRemote bool
	ConnectionsMax  int64  // 0 = only the node's limit applies
	ClientAuth      string // ClientAuthNone on a listener without TLS
	ClientCAFile    string
	PrincipalRules  string
}

// CertificatesLogIn reports whether a client certificate alone authenticates a connection.
func (s KafkaSecurity) CertificatesLogIn() bool {
	return s.ClientAuth != ClientAuthNone && len(s.Mechanisms) == 0
}

// MainKafkaListener returns the main listener, which has no name and overrides nothing.
func (c *Config) MainKafkaListener() KafkaListener {
	l := KafkaListener{Address: c.KafkaAddress(), TLS: c.Kafka.TLS.Enabled}
	if c.Kafka.AdvertisedAddress != "" {
		l.Advertised = []string{c.Kafka.AdvertisedAddress}
	}
	return l
}

// KafkaSecurityOf returns the effective settings of a listener.
func (c *Config) KafkaSecurityOf(l KafkaListener) KafkaSecurity {
	k := &c.Kafka
	s := KafkaSecurity{
		Mechanisms:      l.Mechanisms,
		AnonymousUser:   *cmp.Or(l.AnonymousUser, &k.AnonymousUser),
		AnonymousRemote: *cmp.Or(l.AnonymousRemote, &k.AnonymousRemote),
		ConnectionsMax:  *cmp.Or(l.ConnectionsMax, &k.ConnectionsMax),
		ClientAuth:      ClientAuthNone,
		ClientCAFile:    cmp.Or(l.ClientCAFile, k.ClientCAFile),
		PrincipalRules:  cmp.Or(l.PrincipalRules, k.PrincipalRules, principal.DefaultRules),
	}
	if l.TLS {
		s.ClientAuth = cmp.Or(l.ClientAuth, k.ClientAuth, ClientAuthNone)
	}
	if s.Mechanisms == nil {
		s.Mechanisms = c.mainMechanisms()
	}
	return s
}

func (c *Config) mainMechanisms() []string {
	if c.Kafka.Mechanisms != nil {
		return c.Kafka.Mechanisms
	}
	names := []string{"PLAIN"}
	if c.Kafka.Scram {
		names = append(names, "SCRAM-SHA-256", "SCRAM-SHA-512")
	}
	if len(c.HTTP.JWT.TrustedIssuers) > 0 {
		names = append(names, "OAUTHBEARER")
	}
	return names
}

// securityCheck collects the problems of the listeners' security settings, each key once.
type securityCheck struct {
	c        *Config
	problems []*Problem
}

func (sc *securityCheck) add(key, given, takes string) {
	if !slices.ContainsFunc(sc.problems, func(p *Problem) bool { return p.Key == key }) {
		sc.problems = append(sc.problems, &Problem{Key: key, Given: given, Takes: takes})
	}
}

// unusableKafkaSecurity returns the settings that would lock all clients out of a listener, let anyone in, or have no effect.
func (c *Config) unusableKafkaSecurity() []*Problem {
	sc, k := &securityCheck{c: c}, &c.Kafka
	var sharesCertificate, verifies, maps bool
	for i, l := range append([]KafkaListener{c.MainKafkaListener()}, k.Listeners...) {
		sharesCertificate = sharesCertificate || l.TLS && l.CertFile == "" && l.KeyFile == ""
		if i == 0 && l.Address == "" && len(k.Listeners) > 0 {
			continue // the keys are only defaults
		}
		s, prefix := c.KafkaSecurityOf(l), fmt.Sprintf("kafka.listeners.%d", i-1)
		verifies, maps = verifies || s.ClientAuth != ClientAuthNone, maps || s.CertificatesLogIn()
		sc.checkLogins(&l, s, prefix)
		sc.checkCertificates(&l, s, prefix)
	}
	if sharesCertificate {
		sc.problems = append(sc.problems, k.TLS.unusable("kafka.tls", "TLS on a Kafka listener")...)
	}
	switch {
	case !verifies && cmp.Or(k.ClientAuth, ClientAuthNone) != ClientAuthNone:
		sc.add("kafka.tls.client_auth", strconv.Quote(k.ClientAuth), "applies to no listener: set kafka.tls.enabled = true")
	case !verifies && k.ClientCAFile != "":
		sc.add("kafka.tls.client_ca_file", strconv.Quote(k.ClientCAFile), needsClientAuth)
	case !maps && cmp.Or(k.PrincipalRules, principal.DefaultRules) != principal.DefaultRules:
		sc.add("kafka.tls.principal_rules", strconv.Quote(k.PrincipalRules), needsNoSASL)
	}
	return sc.problems
}

const (
	needsClientAuth = "has no effect without client_auth = \"required\" or \"requested\" on a listener with TLS"
	needsNoSASL     = "has no effect: a certificate names the user only on a listener with client_auth and mechanisms = []"
)

// settingKey returns the key that a listener's setting comes from: its own field if that is set, or else the one in a section.
func settingKey(own bool, listener, section, field string) string {
	if own {
		return listener + "." + field
	}
	return section + "." + field
}

func (sc *securityCheck) checkLogins(l *KafkaListener, s KafkaSecurity, prefix string) {
	key, given := settingKey(l.Mechanisms != nil, prefix, "kafka", "mechanisms"), "["+strings.Join(s.Mechanisms, ", ")+"]"
	switch {
	case slices.ContainsFunc(s.Mechanisms, func(name string) bool { return !knownMechanism(name) }):
		sc.add(key, given, "expected "+takesMechanisms)
	case slices.Contains(s.Mechanisms, "OAUTHBEARER") && len(sc.c.HTTP.JWT.TrustedIssuers) == 0:
		sc.add(key, given, "OAUTHBEARER requires http.jwt.trusted_issuers")
	case len(s.Mechanisms) == 0 && s.ClientAuth == ClientAuthNone && s.AnonymousUser == "":
		sc.add(key, given, fmt.Sprintf("nobody could log in on the listener %q: expected a mechanism, client_auth with TLS, or anonymous_user",
			cmp.Or(l.Name, "main")))
	}
	identified := s.CertificatesLogIn() && s.ClientAuth == ClientAuthRequired
	remote := l.Address != "" && !(Node{Host: hostOf(l.Address)}).Loopback()
	key, given = settingKey(l.AnonymousUser != nil, prefix, "kafka", "anonymous_user"), strconv.Quote(s.AnonymousUser)
	switch {
	case s.AnonymousUser == "":
	case identified && l.AnonymousUser != nil:
		sc.add(key, given, "has no effect: every client of this listener logs in with its certificate")
	case !identified && remote && !s.AnonymousRemote:
		allow := settingKey(l.AnonymousUser != nil || l.AnonymousRemote != nil, prefix, "kafka", "anonymous_remote")
		sc.add(key, given, "requires "+allow+" = true, because other hosts can connect to "+l.Address)
	}
}

func (sc *securityCheck) checkCertificates(l *KafkaListener, s KafkaSecurity, prefix string) {
	if !l.TLS {
		fields := l.tlsFields()
		for _, name := range tables["kafka.listeners"] {
			if text := fields[name]; text != "" && (name != "client_auth" || text != ClientAuthNone) {
				sc.add(prefix+"."+name, strconv.Quote(text), "requires "+prefix+".tls = true")
			}
		}
		return
	}
	if l.CertFile != "" || l.KeyFile != "" {
		sc.problems = append(sc.problems, TLS{CertFile: l.CertFile, KeyFile: l.KeyFile}.unusable(prefix, prefix+".tls")...)
	}
	if auth := clientAuthRule(); !auth.ok(s.ClientAuth) {
		sc.add(settingKey(l.ClientAuth != "", prefix, "kafka.tls", "client_auth"), strconv.Quote(s.ClientAuth), "expected "+auth.takes)
	}
	key, given := settingKey(l.ClientCAFile != "", prefix, "kafka.tls", "client_ca_file"), strconv.Quote(s.ClientCAFile)
	if s.ClientAuth != ClientAuthNone {
		if err := checkCAFile(s.ClientCAFile); err != nil {
			sc.add(key, given, "expected the certificates (PEM) of the CAs that sign client certificates: "+err.Error())
		}
	} else if l.ClientCAFile != "" {
		sc.add(key, given, needsClientAuth)
	}
	key, given = settingKey(l.PrincipalRules != "", prefix, "kafka.tls", "principal_rules"), strconv.Quote(s.PrincipalRules)
	if _, err := principal.ParseRules(s.PrincipalRules); err != nil {
		sc.add(key, given, "expected "+takesRules+": "+err.Error())
	} else if l.PrincipalRules != "" && !s.CertificatesLogIn() {
		sc.add(key, given, needsNoSASL)
	}
}

func checkCAFile(file string) error {
	if file == "" {
		return errors.New("client_auth needs them")
	}
	_, err := textfile.Authorities(file)
	return err
}

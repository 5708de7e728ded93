package connect

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/contexts"
	"github.com/whippetmq/whippet/internal/cli/providerlogin"
)

const (
	byDefault = "127.0.0.1:8090"
	tunnel    = "127.0.0.1:7000"
	remote    = "remote.test:8090"
	ownNode   = "127.0.0.1:7001" // of the container, or of "whippet up"
)

// situation is a command line and what surrounds it.
type situation struct {
	flags     string // name=value ...
	env       map[string]string
	context   contexts.Options
	file      string
	savedFor  string // the address that has the stored token, and the session if there is one
	session   bool
	container Container
	up        []LocalServer
	asIggy    bool
}

// input does the parser's part.
func (s situation) input(t *testing.T, moreFlags string) Input {
	in := Input{
		Flags: map[string]string{
			"transport": "tcp", "tcp-server-address": byDefault, "tcp-reconnection-max-retries": "10", "tcp-reconnection-interval": "1s",
		},
		Given: Names{}, Inherited: Names{}, Container: s.container, AsIggy: s.asIggy, WorkDir: "here",
		Getenv:       func(name string) string { return s.env[name] },
		LocalServers: func() []LocalServer { return s.up },
		AskPassword:  func() (string, error) { return "typed", nil },
		Saved:        s.context.Flag,
		Session: func(address string) string {
			if s.session && address == s.savedFor {
				return "session"
			}
			return ""
		},
		ProviderLogin: func(string) *providerlogin.Login { return nil },
		StoredToken: func(address, _ string) (string, error) {
			if address != s.savedFor {
				return "", errors.New("not stored")
			}
			return "stored", nil
		},
	}
	for flag := range strings.FieldsSeq(s.flags + " " + moreFlags) {
		name, value, _ := strings.Cut(flag, "=")
		in.Flags[name], in.Given[name] = value, true
	}
	for _, name := range slices.Concat(whereOptions, whoOptions, []string{"connect", "command-config"}) {
		if value := Inherit(name, in.Given, s.env[Variable], s.context); value != "" && !in.Given[name] {
			in.Flags[name], in.Inherited[name] = value, true
		}
	}
	if in.Flags["command-config"] != "" {
		var err error
		if in.File, err = parseClientProperties([]byte(s.file)); err != nil {
			t.Fatal(err)
		}
	}
	return in
}

const (
	nobody  = "nobody"
	failure = "failure"
)

// decide returns the plan as it is after dialing a TCP listener, and its credentials.
func (s situation) decide(t *testing.T, moreFlags string) (Plan, string) {
	in := s.input(t, moreFlags)
	before := maps.Clone(in.Flags)
	p, err := Decide(in)
	if !maps.Equal(in.Flags, before) {
		t.Errorf("Decide changed its input to %v", in.Flags)
	}
	if err != nil || in.Check() != nil {
		return p, failure
	}
	p.Dialed = p.Options
	return p, cmp.Or(strings.Trim(p.Options.Username+":"+p.Options.Password+":"+p.Options.Token, ":"), nobody)
}

func TestWhichAddressGetsWhichCredentials(t *testing.T) {
	const file = "bootstrap.servers=file.test:1\nsasl.username=f\nsasl.password=pf"
	var (
		variable  = map[string]string{Variable: "whippet://v:pv@variable.test:1"}
		envLogin  = map[string]string{"IGGY_USERNAME": "e", "IGGY_PASSWORD": "pe"}
		envToken  = map[string]string{"IGGY_TOKEN": "te"}
		saved     = contexts.Options{"username": "c", "password": "pc", "tcp_server_address": "context.test:1"}
		container = Container{Address: ownNode, Username: "root", Password: "generated"}
		withTLS   = Container{Address: ownNode, Username: "root", Password: "generated", TLS: true}
		near      = LocalServer{Connect: "whippet://iggy:iggy@" + ownNode, StartedIn: "here"}
		far       = LocalServer{Connect: "whippet://iggy:iggy@127.0.0.1:7002", StartedIn: "elsewhere"}
		up        = []LocalServer{near}
	)
	for name, c := range map[string]struct {
		situation
		address string // where the command goes if no flag names a server
		// The credentials for that address, for the flag --tcp-server-address with a local and a remote one, and for --connect HOST:PORT.
		own, local, remote, connect string
		loopback                    bool // the first of them may follow an advertised loopback address
	}{
		"nothing":      {situation{}, byDefault, nobody, nobody, nobody, nobody, false},
		"password":     {situation{flags: "username=u password=p"}, byDefault, "u:p", "u:p", "u:p", "u:p", false},
		"prompt":       {situation{flags: "username=u"}, byDefault, "u:typed", "u:typed", "u:typed", "u:typed", false},
		"token":        {situation{flags: "token=t"}, byDefault, "t", "t", "t", "t", false},
		"two kinds":    {situation{flags: "token=t username=u"}, "", failure, failure, failure, failure, false},
		"stored token": {situation{flags: "token-name=n", savedFor: byDefault}, byDefault, "stored", failure, failure, failure, false},
		"variables":    {situation{env: envLogin}, byDefault, "e:pe", "e:pe", "e:pe", "e:pe", false},

		"token variable":          {situation{env: envToken}, byDefault, "te", "te", "te", "te", false},
		"token variable, flag":    {situation{env: envToken, flags: "username=u"}, byDefault, "u:typed", "u:typed", "u:typed", "u:typed", false},
		"token variable, session": {situation{env: envToken, session: true, savedFor: byDefault}, byDefault, "session", "te", "te", "te", false},
		"token variable, context": {situation{env: envToken, context: saved}, "context.test:1", "c:pc", "te", "te", "te", false},
		"token variable, up":      {situation{env: envToken, up: up}, byDefault, "te", "te", "te", "te", false},
		"token variable, container": {
			situation{env: envToken, container: container}, ownNode, "te", "te", "te", "te", true},
		"token variable, username": {
			situation{env: map[string]string{"IGGY_TOKEN": "te", "IGGY_USERNAME": "e", "IGGY_PASSWORD": "pe"}},
			byDefault, "te", "te", "te", "te", false},
		"Iggy's token, Whippet's username": {
			situation{env: map[string]string{"IGGY_TOKEN": "te", "WHIPPET_USERNAME": "e", "IGGY_USERNAME": "e", "IGGY_PASSWORD": "pe"}},
			byDefault, "e:pe", "e:pe", "e:pe", "e:pe", false},

		"string":   {situation{flags: "connect=whippet://s:ps@s.test:1"}, "s.test:1", "s:ps", failure, failure, nobody, false},
		"with TLS": {situation{flags: "connect=whippet://t@s.test:1?tls=true"}, "s.test:1", "t", failure, failure, nobody, true},
		"variable": {situation{env: variable, context: saved}, "variable.test:1", "v:pv", nobody, nobody, nobody, false},
		"context":  {situation{context: saved}, "context.test:1", "c:pc", nobody, nobody, nobody, false},
		"context with a string": {
			situation{context: contexts.Options{"connect": "context.test:2", "token": "t"}}, "context.test:2", "t", nobody, nobody, nobody, false},
		"context with several addresses": {
			situation{context: contexts.Options{"tcp_server_address": remote, "quic_server_address": tunnel, "token": "t"}},
			remote, "t", "t", "t", nobody, false},
		"context without an address": {situation{context: contexts.Options{"token": "t"}}, byDefault, "t", nobody, nobody, nobody, false},
		"context without an address, as Iggy": {
			situation{context: contexts.Options{"token": "t"}, asIggy: true}, byDefault, "t", "t", "t", nobody, false},
		"variable, session elsewhere": {
			situation{env: variable, session: true, savedFor: remote}, "variable.test:1", "v:pv", nobody, "session", "session", false},
		"variable, file without a login": {
			situation{flags: "command-config=x", file: "bootstrap.servers=file.test:1", env: variable},
			"file.test:1", nobody, nobody, nobody, nobody, false},
		"variable without a login": {
			situation{env: map[string]string{Variable: tunnel}, context: saved}, tunnel, nobody, nobody, nobody, nobody, false},

		"file": {situation{flags: "command-config=x", file: file, env: variable}, "file.test:1", "f:pf", "f:pf", "f:pf", "f:pf", false},
		"file of a context": {
			situation{context: contexts.Options{"command_config": "x"}, file: file}, "file.test:1", "f:pf", nobody, nobody, nobody, false},
		"file without SASL": {
			situation{flags: "command-config=x", file: "security.protocol=PLAINTEXT", context: saved},
			"context.test:1", nobody, nobody, nobody, nobody, false},

		"local session":  {situation{session: true, savedFor: byDefault}, byDefault, "session", nobody, nobody, nobody, false},
		"remote session": {situation{session: true, savedFor: remote, env: envLogin}, byDefault, "e:pe", "e:pe", "session", "session", false},
		"session, flag":  {situation{session: true, savedFor: byDefault, flags: "token=t"}, byDefault, "t", "t", "t", "t", false},
		"session, flag, as Iggy": {
			situation{session: true, savedFor: byDefault, flags: "token=t", asIggy: true}, byDefault, "session", "t", "t", "t", false},

		"container":            {situation{container: container}, ownNode, "root:generated", nobody, nobody, nobody, true},
		"container, flag":      {situation{container: container, flags: "token=t"}, ownNode, "t", "t", "t", "t", true},
		"container, variables": {situation{container: container, env: envLogin}, ownNode, "e:pe", "e:pe", "e:pe", "e:pe", true},
		"container, context":   {situation{container: container, context: saved}, "context.test:1", "c:pc", nobody, nobody, nobody, false},
		"container with TLS":   {situation{container: withTLS}, byDefault, nobody, nobody, nobody, nobody, false},

		"up":            {situation{up: []LocalServer{far}}, "127.0.0.1:7002", "iggy:iggy", nobody, nobody, nobody, true},
		"up, twice":     {situation{up: []LocalServer{far, near}}, ownNode, "iggy:iggy", nobody, nobody, nobody, true},
		"up, ambiguous": {situation{up: []LocalServer{far, far}}, "", failure, nobody, nobody, nobody, false},
		"up, flag":      {situation{up: up, flags: "token=t"}, byDefault, "t", "t", "t", "t", false},
		"up, variables": {situation{up: up, env: envLogin}, byDefault, "e:pe", "e:pe", "e:pe", "e:pe", false},
		"up, session":   {situation{up: up, session: true, savedFor: byDefault}, byDefault, "session", nobody, nobody, nobody, false},
		"up, as Iggy":   {situation{up: up, asIggy: true}, byDefault, nobody, nobody, nobody, nobody, false},
	} {
		t.Run(name, func(t *testing.T) {
			for _, want := range []struct {
				flag, address, login string
				loopback             bool
			}{
				{"", c.address, c.own, c.loopback},
				{"tcp-server-address=" + tunnel, tunnel, c.local, false},
				{"tcp-server-address=" + remote, remote, c.remote, false},
				{"connect=" + remote, remote, c.connect, false},
			} {
				switch p, login := c.decide(t, want.flag); {
				case login == failure && want.login == failure:
				case login != want.login, !slices.Equal(p.Options.Addresses, []string{want.address}), p.FromSession != (login == "session"):
					t.Errorf("%v gets %s (from a session: %t), want %+v", p.Options.Addresses, login, p.FromSession, want)
				default:
					checkAdvertised(t, p, want.loopback)
					p.Dialed = p.ForKafkaListener()
					checkAdvertised(t, p, true)
				}
			}
		})
	}
}

func TestKafkaListenerGetsNoTokenFromTheEnvironment(t *testing.T) {
	s := situation{env: map[string]string{"IGGY_TOKEN": "te"}, file: "bootstrap.servers=file.test:1"}
	for _, flags := range []string{"kafka-listener=true tcp-server-address=" + remote, "command-config=x"} {
		if _, login := s.decide(t, flags); login != nobody {
			t.Errorf("%s: the listener gets %s", flags, login)
		}
	}
}

func checkAdvertised(t *testing.T, p Plan, loopback bool) {
	t.Helper()
	for address, want := range map[string]bool{
		"127.0.0.1:9092": loopback, "localhost:9092": loopback, "[::1]:9092": loopback, "broker.test:9092": true,
	} {
		if got := p.mayFollow(address); got != want {
			t.Errorf("the login for %v may go to the advertised %s: %t, want %t", p.Options.Addresses, address, got, want)
		}
	}
}

func TestUnverifiedTLSDoesNotFollowLoopback(t *testing.T) {
	o := client.Options{Addresses: []string{remote}, Token: "t", TLS: &client.TLSOptions{InsecureSkipVerify: true}}
	checkAdvertised(t, Plan{Dialed: o}, false)
}

func TestMechanismsOnAKafkaListener(t *testing.T) {
	const login = "sasl.username=f\nsasl.password=pf\n"
	for _, c := range []struct{ flags, file, want string }{
		{"", login, "PLAIN SCRAM-SHA-512 SCRAM-SHA-256"},
		{"", login + "sasl.mechanism=SCRAM-SHA-256", "SCRAM-SHA-256"},
		{"", login + "sasl.mechanism=SCRAM", "SCRAM-SHA-512 SCRAM-SHA-256"},
		{"", login + "security.protocol=SSL", ""},
		{"", "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:token", "OAUTHBEARER"},
		{"", "bootstrap.servers=file.test:1", ""}, // not the login of the variable
		{"token=t", login, "OAUTHBEARER"},
	} {
		s := situation{flags: "command-config=x", file: c.file, env: map[string]string{Variable: "whippet://v:pv@" + remote}}
		p, _ := s.decide(t, c.flags)
		p.Dialed = p.ForKafkaListener()
		var got []string
		for _, m := range p.kafkaListener().mechanisms {
			got = append(got, m.Name())
		}
		if strings.Join(got, " ") != c.want || p.expectedPort() != portKafka || p.Dialed.Password != listenerLogin || p.Dialed.Token != "" {
			t.Errorf("%+v: %v with %+v", c, got, p.Dialed)
		}
	}
}

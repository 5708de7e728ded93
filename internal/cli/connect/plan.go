package connect

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/providerlogin"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// Plan says which addresses get which credentials.
type Plan struct {
	Options     client.Options
	FromSession bool                 // the token is that of a saved login session
	Provider    *providerlogin.Login // if not nil, it supplies the tokens, and Options has no credentials

	AwaitServer time.Duration  // how long Dial tries at least, unless the user has limited the retries
	Notices     io.Writer      // is told that the server does not respond yet; may be nil
	Dialed      client.Options // of the last attempt of Dial, which adapts Options to the kind of port

	in Input
}

// Decide returns the plan of a command. A saved session yields only to credentials on the command line or in a connection string.
func Decide(in Input) (Plan, error) {
	in, err := in.OrLocalServer()
	if err != nil {
		return Plan{}, err
	}
	in = in.withoutForeignLogin()
	if p, err := decideSavedProviderLogin(in); p.Provider != nil || err != nil {
		return p, err
	}
	if !in.hasStringLogin() && !in.Given["command-config"] && !in.OverridesSession() {
		o, err := in.Server()
		if err != nil {
			return Plan{}, err
		}
		if o.Token = in.Session(o.Addresses[0]); o.Token != "" {
			return Plan{Options: o, FromSession: true, in: in}, nil
		}
	}
	return DecideExplicit(in)
}

// DecideExplicit is [Decide] without saved sessions and local servers.
func DecideExplicit(in Input) (Plan, error) {
	in = in.withoutForeignLogin()
	o, err := in.Server()
	if err == nil && (!in.hasStringLogin() || in.Given.SelectUser() || in.fileCredentialsWin()) {
		err = in.replaceCredentials(&o)
	}
	return Plan{Options: o, in: in}, err
}

// OverridesSession reports whether the command line chooses the user. Iggy's CLI prefers the session, and logout has to end it.
func (in *Input) OverridesSession() bool { return in.Given.SelectUser() && !in.AsIggy && !in.LogsOut }

// fileCredentialsWin reports whether the credentials of --command-config replace those of the base. A file that turns SASL off has none,
// and its application must not run as the user of the base. One that is silent, such as a schema registry's, changes nothing.
func (in *Input) fileCredentialsWin() bool {
	return in.Given["command-config"] && (in.File.namesUser() || in.File.withoutSASL) && !in.Given.SelectUser()
}

// replaceCredentials sets the first kind of credentials that there is, or none.
func (in *Input) replaceCredentials(o *client.Options) (err error) {
	user, password, token, tokenName := in.Flags["username"], in.Flags["password"], in.Flags["token"], in.Flags["token-name"]
	kinds := len(slices.DeleteFunc([]string{user, token, tokenName}, func(s string) bool { return s == "" }))
	o.Username, o.Password, o.Token = "", "", ""
	switch {
	case kinds > 1:
		return badUsage("--username, --token and --token-name are mutually exclusive")
	case password != "" && user == "":
		return ErrLonePassword
	case in.fileCredentialsWin(), kinds == 0 && in.File.namesUser():
		o.Username, o.Password = in.File.username, in.File.password
	case tokenName != "":
		o.Token, err = in.StoredToken(o.Addresses[0], tokenName)
	case token != "":
		o.Token = token
	case user != "":
		if password == "" {
			if password, err = in.AskPassword(); err != nil {
				return fmt.Errorf("read the password: %w", err)
			}
		}
		o.Username, o.Password = user, password
	case in.environmentToken() != "":
		o.Token = in.environmentToken()
	case in.Getenv("IGGY_USERNAME") != "" && in.Getenv("IGGY_PASSWORD") != "":
		o.Username, o.Password = in.Getenv("IGGY_USERNAME"), in.Getenv("IGGY_PASSWORD")
	case in.Getenv("IGGY_USERNAME") != "" && in.Getenv("IGGY_PASSWORD_FILE") != "":
		content, err := os.ReadFile(in.Getenv("IGGY_PASSWORD_FILE"))
		if err != nil {
			return fmt.Errorf("WHIPPET_PASSWORD_FILE: %w", err)
		}
		o.Username, o.Password = in.Getenv("IGGY_USERNAME"), string(content)
	}
	return err
}

// environmentToken returns the access token of the environment, which takes precedence over its username. A user who is named for Whippet
// is not replaced by a token that may be meant for an Iggy server. A Kafka listener gets none: it may be another system's, and unlike a
// password for SCRAM, a token is sent as it is.
func (in *Input) environmentToken() string {
	if in.NamesBootstrapServer() || in.Flags["command-config"] != "" {
		return ""
	}
	if in.Getenv("WHIPPET_USERNAME") != "" {
		return in.Getenv("WHIPPET_TOKEN")
	}
	return in.Getenv("IGGY_TOKEN")
}

// OrLocalServer directs a command that names no server to the node of its container, or to that of "whippet up" if it names no user either.
func (in Input) OrLocalServer() (Input, error) {
	in.Flags = maps.Clone(in.Flags)
	switch namesUser := in.Given.SelectUser() || in.Inherited.SelectUser(); {
	case in.Given.SelectServer(), in.Inherited.SelectServer():
	case in.Container.Address != "" && !in.Container.TLS: // only the user knows the name and the authority of a certificate
		if in.Flags["tcp-server-address"] = in.Container.Address; !namesUser && !in.HasOwnLogin() {
			in.Flags["username"], in.Flags["password"] = in.Container.Username, in.Container.Password
		}
	case !namesUser:
		if found, err := in.ChooseLocalServer(); (found != "" || err != nil) && !in.HasOwnLogin() {
			in.Flags["connect"] = found
			return in, err
		}
	}
	return in, nil
}

// ChooseLocalServer returns the connection string of the only running "whippet up", or of the one from the current directory, or "".
func (in *Input) ChooseLocalServer() (string, error) {
	var near, dirs []string
	all := in.LocalServers()
	for _, s := range all {
		if dirs = append(dirs, s.Data); len(all) == 1 || s.StartedIn == in.WorkDir {
			near = append(near, s.Connect)
		}
	}
	if len(all) > 0 && len(near) != 1 {
		return "", fmt.Errorf("\"whippet up\" is running for %s: choose one with --brokers or --connect", strings.Join(dirs, " and "))
	}
	return cmp.Or(near...), nil
}

// HasOwnLogin reports whether a command without options logs in at the default address, or must behave as Iggy's CLI does.
func (in *Input) HasOwnLogin() bool {
	return in.AsIggy || in.Getenv("IGGY_USERNAME") != "" || in.environmentToken() != "" || in.Session(in.Flags["tcp-server-address"]) != ""
}

// expectedPort returns what the addresses probably serve.
func (p *Plan) expectedPort() portKind {
	switch t := p.Options.Transport; {
	case t == client.HTTP, t == client.WebSocket:
		return portHTTP
	case t == client.TCP && (p.Provider != nil || p.in.NamesBootstrapServer() || p.in.Flags["command-config"] != ""):
		return portKafka // also so that a password for SCRAM is not sent as it is
	}
	return portTCP
}

// mayFollow reports whether the dialed credentials may go to a Kafka listener that the cluster advertises. A remote node advertises a
// loopback address by default, a tunnel makes it look local, and a listener tells its cluster only after the login.
func (p *Plan) mayFollow(advertised string) bool {
	host, _, _ := net.SplitHostPort(advertised)
	switch o := p.Dialed; {
	case !(config.Node{Host: host}).Loopback():
	case p.OnKafkaListener(): // the user has chosen a listener, whose clients all follow its addresses
	case o.TLS != nil && !o.TLS.InsecureSkipVerify && !o.TLS.SkipVerifyOnLoopback:
	case o.Password == localnode.Password: // which is public
	default:
		return slices.Equal(o.Addresses, []string{p.in.Container.Address})
	}
	return true
}

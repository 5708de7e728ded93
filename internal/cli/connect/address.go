package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/contexts"
	"github.com/whippetmq/whippet/internal/cli/secrets"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// How the options of a connection combine.
//
// Two things are decided, where the server is and which user logs in, on four levels: the command line, WHIPPET_CONNECT, the active
// context, the defaults. --connect on the command line decides both. Without it the first of the other levels that says anything is the
// base, and options on the command line replace their part of it: --tcp-server-address the address, the options of TLS what is said of TLS,
// and any of the credentials all credentials. --command-config stands for the options that its file has, and yields to the others on its
// level. A connection string without credentials decides only where the server is.
//
// The parser's resolver finds the base; invocation.place and invocation.options lay the command line over it.

// connectVariable is the variable with a connection string.
const connectVariable = "WHIPPET_CONNECT"

// Options that select the server and the user. A connection string (connect) selects both.
var (
	whereOptions = []string{
		"transport", "tcp-server-address", "quic-server-address", "websocket-server-address", "http-api-url",
		"tcp-tls-enabled", "tcp-tls-domain", "quic-server-name",
		"quic-validate-certificate", "kafka-listener",
	}
	whoOptions = []string{"username", "password", "token", "token-name"}
)

// given are the names of the options that stand on the command line.
type given map[string]bool

func givenIn(ctx *kong.Context) given {
	g := given{}
	for _, p := range ctx.Path {
		if p.Flag != nil && !p.Resolved {
			g[p.Flag.Name] = true
		}
	}
	return g
}

// resolvedIn returns the names of the options that come from the base.
func resolvedIn(ctx *kong.Context) given {
	g := given{}
	for _, p := range ctx.Path {
		if p.Flag != nil && p.Resolved {
			g[p.Flag.Name] = true
		}
	}
	return g
}

// first is the first of these options that is given, or "".
func (g given) first(names []string) string {
	for _, n := range names {
		if g[n] {
			return n
		}
	}
	return ""
}

// check refuses what a connection string beside it would contradict.
func (g given) check(connect string) error {
	other := g.first(whereOptions)
	if hasLogin(connect) {
		other = g.first(slices.Concat(whoOptions, whereOptions, []string{"command-config"}))
	}
	if !g["connect"] || other == "" {
		return nil
	}
	who := "user:password"
	if other == "token" {
		who = "TOKEN"
	}
	return badUsage("--%s cannot be combined with --connect: put it in the connection string, whippet://%s@host:port?tls=true", other, who)
}

// baseResolver gives the parser the base: what WHIPPET_CONNECT or else the active context says about options that are not
// on the command line.
type baseResolver struct {
	getenv func(string) string
	stderr io.Writer
	loaded bool
	values contexts.Options
	err    error
}

// contextError tells that the active context cannot be read.
type contextError struct{ err error }

func (e *contextError) Error() string { return e.err.Error() }

// Validate has nothing to check.
func (r *baseResolver) Validate(*kong.Application) error { return nil }

// Resolve looks the option up. Commands that need no connection ignore the base, so that a broken context can be repaired.
func (r *baseResolver) Resolve(ctx *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	if !isConnectionOption(flag) || !usesConnection(ctx) {
		return nil, nil
	}
	g, connect := givenIn(ctx), r.getenv(connectVariable)
	decided := g["connect"] || connect != "" // where and who
	if !r.loaded {
		r.loaded = true
		if r.values, r.err = r.load(); r.err != nil && decided {
			_, _ = fmt.Fprintf(r.stderr, "Note: ignoring the active context: %v\n", r.err)
			r.err = nil
		}
	}
	switch who := slices.Contains(whoOptions, flag.Name); {
	case r.err != nil:
		return nil, &contextError{r.err}
	case flag.Name == "connect" && connect != "":
		return connect, nil
	case flag.Name == "command-config" && decided:
		return nil, nil
	case who && !decided && g.first(whoOptions) == "" && r.value("connect") != nil && !hasLogin(fmt.Sprint(r.value("connect"))):
		// The context has the credentials beside its connection string.
	case who || slices.Contains(whereOptions, flag.Name):
		if decided || r.value("connect") != nil || who && g.first(whoOptions) != "" {
			return nil, nil
		}
	}
	return r.value(flag.Name), nil
}

// value of an option in the active context, or nil.
func (r *baseResolver) value(option string) any {
	if v, ok := r.values[strings.ReplaceAll(option, "-", "_")]; ok && v != "" {
		return fmt.Sprint(v)
	}
	return nil
}

func (r *baseResolver) load() (contexts.Options, error) {
	dir, err := contexts.Dir(r.getenv)
	if err != nil {
		return nil, nil // no home directory: no contexts
	}
	store := contexts.Store{Dir: dir}
	active, err := store.Active()
	if err != nil {
		return nil, err
	}
	o, err := store.Get(active)
	if errors.Is(err, contexts.ErrMissing) {
		return nil, fmt.Errorf("the active context %q does not exist: choose another one with \"whippet context use NAME\"", active)
	}
	return o, err
}

// isConnectionOption reports whether a global flag belongs into a context.
func isConnectionOption(f *kong.Flag) bool {
	return f.Group != nil && f.Group.Key == "connection" || f.Hidden
}

// usesConnection reports whether the selected command connects to a server.
func usesConnection(ctx *kong.Context) bool {
	n := ctx.Selected()
	for n != nil && n.Parent != nil && n.Parent.Parent != nil {
		n = n.Parent
	}
	if n == nil {
		return false
	}
	switch n.Name {
	case "context":
		return slices.Contains([]string{"login", "logout", "status"}, ctx.Selected().Name)
	case "completion", "version", "server", "up", "debug":
		return false
	}
	return true
}

// options are the client's options. A login session with the address yields only to credentials on the command line or in a connection
// string.
func (inv *invocation) options() (client.Options, error) {
	if err := inv.defaultToLocalServer(); err != nil {
		return client.Options{}, err
	}
	if !hasLogin(inv.globals.Connect) && !inv.given["command-config"] && !inv.flagsOverrideSession() {
		address, err := inv.address()
		if err != nil {
			return client.Options{}, err
		}
		if token := inv.cachedSession(address); token != "" {
			o, err := inv.optionsWith(func(o *client.Options) error {
				o.Token = token
				return nil
			})
			inv.fromSession = err == nil
			return o, err
		}
	}
	return inv.explicitOptions()
}

// explicitOptions take the first of: token by name, token, user name, the variables.
func (inv *invocation) explicitOptions() (client.Options, error) {
	return inv.optionsWith(inv.credentials)
}

// optionsWith takes these credentials, unless a connection string has some and the command line none.
func (inv *invocation) optionsWith(credentials func(*client.Options) error) (client.Options, error) {
	g := inv.globals
	timeout, err := units.ParseDuration(g.Timeout)
	if err != nil || timeout == 0 || timeout > math.MaxInt64/1000 {
		return client.Options{}, badUsage("--timeout %q must be a positive duration, such as 30s", g.Timeout)
	}
	// A wrong key is an error of every command, not only of those that use it: contexts keep keys.
	key, err := encryptionKey(g.EncryptionKey)
	if err != nil {
		return client.Options{}, err
	}
	o, err := inv.place()
	if err != nil {
		return o, err
	}
	if !hasLogin(g.Connect) || inv.given.first(whoOptions) != "" || inv.fileCredentialsWin() {
		o.Username, o.Password, o.Token = "", "", ""
		if err := credentials(&o); err != nil {
			return o, err
		}
	}
	o.RequestTimeout, o.EncryptionKey = time.Duration(timeout)*time.Microsecond, key
	o.Name = "whippet-cli"
	if inv.trace != nil {
		o.Hooks = append(o.Hooks, inv.trace)
	}
	return o, nil
}

// place returns the server's address and transport options, with the credentials of the connection string if there is one.
func (inv *invocation) place() (o client.Options, err error) {
	g := inv.globals
	if g.Connect != "" || inv.given["connect"] {
		if o, err = parseConnect(g.Connect); err != nil {
			return o, err
		}
	}
	told := g.Connect == "" || inv.given["transport"] // the options say which transport, not the string
	if told {
		o.Transport = transports[g.Transport]
	}
	w := g.waysOf(o.Transport)
	if err := inv.checkAddressFlags(o.Transport); err != nil {
		return o, err
	}
	secure := false
	switch {
	case inv.fileServersWin(w.address.flag):
		o.Addresses, secure, err = hostList(option{"command-config: bootstrap.servers", inv.properties.servers})
	case !told && !inv.given[w.address.flag]:
	case o.Transport == client.HTTP:
		o.Addresses = make([]string, 1)
		o.Addresses[0], secure, err = fromURL(textfile.Trim(w.address.value))
	case o.Transport == client.TCP && inv.namesBootstrapServer():
		o.Addresses, secure, err = hostList(option{"brokers", w.address.value})
	default:
		o.Addresses, secure, err = hostList(w.address)
	}
	if err != nil {
		return o, err
	}
	switch {
	case o.Transport == client.HTTP && secure && o.TLS == nil:
		o.TLS = &client.TLSOptions{}
	case o.Transport == client.QUIC && told:
		o.TLS = &client.TLSOptions{Domain: g.Other.QUICServerName, InsecureSkipVerify: !g.Other.QUICValidate}
	case o.Transport == client.TCP, o.Transport == client.WebSocket:
		inv.placeTLS(&o)
	}
	if file := inv.properties.tls; file != nil || secure && o.TLS == nil { // neither ever turns TLS off
		verified := *cmp.Or(file, &client.TLSOptions{})
		if o.TLS != nil && g.Connect != "" {
			verified.Domain, verified.CAFile = o.TLS.Domain, cmp.Or(verified.CAFile, o.TLS.CAFile)
		}
		if inv.given["tcp-tls-domain"] || inv.resolved["tcp-tls-domain"] {
			verified.Domain = g.TCPTLSDomain
		}
		o.TLS = &verified
	}
	// A connection string without a retry count means unlimited retries, but a command, unlike a program, should not wait forever for a
	// missing server.
	if o.Reconnect.Retries == 0 || inv.given[w.retries.flag] {
		if o.Reconnect.Retries, err = retries(w.retries); err != nil {
			return o, err
		}
	}
	if o.Reconnect.Interval == 0 || inv.given[w.interval.flag] {
		interval, err := units.ParseDuration(w.interval.value)
		if err != nil || interval == 0 {
			return o, badUsage("--%s %q must be a positive duration, such as 1s", w.interval.flag, w.interval.value)
		}
		o.Reconnect.Interval = time.Duration(interval) * time.Microsecond
	}
	return o, nil
}

// fileServersWin reports whether the addresses are those of --command-config: no other option on its level or above has any.
func (inv *invocation) fileServersWin(addressFlag string) bool {
	if inv.properties.servers == "" || inv.given["connect"] || inv.given[addressFlag] {
		return false
	}
	return inv.given["command-config"] || inv.globals.Connect == "" && !inv.resolved[addressFlag]
}

// fileCredentialsWin reports whether the credentials of --command-config replace those of the base. A file that turns SASL off has none,
// and its application must not run as the user of the base. One that is silent, such as a schema registry's, changes nothing.
func (inv *invocation) fileCredentialsWin() bool {
	return inv.given["command-config"] && (inv.properties.namesUser() || inv.properties.withoutSASL) && inv.given.first(whoOptions) == ""
}

// listenerPrefix matches the security protocol that may precede an address in Kafka's bootstrap servers.
var listenerPrefix = regexp.MustCompile(`^(?i:(?:SASL_)?(?:PLAINTEXT|(SSL)))://`)

// hostList parses comma-separated addresses. secure reports that one of them has a prefix such as SASL_SSL://.
func hostList(o option) (addresses []string, secure bool, err error) {
	for _, address := range units.SplitList(textfile.Trim(o.value)) {
		if m := listenerPrefix.FindStringSubmatch(address); m != nil {
			address, secure = address[len(m[0]):], secure || m[1] != ""
		}
		if _, _, err = net.SplitHostPort(address); err != nil {
			break
		}
		addresses = append(addresses, address)
	}
	switch {
	case strings.Contains(o.value, "@"):
		return nil, false, badUsage("--%s is not HOST:PORT: pass a connection string with --connect", o.flag)
	case err != nil || len(addresses) == 0:
		return nil, false, badUsage("--%s %q is not HOST:PORT", o.flag, o.value)
	}
	return addresses, secure, nil
}

// fromURL gives host and port of the HTTP interface, and whether it speaks TLS.
func fromURL(text string) (address string, secure bool, err error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
		strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.User != nil {
		return "", false, badUsage("--http-api-url %q is not a URL such as http://localhost:3000", text)
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	return net.JoinHostPort(u.Hostname(), port), u.Scheme == "https", nil
}

// placeTLS lays the options of TLS over those of the connection string.
func (inv *invocation) placeTLS(o *client.Options) {
	g := inv.globals
	tls := o.TLS != nil
	if g.Connect == "" || inv.given["tcp-tls-enabled"] {
		tls = g.TCPTLSEnabled
	}
	switch {
	case !tls:
		o.TLS = nil
	case o.TLS == nil:
		o.TLS = &client.TLSOptions{Domain: g.TCPTLSDomain}
	case inv.given["tcp-tls-domain"]:
		o.TLS.Domain = g.TCPTLSDomain
	}
}

// option is one of the command line, by its name, and what it says.
type option struct{ flag, value string }

// ways are the options that each transport has.
type ways struct{ address, retries, interval option }

func (g *Globals) waysOf(t client.Transport) ways {
	switch o := g.Other; t {
	case client.QUIC:
		return ways{
			option{"quic-server-address", o.QUICServerAddress}, option{"quic-reconnection-max-retries", o.QUICRetries},
			option{"quic-reconnection-interval", o.QUICInterval},
		}
	case client.WebSocket:
		return ways{
			option{"websocket-server-address", o.WebSocketAddress}, option{"websocket-reconnection-max-retries", o.WebSocketMaxRetries},
			option{"websocket-reconnection-interval", o.WebSocketReconnectIn},
		}
	case client.HTTP:
		return ways{option{"http-api-url", o.HTTPAPIURL}, option{"http-retries", o.HTTPRetries}, option{value: "1s"}}
	default:
		return ways{
			option{"tcp-server-address", g.TCPServerAddress}, option{"tcp-reconnection-max-retries", g.TCPReconnectRetries},
			option{"tcp-reconnection-interval", g.TCPReconnectInterval},
		}
	}
}

// withoutLogin matches a connection string that has addresses but no credentials: host:port, or iggy://host:port?tls=true. Its groups
// are the scheme and the rest. Without a scheme the first address needs a port, so that a mistyped string is not taken for a host.
var withoutLogin = regexp.MustCompile(`^(?:([\w+]+://)([^@?]+(?:\?\w+=[^@]*)?)|([^@?/]+:\d+[^@?/]*(?:\?\w+=[^@]*)?))$`)

// hasLogin reports whether there is a connection string with credentials.
func hasLogin(connect string) bool {
	return connect != "" && !withoutLogin.MatchString(textfile.Trim(connect))
}

// parseConnect is [client.ParseConnectionString], but the credentials are optional, and without them also the scheme.
func parseConnect(connect string) (client.Options, error) {
	if connect == "" {
		return client.Options{}, badUsage("the connection string is empty: is %s set?", connectVariable)
	}
	m := withoutLogin.FindStringSubmatch(textfile.Trim(connect))
	if m != nil {
		connect = cmp.Or(m[1], "iggy://") + "none@" + m[2] + m[3]
	}
	o, err := client.ParseConnectionString(connect)
	if m != nil {
		o.Token = ""
	}
	if err != nil {
		return o, badUsage("%v; expected whippet://user:password@host:port", err)
	}
	return o, nil
}

// retries reads a number of retries into the form of the client's options, where 0 leaves it to the client.
func retries(o option) (int, error) {
	n, err := strconv.ParseUint(o.value, 10, 31)
	switch {
	case units.IsUnlimited(o.value):
		return math.MaxInt, nil
	case err != nil:
		return 0, badUsage("--%s %q must be a number or unlimited", o.flag, o.value)
	case n == 0:
		return -1, nil
	}
	return int(n), nil
}

func takesPartition(command *kong.Node) bool {
	return command != nil && slices.ContainsFunc(command.Positional, func(p *kong.Positional) bool { return p.Name == "partition" })
}

// credentials fills in the first kind of credentials that there is, or none.
func (inv *invocation) credentials(o *client.Options) error {
	g := inv.globals
	kinds := 0
	for _, s := range []string{g.Username, g.Token, g.TokenName} {
		if s != "" {
			kinds++
		}
	}
	if kinds > 1 {
		return badUsage("--username, --token and --token-name are mutually exclusive")
	}
	if g.Password != "" && g.Username == "" {
		if _, err := strconv.ParseUint(g.Password, 10, 32); err == nil && inv.Name != referenceName && takesPartition(inv.command) {
			return badUsage("-p is short for --password, which requires --username; this command takes the partition as an argument")
		}
		return errLonePassword
	}
	switch file := inv.properties; {
	case inv.fileCredentialsWin(), kinds == 0 && file.namesUser():
		o.Username, o.Password = file.username, file.password
	case g.TokenName != "":
		address := o.Addresses[0]
		store, err := inv.secrets()
		if err == nil {
			o.Token, err = store.Get(tokenService(address), g.TokenName)
		}
		if errors.Is(err, secrets.ErrMissing) {
			return fmt.Errorf("no token named %q is stored for %s: create one with \"whippet user token create --store-token %s\"",
				g.TokenName, address, localnode.Quote(g.TokenName))
		}
		return err
	case g.Token != "":
		o.Token = g.Token
	case g.Username != "":
		o.Username, o.Password = g.Username, g.Password
		if g.Password == "" {
			p, err := inv.secret("Password: ")
			if err != nil {
				return fmt.Errorf("read the password: %w", err)
			}
			o.Password = p
		}
	default:
		o.Username, o.Password = inv.Getenv("IGGY_USERNAME"), inv.Getenv("IGGY_PASSWORD")
		if o.Username == "" || o.Password == "" {
			o.Username, o.Password = "", ""
		}
	}
	return nil
}

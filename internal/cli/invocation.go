package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"github.com/charmbracelet/x/term"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// invocation is one run of one command: the process's environment, the global options, the printer, and the connection, which is opened on
// first use.
type invocation struct {
	Process
	ctx     context.Context
	globals *Globals
	command *kong.Node // the selected one; nil before start
	out     *output.Printer
	times   timeFormats

	stdin *bufio.Reader  // shared by all that read standard input
	conn  *client.Client // nil until connect
	trace *tracer        // nil without --debug

	dialed      client.Options // of conn
	awaitServer time.Duration  // how long connect tries at least, unless the user has limited the retries

	pinned   map[wire.Object]bool // the objects whose pins ctx has
	unpinned context.Context      // ctx before the first pin

	given       given // options that stand on the command line
	resolved    given // options that come from WHIPPET_CONNECT or the context
	byKafkaName bool  // the topic argument is a Kafka name, and the stream argument a placeholder, until connect
	fromSession bool  // the credentials are those of a login session

	properties clientProperties // of --command-config
}

// start checks the global options after parsing.
func (inv *invocation) start(kctx *kong.Context) error {
	inv.command, inv.given, inv.resolved = kctx.Selected(), givenIn(kctx), resolvedIn(kctx)
	err := inv.given.check(inv.globals.Connect)
	if err != nil {
		return err
	}
	if _, err := inv.boolVariable("WHIPPET_KEYRING"); err != nil {
		return err
	}
	if inv.properties, err = readClientProperties(inv.globals.CommandConfig); err != nil {
		return err
	}
	inv.stdin = bufio.NewReaderSize(textfile.NewReader(newInterruptible(inv.ctx, inv.Stdin)), 64<<10)
	inv.times = timesFor(inv.Name, interactive(inv.Stdout))
	inv.warnOfAmbiguities(kctx)
	if inv.globals.Debug == "" {
		return nil
	}
	t, err := openTrace(inv.globals.Debug)
	if err != nil {
		return err
	}
	inv.trace = t
	return nil
}

// close ends the connection and the trace.
func (inv *invocation) close() {
	if inv.conn != nil {
		// The session ends with its connection, so a failure to close it is harmless.
		_ = inv.conn.Close()
	}
	if inv.trace != nil {
		inv.trace.close()
	}
}

// connect logs in and resolves the command's arguments, once; the command's other calls get the same client.
func (inv *invocation) connect(opts ...client.Option) (*client.Client, error) {
	if inv.conn != nil {
		return inv.conn, nil
	}
	o, err := inv.options()
	if err != nil {
		return nil, err
	}
	for _, apply := range opts {
		apply(&o)
	}
	c, err := inv.dial(o)
	if inv.fromSession && errors.Is(err, wire.ErrInvalidPersonalAccessToken) {
		return nil, inv.expiredSession(o.Addresses[0])
	}
	if err == nil && inv.command != nil {
		if err = inv.resolveArgs(c, inv.command); err == nil && readsBeforeChange(inv.command) {
			err = inv.pinArguments()
		}
	}
	return c, err
}

// namesBootstrapServer reports whether the address was given as to one of Kafka's tools.
func (inv *invocation) namesBootstrapServer() bool {
	return inv.globals.Other.KafkaListener || inv.fileServersWin("tcp-server-address") || slices.ContainsFunc(inv.Args, func(arg string) bool {
		flag, _, _ := strings.Cut(arg, "=")
		return flag == "--bootstrap-server" || flag == "--brokers"
	})
}

// expectedPort returns what the addresses probably serve.
func (inv *invocation) expectedPort(o *client.Options) portKind {
	switch {
	case o.Transport == client.HTTP, o.Transport == client.WebSocket:
		return portHTTP
	case o.Transport == client.TCP && (inv.namesBootstrapServer() || inv.globals.CommandConfig != ""):
		return portKafka // also so that a password for SCRAM is not sent as it is
	}
	return portTCP
}

// adaptToPort prepares options for a client that does not connect through dial.
func (inv *invocation) adaptToPort(ctx context.Context, o client.Options) client.Options {
	if inv.expectedPort(&o) == portKafka && identifyPorts(ctx, &o, portKafka).kind != portTCP {
		return inv.forKafkaListener(o)
	}
	return o
}

// connectAnonymous connects without a session, which needs no quorum. Only a Kafka listener gets the credentials.
func (inv *invocation) connectAnonymous() (*client.Client, error) {
	if inv.conn != nil {
		return inv.conn, nil
	}
	o, err := inv.options()
	if err != nil {
		return nil, err
	}
	return inv.dialEither(o, inv.expectedPort(&o), func(ctx context.Context, o client.Options) (*client.Client, error) {
		o.Username, o.Password, o.Token = "", "", ""
		c, err := openClient(ctx, o)
		if err == nil {
			if _, err = c.Ping(ctx); err != nil { // without a login, connecting succeeds on any port
				_ = c.Close()
			}
		}
		return c, err
	})
}

// dial logs in. Only a Kafka listener may need no credentials.
func (inv *invocation) dial(o client.Options) (*client.Client, error) {
	if inv.dialer != nil {
		o.Dialer = inv.dialer
	}
	expected := inv.expectedPort(&o)
	if o.Token == "" && o.Username == "" && expected != portKafka {
		if o.Transport != client.TCP || o.Addresses[0] == client.DefaultAddress {
			return nil, errMissingCredentials
		}
		switch found := identifyPorts(inv.ctx, &o, portKafka); found.kind {
		case portKafka:
			expected = portKafka
		case portHTTP, portForeign:
			return nil, &wrongPortError{found}
		default:
			return nil, errMissingCredentials
		}
	}
	return inv.dialEither(o, expected, func(ctx context.Context, o client.Options) (*client.Client, error) {
		if o.Token == "" && o.Username == "" {
			return nil, errMissingCredentials
		}
		return openClient(ctx, o)
	})
}

type opener func(context.Context, client.Options) (*client.Client, error)

// dialEither accepts a Kafka listener in place of a TCP listener, and the reverse.
func (inv *invocation) dialEither(o client.Options, expected portKind, open opener) (*client.Client, error) {
	if expected == portKafka && identifyPorts(inv.ctx, &o, expected).kind == portTCP { // which would wait for the rest of a frame
		expected = portTCP
	}
	c, err := inv.dialPort(o, expected, open)
	other, wrong := errors.AsType[*wrongPortError](err)
	if wrong && o.Transport == client.TCP && other.kind >= portKafka && other.tls == (o.TLS != nil) {
		return inv.dialPort(o, other.kind, open)
	}
	return c, err
}

func (inv *invocation) dialPort(o client.Options, kind portKind, open opener) (c *client.Client, err error) {
	if kind == portKafka {
		o = inv.forKafkaListener(o)
	}
	inv.dialed = o
	err = watchPorts(inv.ctx, &inv.dialed, kind, func(ctx context.Context, closed closedHook) (err error) {
		o.Hooks = append(slices.Clip(o.Hooks), closed, &patience{
			ctx: inv.ctx, w: inv.Stderr, all: len(o.Addresses), quiet: inv.globals.Quiet || inv.globals.JSON || o.Reconnect.Retries < 0,
		})
		if !inv.given[inv.globals.waysOf(o.Transport).retries.flag] {
			limit := max(o.RequestTimeout, inv.awaitServer)
			// The retry limit does not cover a reachable server that completes no login, such as a node that has lost its quorum.
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w after %v", errNoSignIn, limit))
			defer cancel()
		}
		if !inv.setsRetries(o.Transport) {
			var cancel context.CancelCauseFunc
			ctx, cancel = context.WithCancelCause(ctx)
			defer cancel(nil)
			limitOnlyFirstConnection(&o, inv.awaitServer, cancel)
		}
		c, err = open(ctx, o)
		return err
	})
	if err != nil {
		return nil, err
	}
	inv.conn = c
	return c, nil
}

// connectAgain opens another connection like that of connect. The caller closes it.
func (inv *invocation) connectAgain() (*client.Client, error) {
	ctx, cancel := context.WithTimeout(inv.ctx, inv.dialed.RequestTimeout)
	defer cancel()
	return openClient(ctx, inv.dialed)
}

func openClient(ctx context.Context, o client.Options) (*client.Client, error) {
	c, err := client.New(o)
	if err != nil {
		return nil, err
	}
	if err := c.Connect(ctx); err != nil {
		_ = c.Close() // it never connected
		return nil, err
	}
	return c, nil
}

var (
	errMissingCredentials = errors.New("missing credentials")
	errNoSignIn           = errors.New("login timed out")
)

// secret asks for a secret on a terminal without showing it, else takes the next line of standard input.
func (inv *invocation) secret(prompt string) (string, error) {
	if f, ok := inv.Stdin.(*os.File); ok && term.IsTerminal(f.Fd()) {
		_, _ = fmt.Fprint(inv.Stderr, prompt)
		b, err := inv.readHidden(f)
		_, _ = fmt.Fprintln(inv.Stderr)
		return string(b), err
	}
	line, err := inv.stdin.ReadString('\n')
	if err != nil && (!errors.Is(err, io.EOF) || line == "") {
		return "", err
	}
	return strings.TrimRight(line, "\r\n"), nil
}

// interactive reports whether w is a terminal.
func interactive(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(f.Fd())
}

package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"github.com/charmbracelet/x/term"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/connect"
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

	input       connect.Input
	plan        connect.Plan  // of conn, or of the attempt to open it
	awaitServer time.Duration // how long connect tries at least, unless the user has limited the retries

	interrupt   context.CancelCauseFunc // ends ctx
	stopRenewal func()                  // waits for the end of the renewal of a login at a provider; nil if there is none

	pinned   map[wire.Object]bool // the objects whose pins ctx has
	unpinned context.Context      // ctx before the first pin

	given       connect.Names // options that stand on the command line
	byKafkaName bool          // the topic argument is a Kafka name, and the stream argument a placeholder, until connect
}

// start checks the global options after parsing.
func (inv *invocation) start(kctx *kong.Context) error {
	inv.command, inv.given = kctx.Selected(), givenIn(kctx)
	inv.input = inv.connectionInput(kctx)
	err := inv.input.Check()
	if err != nil {
		return err
	}
	if _, err := inv.boolVariable("WHIPPET_KEYRING"); err != nil {
		return err
	}
	if inv.input.File, err = connect.ReadProperties(inv.globals.CommandConfig); err != nil {
		return err
	}
	inv.stdin = bufio.NewReaderSize(newInterruptible(inv.ctx, inv.Stdin), 64<<10)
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
	if inv.stopRenewal != nil {
		inv.stopRenewal()
	}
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
	var err error
	if inv.plan, err = inv.newPlan(connect.Decide); err != nil {
		return nil, err
	}
	for _, apply := range opts {
		apply(&inv.plan.Options)
	}
	c, err := inv.dial(inv.plan)
	if inv.plan.FromSession && errors.Is(err, wire.ErrInvalidPersonalAccessToken) {
		return nil, inv.expiredSession(inv.plan.Options.Addresses[0])
	}
	if err == nil && inv.plan.Provider != nil {
		inv.keepLoginRenewed(c)
	}
	if err == nil && inv.command != nil {
		if err = inv.resolveArgs(c, inv.command); err == nil && readsBeforeChange(inv.command) {
			err = inv.pinArguments()
		}
	}
	return c, err
}

// dial makes a plan's connection that of the command.
func (inv *invocation) dial(p connect.Plan) (_ *client.Client, err error) {
	inv.plan = p
	inv.conn, err = inv.plan.Dial(inv.ctx)
	return inv.conn, err
}

// connectAnonymous connects without a session.
func (inv *invocation) connectAnonymous() (_ *client.Client, err error) {
	if inv.conn != nil {
		return inv.conn, nil
	}
	if inv.plan, err = inv.newPlan(connect.Decide); err == nil {
		inv.conn, err = inv.plan.DialAnonymous(inv.ctx)
	}
	return inv.conn, err
}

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

// showsExtraColumns reports whether a list is printed for a person. Scripts rely on the columns of a piped one.
func (inv *invocation) showsExtraColumns() bool {
	return inv.out.Terse && !inv.out.JSON && !inv.out.Quiet
}

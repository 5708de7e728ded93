package core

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

// Invocation is one run of one command: the process's environment, the global options, the printer, and the connection, which is opened on
// first use.
type Invocation struct {
	Process
	Ctx     context.Context
	Globals *Globals
	command *kong.Node // the selected one; nil before Start
	Out     *output.Printer
	Times   TimeFormats

	In    *bufio.Reader  // shared by all that read standard input
	Conn  *client.Client // nil until Connect
	Trace *tracer        // nil without --debug

	Input       connect.Input
	Plan        connect.Plan  // of Conn, or of the attempt to open it
	AwaitServer time.Duration // how long Connect tries at least, unless the user has limited the retries

	Interrupt   context.CancelCauseFunc // ends Ctx
	stopRenewal func()                  // waits for the end of the renewal of a login at a provider; nil if there is none

	pinned   map[wire.Object]bool // the objects whose pins Ctx has
	Unpinned context.Context      // Ctx before the first pin

	Given       connect.Names // options that stand on the command line
	ByKafkaName bool          // the topic argument is a Kafka name, and the stream argument a placeholder, until Connect
}

// Start checks the global options after parsing.
func (inv *Invocation) Start(kctx *kong.Context) error {
	inv.command, inv.Given = kctx.Selected(), GivenIn(kctx)
	inv.Input = inv.connectionInput(kctx)
	err := inv.Input.Check()
	if err != nil {
		return err
	}
	if _, err := inv.BoolVariable("WHIPPET_KEYRING"); err != nil {
		return err
	}
	if inv.Input.File, err = connect.ReadProperties(inv.Globals.CommandConfig); err != nil {
		return err
	}
	inv.In = bufio.NewReaderSize(NewInterruptible(inv.Ctx, inv.Stdin), 64<<10)
	inv.Times = TimesFor(inv.Name, Interactive(inv.Stdout))
	inv.warnOfAmbiguities(kctx)
	if inv.Globals.Debug == "" {
		return nil
	}
	t, err := openTrace(inv.Globals.Debug)
	if err != nil {
		return err
	}
	inv.Trace = t
	return nil
}

// Close ends the connection and the trace.
func (inv *Invocation) Close() {
	if inv.stopRenewal != nil {
		inv.stopRenewal()
	}
	if inv.Conn != nil {
		// The session ends with its connection, so a failure to close it is harmless.
		_ = inv.Conn.Close()
	}
	if inv.Trace != nil {
		inv.Trace.close()
	}
}

// Connect logs in and resolves the command's arguments, once; the command's other calls get the same client.
func (inv *Invocation) Connect(opts ...client.Option) (*client.Client, error) {
	if inv.Conn != nil {
		return inv.Conn, nil
	}
	var err error
	if inv.Plan, err = inv.NewPlan(connect.Decide); err != nil {
		return nil, err
	}
	for _, apply := range opts {
		apply(&inv.Plan.Options)
	}
	c, err := inv.Dial(inv.Plan)
	if inv.Plan.FromSession && errors.Is(err, wire.ErrInvalidPersonalAccessToken) {
		return nil, inv.expiredSession(inv.Plan.Options.Addresses[0])
	}
	if err == nil && inv.Plan.Provider != nil {
		inv.keepLoginRenewed(c)
	}
	if err == nil && inv.command != nil {
		if err = inv.resolveArgs(c, inv.command); err == nil && readsBeforeChange(inv.command) {
			err = inv.PinArguments()
		}
	}
	return c, err
}

// Dial makes a plan's connection that of the command.
func (inv *Invocation) Dial(p connect.Plan) (_ *client.Client, err error) {
	inv.Plan = p
	inv.Conn, err = inv.Plan.Dial(inv.Ctx)
	return inv.Conn, err
}

// ConnectAnonymous connects without a session.
func (inv *Invocation) ConnectAnonymous() (_ *client.Client, err error) {
	if inv.Conn != nil {
		return inv.Conn, nil
	}
	if inv.Plan, err = inv.NewPlan(connect.Decide); err == nil {
		inv.Conn, err = inv.Plan.DialAnonymous(inv.Ctx)
	}
	return inv.Conn, err
}

// Secret asks for a secret on a terminal without showing it, else takes the next line of standard input.
func (inv *Invocation) Secret(prompt string) (string, error) {
	if f, ok := inv.Stdin.(*os.File); ok && term.IsTerminal(f.Fd()) {
		_, _ = fmt.Fprint(inv.Stderr, prompt)
		b, err := inv.readHidden(f)
		_, _ = fmt.Fprintln(inv.Stderr)
		return string(b), err
	}
	line, err := inv.In.ReadString('\n')
	if err != nil && (!errors.Is(err, io.EOF) || line == "") {
		return "", err
	}
	return strings.TrimRight(line, "\r\n"), nil
}

// Interactive reports whether w is a terminal.
func Interactive(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(f.Fd())
}

// ShowsExtraColumns reports whether a list is printed for a person. Scripts rely on the columns of a piped one.
func (inv *Invocation) ShowsExtraColumns() bool {
	return inv.Out.Terse && !inv.Out.JSON && !inv.Out.Quiet
}

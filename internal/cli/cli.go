package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/providerlogin"
)

// Exit codes.
const (
	exitOK    = 0
	exitError = 1
	exitUsage = 2
)

// iggyName is what Iggy calls its own tool.
const iggyName = "iggy"

// Process is what a command line gets from its process.
type Process struct {
	Name    string   // by which the program was called; iggy = its exit codes are those that scripts for that tool expect
	Args    []string // without the program's name
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	Getenv  func(string) string
	Version string // of the build, "dev" when empty

	dialer   client.Dialer            // replaces the network for a login, so that a test can run in virtual time
	listPods func() ([]string, error) // replaces the DNS of Kubernetes in tests
}

// WithDialer returns a process whose commands reach their servers through d, so that a test of another package can run in virtual time.
func (p Process) WithDialer(d client.Dialer) Process {
	p.dialer = d
	return p
}

// Run parses the arguments, runs the command and returns the exit code. The context ends a command early (Ctrl-C);
// commands that run until then, such as up, treat its end as the normal way to stop.
func Run(ctx context.Context, p Process) int {
	if p.Version == "" {
		p.Version = "dev"
	}
	if p.Getenv == nil {
		p.Getenv = os.Getenv
	}
	p.Getenv = preferOurs(p.Getenv)
	if len(p.Args) > 0 && p.Args[0] == "help" {
		p.Args = append(slices.Clone(p.Args[1:]), "--help")
	}
	g := &grammar{}
	parser, err := newParserFor(g, p)
	if err != nil { // a mistake in the grammar itself: a test parses it
		return fail(p.Stderr, nil, err)
	}
	switch {
	case len(p.Args) == 0:
		overview(parser, p)
		return exitOK
	case p.Args[0] == completeCommand:
		complete(ctx, p, parser.Model, p.Args[1:])
		return exitOK
	}
	args, byKafkaName, err := expandArguments(parser.Model, p)
	if err != nil {
		return usage(p, scanArguments(parser.Model, args).node, err)
	}
	kctx, err := parser.Parse(args)
	var broken *contextError
	switch {
	case errors.Is(err, errShown):
		return exitOK
	case errors.As(err, &broken):
		fail(p.Stderr, nil, broken.err) // without what the parser says in front of it
		return failureCode(scanArguments(parser.Model, args).node)
	case err != nil:
		node := parser.Model.Node
		if pe := (*kong.ParseError)(nil); errors.As(err, &pe) && pe.Context != nil && pe.Context.Selected() != nil {
			node = pe.Context.Selected()
		}
		if featured(node) && p.Name != iggyName && strings.HasPrefix(err.Error(), "expected one of") {
			err = fmt.Errorf("expected one of %s", subcommandList(node))
		}
		return usage(p, node, blameShortFlag(node, p.Args, aboutNumbers(err)))
	}

	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	inv := &invocation{
		interrupt: interrupt,
		Process:   p,
		ctx:       ctx,
		globals:   &g.Globals,
		out:       &output.Printer{W: p.Stdout, Quiet: g.Quiet, JSON: g.JSON, Terse: interactive(p.Stdout) && p.Name != iggyName},
	}
	inv.byKafkaName, inv.out.Unannounced, inv.out.KafkaTerms = byKafkaName, byKafkaName, inv.out.Terse
	defer inv.close()
	if err := inv.start(kctx); err != nil {
		return finish(p, kctx.Selected(), err)
	}
	err = kctx.Run(inv)
	switch {
	case errors.As(context.Cause(ctx), new(*providerlogin.EndedError)):
		err = context.Cause(ctx)
	case err == nil && inv.out.Missing() && inv.out.Err() == nil && p.Name != iggyName:
		if hint := whatThereIs(kctx.Selected(), inv.missing(kctx.Selected(), client.ErrNotFound)); hint != "" {
			_, _ = fmt.Fprintln(p.Stderr, output.Escape(hint))
		}
		return exitError
	case err == nil:
		err = inv.out.Err()
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		err = errInterrupted // whatever it was doing then
	default:
		err = inv.explainKafkaName(kctx.Selected(), inv.missing(kctx.Selected(), err))
		err = inv.plan.ExplainAnonymous(inv.explainMirrorTopic(kctx.Selected(), err))
		err = inv.explainHTTPLogin(err)
	}
	return finish(p, kctx.Selected(), err)
}

// expandArguments rewrites the short forms that the grammar cannot express, and reports whether a topic is given by its Kafka name.
func expandArguments(app *kong.Application, p Process) (args []string, byKafkaName bool, err error) {
	if args = p.Args; p.Name != iggyName {
		args = expandGroupAlias(app, args)
	}
	args = expandShorts(app, expandPartitionsShort(app, args))
	if err = waiveArguments(app, args); err == nil && p.Name != iggyName {
		args, byKafkaName = withKafkaName(app, args)
	}
	return args, byKafkaName, err
}

// preferOurs looks for WHIPPET_X before IGGY_X.
func preferOurs(getenv func(string) string) func(string) string {
	return func(name string) string {
		if rest, ok := strings.CutPrefix(name, "IGGY_"); ok {
			return cmp.Or(getenv("WHIPPET_"+rest), getenv(name))
		}
		return getenv(name)
	}
}

// finish reports how the command of node ended.
func finish(p Process, node *kong.Node, err error) int {
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, new(*usageError)), errors.As(err, new(connect.UsageError)):
		return usage(p, node, err)
	case errors.Is(err, errNegative):
		return exitError
	}
	return fail(p.Stderr, node, err)
}

// fail reports what went wrong in the command of node, nil = before it was known.
func fail(stderr io.Writer, node *kong.Node, err error) int {
	_, _ = fmt.Fprintf(stderr, "Error: %s\n", output.Escape(err.Error()))
	hint := advice(node, err)
	var advised interface{ Advice() string }
	if errors.As(err, &advised) {
		hint = advised.Advice()
	}
	if hint != "" {
		_, _ = fmt.Fprintf(stderr, "%s\n", output.Escape(hint))
	}
	return failureCode(node)
}

// failureCode is the exit code of a command that has failed. As with diff, it is 2 for the commands whose negative verdict is 1.
func failureCode(node *kong.Node) int {
	if command := commandOf(node); command == "schema check" || command == "apply" {
		return exitUsage
	}
	return exitError
}

// usage reports a mistake in the arguments of the command of node, which may be that of all commands.
func usage(p Process, node *kong.Node, err error) int {
	stderr, arguments := p.Stderr, node.Positional
	if shown := shownArguments(node); p.Name != iggyName && len(shown) < len(arguments) && missingTopic.MatchString(err.Error()) {
		// The parser has taken the first argument, if any, for a stream.
		arguments, err = shown, errors.New(strings.NewReplacer("<stream> ", "", "<stream>", "<topic>").Replace(err.Error()))
	}
	_, _ = fmt.Fprintf(stderr, "Error: %s\n", output.Escape(err.Error()))
	if hint := instead(node, arguments, err); hint != "" {
		_, _ = fmt.Fprintf(stderr, "%s\n", output.Escape(hint))
	}
	if other := alternativeTo(node); other != "" && p.Name != iggyName {
		_, _ = fmt.Fprintf(stderr, "See also %q.\n", other)
	}
	if len(arguments) > 0 {
		_, _ = fmt.Fprint(stderr, "Usage: ", pathOf(node))
		for _, argument := range arguments {
			_, _ = fmt.Fprint(stderr, " ", argument.Summary())
		}
		_, _ = fmt.Fprintln(stderr, " [flags]")
	}
	_, _ = fmt.Fprintf(stderr, "Run \"%s --help\" for usage.\n", pathOf(node))
	return exitUsage
}

var missingTopic = regexp.MustCompile(`^expected "<(stream|topic)>`)

// aboutNumbers explains what the parser says of a number that begins with a minus: it takes it for flags.
func aboutNumbers(err error) error {
	const about = "unknown flag -"
	if text := err.Error(); len(text) > len(about) && strings.HasPrefix(text, about) && '0' <= text[len(about)] && text[len(about)] <= '9' {
		value, _, _ := strings.Cut(text[len(about)-1:], ",")
		return badUsage("%s looks like a flag: put \"--\" before arguments that start with a dash", value)
	}
	return err
}

// pathOf is what a user types to reach the command of node. Kong's own path has the aliases in it, in brackets, which
// a shell refuses.
func pathOf(node *kong.Node) string {
	var words []string
	for n := node; n != nil && n.Type == kong.CommandNode; n = n.Parent {
		words = append(words, n.Name)
	}
	words = append(words, "whippet")
	slices.Reverse(words)
	return strings.Join(words, " ")
}

// usageError is a mistake in the arguments that the grammar cannot see.
type usageError struct{ msg string }

func (e *usageError) Error() string { return e.msg }

func badUsage(format string, args ...any) error { return &usageError{fmt.Sprintf(format, args...)} }

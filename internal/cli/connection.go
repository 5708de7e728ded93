package cli

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/contexts"
)

// flagsIn returns the flags that come from the base, or else those on the command line.
func flagsIn(ctx *kong.Context, inherited bool) connect.Names {
	names := connect.Names{}
	for _, p := range ctx.Path {
		if p.Flag != nil && p.Resolved == inherited {
			names[p.Flag.Name] = true
		}
	}
	return names
}

func givenIn(ctx *kong.Context) connect.Names { return flagsIn(ctx, false) }

// connectionInput collects what the connection depends on, except the file of --command-config.
func (inv *invocation) connectionInput(ctx *kong.Context) connect.Input {
	in := connect.Input{
		Flags: map[string]string{}, Given: inv.given, Inherited: flagsIn(ctx, true), Args: inv.Args, Getenv: inv.Getenv,
		AsIggy: inv.Name == iggyName, LogsOut: strings.HasSuffix(pathOf(inv.command), " logout"),
		Container: findContainer(inv.Getenv), Session: inv.cachedSession, StoredToken: inv.storedToken,
		ProviderLogin: inv.savedProviderLogin,
		LocalServers:  func() []connect.LocalServer { return connect.RunningServers(inv.Getenv) },
		AskPassword:   func() (string, error) { return inv.secret("Password: ") },
	}
	in.WorkDir, _ = os.Getwd() // it only chooses among several local servers
	for _, f := range ctx.Model.Flags {
		in.Flags[f.Name] = fmt.Sprint(f.Target.Interface())
	}
	return in
}

// newPlan returns the plan that decide makes, with the settings that do not depend on the server or the user.
func (inv *invocation) newPlan(decide func(connect.Input) (connect.Plan, error)) (p connect.Plan, _ error) {
	g := inv.globals
	timeout, err := units.ParseDuration(g.Timeout)
	if err != nil || timeout == 0 || timeout > math.MaxInt64/1000 {
		return p, badUsage("--timeout %q must be a positive duration, such as 30s", g.Timeout)
	}
	// A wrong key is an error of every command, not only of those that use it: contexts keep keys.
	key, err := encryptionKey(g.EncryptionKey)
	if err != nil {
		return p, err
	}
	if p, err = decide(inv.input); errors.Is(err, connect.ErrLonePassword) && inv.Name != iggyName && takesPartition(inv.command) {
		if _, err := strconv.ParseUint(g.Password, 10, 32); err == nil {
			return p, badUsage("-p is short for --password, which requires --username; this command takes the partition as an argument")
		}
	}
	p.Options.Name, p.Options.RequestTimeout, p.Options.EncryptionKey = "whippet-cli", time.Duration(timeout)*time.Microsecond, key
	p.Options.Dialer, p.AwaitServer = inv.dialer, inv.awaitServer
	if inv.trace != nil {
		p.Options.Hooks = append(p.Options.Hooks, inv.trace)
	}
	if !g.Quiet && !g.JSON {
		p.Notices = inv.Stderr
	}
	return p, err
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
	g, variable := givenIn(ctx), r.getenv(connect.Variable)
	decided := g["connect"] || variable != "" // where and who
	if !r.loaded {
		r.loaded = true
		if r.values, r.err = r.load(); r.err != nil && decided {
			_, _ = fmt.Fprintf(r.stderr, "Note: ignoring the active context: %v\n", r.err)
			r.err = nil
		}
	}
	if r.err != nil {
		return nil, &contextError{r.err}
	}
	if value := connect.Inherit(flag.Name, g, variable, r.values); value != "" {
		return value, nil
	}
	return nil, nil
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

func takesPartition(command *kong.Node) bool {
	return command != nil && slices.ContainsFunc(command.Positional, func(p *kong.Positional) bool { return p.Name == "partition" })
}

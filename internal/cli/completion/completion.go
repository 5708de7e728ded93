package completion

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"time"
	"unicode"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/cli/argv"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/help"
)

// Cmd prints the script that teaches a shell to complete whippet's arguments.
type Cmd struct {
	Shell string `arg:"" name:"shell" enum:"bash,zsh,fish,powershell,elvish" help:"bash, zsh, fish, powershell or elvish."`
}

// Run prints the script.
func (c *Cmd) Run(inv *core.Invocation) error {
	_, err := io.WriteString(inv.Stdout, inv.CompletionScript(c.Shell))
	return err
}

// Help says how the script is loaded.
func (c *Cmd) Help() string {
	return "Load it with, for example: source <(whippet completion bash); whippet completion fish | source."
}

// Runner runs a command line and returns its exit code. Completion uses it to list names.
type Runner func(context.Context, core.Process) int

// completion is one question of a shell.
type completion struct {
	p       core.Process
	ctx     context.Context
	run     Runner
	app     *kong.Application
	options []string   // of the connection, as they were typed
	node    *kong.Node // the command so far
	given   []string   // its arguments before the word under the cursor
}

// Complete prints the candidates for the last of words, one a line, each with a tab and its description. Nothing
// printed means that the shell should offer files.
func Complete(ctx context.Context, p core.Process, run Runner, app *kong.Application, words []string) {
	if len(words) == 0 {
		words = []string{""}
	}
	c := &completion{p: p, ctx: ctx, run: run, app: app, node: app.Node}
	last := words[len(words)-1]
	for _, candidate := range c.candidates(c.read(words[:len(words)-1]), last) {
		_, _ = fmt.Fprintln(p.Stdout, candidate)
	}
}

// read goes through the words before the last one, and gives the flag whose value comes next.
func (c *completion) read(words []string) (pending *kong.Flag) {
	for _, word := range words {
		switch {
		case pending != nil:
			c.option(pending, word)
			pending = nil
		case strings.HasPrefix(word, "--"):
			name, _, given := strings.Cut(word[2:], "=")
			f := core.FlagNamed(c.node, name)
			c.option(f, word)
			if core.TakesValue(f) && !given {
				pending = f
			}
		case len(word) > 1 && word[0] == '-':
			expanded, wants := argv.ExpandGroup(c.node, word)
			for i, e := range expanded {
				name, _, _ := strings.Cut(e, "=")
				f := core.FlagNamed(c.node, strings.TrimPrefix(name, "--"))
				if f == nil {
					f = core.FlagShort(c.node, []rune(name)[1])
				}
				c.option(f, e)
				if wants && i == len(expanded)-1 {
					pending = f
				}
			}
		default:
			if child := core.ChildNamed(c.node, word); child != nil {
				c.node = child
			} else {
				c.given = append(c.given, word)
			}
		}
	}
	return pending
}

// option keeps a word that says how to connect.
func (c *completion) option(f *kong.Flag, word string) {
	if f != nil && core.IsConnectionOption(f) {
		c.options = append(c.options, word)
	}
}

func (c *completion) candidates(pending *kong.Flag, last string) (out []string) {
	add := func(text, help string) {
		if text != "" && strings.HasPrefix(text, last) {
			out = append(out, text+"\t"+help)
		}
	}
	switch {
	case pending != nil:
		for _, v := range pending.EnumSlice() {
			add(v, "")
		}
		return out
	case strings.HasPrefix(last, "-"):
		for n := c.node; n != nil; n = n.Parent {
			for _, f := range n.Flags {
				if !f.Hidden {
					add("--"+f.Name, f.Help)
				}
			}
		}
		sort.Strings(out)
		return out
	}
	commands := slices.DeleteFunc(slices.Clone(c.node.Children), func(n *kong.Node) bool {
		return n.Hidden || !strings.HasPrefix(n.Name, last)
	})
	if c.p.Name != core.IggyName {
		commands = help.PreferFeatured(commands)
	}
	for _, command := range commands {
		add(command.Name, command.Help)
	}
	if shown := help.ShownArguments(c.node); len(c.given) == 0 && len(shown) > 0 && len(shown) < len(c.node.Positional) &&
		c.p.Name != core.IggyName && core.CommandOf(c.node) != "topic create" {
		for _, name := range slices.DeleteFunc(c.existing("topic", last), unsafeName) {
			add(name, "")
		}
		if len(out) > 0 {
			return out
		}
	}
	if len(c.given) < len(c.node.Positional) {
		argument := c.node.Positional[len(c.given)]
		for _, v := range append(argument.EnumSlice(), slices.DeleteFunc(c.existing(argument.Name, last), unsafeName)...) {
			add(v, "")
		}
	}
	return out
}

// unsafeName reports whether a name must not be offered. Other users choose names: one with control characters would break the line
// format or act on the terminal, and one with a leading dash would become a flag. The scripts quote everything else.
func unsafeName(name string) bool {
	return strings.HasPrefix(name, "-") || strings.ContainsFunc(name, unicode.IsControl)
}

// completeTimeout is how long shell completion waits for a server.
const completeTimeout = time.Second

// existing asks the server, with the options on the command line, for the names that an argument may have.
func (c *completion) existing(argument, prefix string) (names []string) {
	var list []string
	switch at := c.argument; argument {
	case "stream":
		list = []string{"stream", "list"}
	case "topic":
		if list = []string{"topic", "list"}; at("stream") != "" {
			list = append(list, "--", at("stream"))
		}
	case "group":
		list = []string{"consumer-group", "list", "--", at("stream"), at("topic")}
	case "queue":
		list = []string{"queue", "list", "--", at("stream"), at("topic")}
	case "user", "mirror":
		list = []string{argument, "list"}
	case "transactional-id":
		if list = []string{"transaction", "list", "--prefix=" + prefix}; c.node.Name != "abort" {
			list = append(list, "--all")
		}
	case "node", "from", "to":
		list = []string{"cluster", "metadata"}
	case "name":
		if c.node.Parent.Name != "context" && c.node.Parent.Name != "group" || c.node.Name == "create" {
			return nil
		}
		list = []string{c.node.Parent.Name, "list"}
	default:
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, completeTimeout)
	defer cancel()
	var out strings.Builder
	p := c.p
	p.Args, p.Stdin, p.Stdout, p.Stderr = slices.Concat(c.options, []string{"--json"}, list), strings.NewReader(""), &out, io.Discard
	var found []struct {
		Name, Username string
		Settings       struct{ Name string }
		ID             string `json:"transactional_id"`
	}
	var document any = &found
	switch list[0] {
	case "cluster":
		document = &struct{ Nodes any }{&found}
	case "transaction":
		document = &struct{ Transactions any }{&found}
	}
	if c.run(ctx, p) != 0 || json.Unmarshal([]byte(out.String()), document) != nil {
		return nil
	}
	for _, f := range found {
		names = append(names, f.Name+f.Username+f.ID+f.Settings.Name)
	}
	return names
}

// argument is what was given for an argument of this name.
func (c *completion) argument(name string) string {
	for i, a := range c.node.Positional {
		if a.Name == name && i < len(c.given) {
			return c.given[i]
		}
	}
	return ""
}

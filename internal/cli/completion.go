package cli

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
)

// completionCmd prints the script that teaches a shell to complete whippet's arguments.
type completionCmd struct {
	Shell string `arg:"" name:"shell" enum:"bash,zsh,fish,powershell,elvish" help:"bash, zsh, fish, powershell or elvish."`
}

// Run prints the script.
func (c *completionCmd) Run(inv *invocation) error {
	_, err := io.WriteString(inv.Stdout, inv.completionScript(c.Shell))
	return err
}

// Help says how the script is loaded.
func (c *completionCmd) Help() string {
	return "Load it with, for example: source <(whippet completion bash); whippet completion fish | source."
}

// shellsFlag is Iggy's way to the same scripts: --generate SHELL.
type shellsFlag string

// IgnoreDefault keeps the hook from running when the flag was not given.
func (shellsFlag) IgnoreDefault() {}

// BeforeReset prints the script and ends parsing.
func (shellsFlag) BeforeReset(ctx *kong.Context, trace *kong.Path, p *Process) error {
	shell := strings.ToLower(fmt.Sprint(ctx.FlagValue(trace.Flag)))
	script := p.completionScript(shell)
	if script == "" {
		return fmt.Errorf("unsupported shell %q: choose bash, elvish, fish, powershell or zsh", shell)
	}
	if _, err := io.WriteString(p.Stdout, script); err != nil {
		return err
	}
	return errShown
}

// completeCommand is what the scripts call: "whippet __complete WORD...", where the last word is the one under the
// cursor, possibly empty.
const completeCommand = "__complete"

// completion is one question of a shell.
type completion struct {
	p       Process
	ctx     context.Context
	app     *kong.Application
	options []string   // of the connection, as they were typed
	node    *kong.Node // the command so far
	given   []string   // its arguments before the word under the cursor
}

// complete prints the candidates for the last of words, one a line, each with a tab and its description. Nothing
// printed means that the shell should offer files.
func complete(ctx context.Context, p Process, app *kong.Application, words []string) {
	if len(words) == 0 {
		words = []string{""}
	}
	c := &completion{p: p, ctx: ctx, app: app, node: app.Node}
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
			f := flagNamed(c.node, name)
			c.option(f, word)
			if takesValue(f) && !given {
				pending = f
			}
		case len(word) > 1 && word[0] == '-':
			expanded, wants := expandGroup(c.node, word)
			for i, e := range expanded {
				name, _, _ := strings.Cut(e, "=")
				f := flagNamed(c.node, strings.TrimPrefix(name, "--"))
				if f == nil {
					f = flagShort(c.node, []rune(name)[1])
				}
				c.option(f, e)
				if wants && i == len(expanded)-1 {
					pending = f
				}
			}
		default:
			if child := childNamed(c.node, word); child != nil {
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
	if f != nil && isConnectionOption(f) {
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
	if c.p.Name != iggyName {
		commands = preferFeatured(commands)
	}
	for _, command := range commands {
		add(command.Name, command.Help)
	}
	if shown := shownArguments(c.node); len(c.given) == 0 && len(shown) > 0 && len(shown) < len(c.node.Positional) &&
		c.p.Name != iggyName && commandOf(c.node) != "topic create" {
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
	if Run(ctx, p) != exitOK || json.Unmarshal([]byte(out.String()), document) != nil {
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

// completionScript is that of a shell, for the name that the program was called by.
func (p *Process) completionScript(shell string) string {
	if p.Name == iggyName {
		return strings.ReplaceAll(completionScripts[shell], "whippet", iggyName)
	}
	return completionScripts[shell]
}

// completionScripts holds one script per shell; all of them ask the program itself.
var completionScripts = map[string]string{
	"bash": `# bash completion for whippet
_whippet() {
    local line word
    local -a words=()
    for word in "${COMP_WORDS[@]:1:COMP_CWORD}"; do
        IFS= read word <<<"$word" # without -r, to remove the backslashes of earlier completions
        words+=("$word")
    done
    COMPREPLY=()
    while IFS= read -r line; do
        printf -v word %q "${line%%$'\t'*}" # bash inserts a candidate as it is
        COMPREPLY+=("$word")
    done < <("${COMP_WORDS[0]}" __complete "${words[@]}" 2>/dev/null)
}
complete -o default -F _whippet whippet
`,
	"zsh": `#compdef whippet
_whippet() {
    local -a lines described
    local line name
    lines=("${(@f)$(${words[1]} __complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)}")
    for line in $lines; do
        name=${${line%%$'\t'*}//\\/\\\\}
        described+=("${name//:/\\:}:${line#*$'\t'}") # _describe ends a name at an unescaped colon
    done
    if (( ${#described} )); then
        _describe 'whippet' described
    else
        _files
    fi
}
if [[ $funcstack[1] == _whippet ]]; then
    _whippet "$@"
else
    compdef _whippet whippet
fi
`,
	"fish": `# fish completion for whippet
function __whippet_complete
    set -l words (commandline -opc)
    set -l found ($words[1] __complete $words[2..-1] (commandline -ct) 2>/dev/null)
    if test (count $found) -gt 0
        string join \n -- $found
    else
        __fish_complete_path (commandline -ct)
    end
end
complete -c whippet -f -a '(__whippet_complete)'
`,
	"powershell": `# PowerShell completion for whippet
Register-ArgumentCompleter -Native -CommandName whippet -ScriptBlock {
    param($wordToComplete, $commandAst, $cursorPosition)
    $words = @($commandAst.CommandElements | Select-Object -Skip 1 | ForEach-Object {
        if ($_ -is [System.Management.Automation.Language.StringConstantExpressionAst]) { $_.Value } else { $_.ToString() }
    })
    if ($wordToComplete -eq '') { $words += '""' }
    & $commandAst.CommandElements[0].ToString() __complete @words 2>$null | ForEach-Object {
        $name, $help = $_ -split "` + "`t" + `", 2
        if (-not $help) { $help = $name }
        $text = $name
        if ($name -notmatch '^(--)?[A-Za-z][A-Za-z0-9_-]*$') {
            $text = "'" + [System.Management.Automation.Language.CodeGeneration]::EscapeSingleQuotedStringContent($name) + "'"
        }
        [System.Management.Automation.CompletionResult]::new($text, $name, 'ParameterValue', $help)
    }
}
`,
	"elvish": `# elvish completion for whippet
use str
set edit:completion:arg-completer[whippet] = {|@words|
    (external $words[0]) __complete (all $words[1..]) 2>/dev/null | each {|line|
        put (str:split "\t" $line | take 1)
    }
}
`,
}

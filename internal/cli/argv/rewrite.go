package argv

import (
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Expand rewrites the short forms that the grammar cannot express, and reports whether a topic is given by its Kafka name.
func Expand(app *kong.Application, p core.Process) (args []string, byKafkaName bool, err error) {
	if args = p.Args; p.Name != core.IggyName {
		args = expandGroupAlias(app, args)
	}
	args = joinExpiry(app, ExpandShorts(app, expandPartitionsShort(app, args)))
	if err = waiveArguments(app, args); err == nil && p.Name != core.IggyName {
		args, byKafkaName = withKafkaName(app, args)
	}
	return args, byKafkaName, err
}

// GlobalShorts are the letters of global options.
var GlobalShorts = map[rune]string{
	'q': "quiet", 'd': "debug", 'u': "username", 'p': "password", 't': "token", 'n': "token-name",
}

// ExpandShorts turns the short forms of global options into the long ones, wherever the command that they stand
// in does not use the letter itself: in "-p secret message send -p 3", the first p is the password and the second
// one the partition. The order of the arguments does not change.
func ExpandShorts(app *kong.Application, args []string) []string {
	out := make([]string, 0, len(args)+4)
	node := app.Node
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch {
		case arg == "--":
			return append(out, args[i:]...)
		case strings.HasPrefix(arg, "--"):
			name, _, given := strings.Cut(arg[2:], "=")
			f := core.FlagNamed(node, name)
			if f != nil && f.IsBool() && core.IsConnectionOption(f) && !given && i+1 < len(args) && isTrueOrFalse(args[i+1]) {
				i++
				arg += "=" + args[i] // Iggy's CLI takes the value of such a flag as a word of its own
			}
			out = append(out, arg)
			if core.TakesValue(f) && !given && i+1 < len(args) {
				i++
				out = appendValue(out, args[i])
			}
		case len(arg) > 1 && arg[0] == '-':
			var more []string
			var wants bool
			more, wants = ExpandGroup(node, arg)
			out = append(out, more...)
			if wants && i+1 < len(args) {
				i++
				out = appendValue(out, args[i])
			}
		default:
			out = append(out, arg)
			if child := core.ChildNamed(node, arg); child != nil {
				node = child
			}
		}
	}
	return out
}

func isTrueOrFalse(word string) bool {
	return strings.EqualFold(word, "true") || strings.EqualFold(word, "false")
}

// negative matches a number or a duration with a minus sign.
var negative = regexp.MustCompile(`^-(\d|PT?\d)`)

// appendValue adds the value of the flag that ends args. It attaches a negative one, which the parser would take for another flag.
func appendValue(args []string, value string) []string {
	if !negative.MatchString(value) {
		return append(args, value)
	}
	flag := &args[len(args)-1]
	if strings.HasPrefix(*flag, "--") {
		*flag += "="
	}
	*flag += value
	return args
}

// ExpandGroup rewrites one argument of short flags ("-q", "-qu", "-uname"); wants tells that the next argument is
// the value of the last of them.
func ExpandGroup(node *kong.Node, arg string) (out []string, wants bool) {
	for letters := []rune(arg[1:]); len(letters) > 0; letters = letters[1:] {
		r, rest := letters[0], string(letters[1:])
		f, name := core.FlagShort(node, r), "-"+string(r)
		if f == nil {
			long, ok := GlobalShorts[r]
			if !ok {
				return append(out, "-"+string(letters)), false // unknown: the parser says so
			}
			f, name = core.FlagNamed(node, long), "--"+long
		}
		switch {
		case !core.TakesValue(f):
			out = append(out, name)
		case rest == "":
			return append(out, name), true
		case strings.HasPrefix(name, "--"):
			return append(out, name+"="+strings.TrimPrefix(rest, "=")), false
		default:
			return append(out, name+rest), false
		}
	}
	return out, false
}

// One Kafka topic name can replace the arguments <stream> <topic>. A command line has that form if it is one required argument short,
// so every command line that is complete with a stream keeps its meaning.

// argumentList is a command line after ExpandShorts, divided without parsing its values.
type argumentList struct {
	Node  *kong.Node
	words []int // the indexes of the command's arguments
	flags []int // the indexes of its flags, without their values
}

func Scan(app *kong.Application, args []string) argumentList {
	line, literal := argumentList{Node: app.Node}, false
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--" && core.PathOf(line.Node) == "whippet queue work": // the rest is another program's command line
			return line
		case arg == "--" && !literal:
			literal = true
		case len(arg) > 1 && arg[0] == '-' && !literal:
			line.flags = append(line.flags, i)
			f := core.FlagNamed(line.Node, strings.TrimPrefix(arg, "--"))
			if letters := []rune(arg); len(letters) == 2 {
				f = core.FlagShort(line.Node, letters[1])
			}
			if core.TakesValue(f) {
				i++
			}
		case core.ChildNamed(line.Node, arg) != nil:
			line.Node, line.flags = core.ChildNamed(line.Node, arg), nil
		default:
			line.words = append(line.words, i)
		}
	}
	return line
}

// withKafkaName adds a placeholder for the stream if the arguments have a Kafka name, and reports whether they do.
func withKafkaName(app *kong.Application, args []string) ([]string, bool) {
	line := Scan(app, args)
	wanted := slices.DeleteFunc(slices.Clone(line.Node.Positional), func(p *kong.Value) bool { return !p.Required })
	at := slices.IndexFunc(wanted, func(p *kong.Value) bool { return p.Name == "topic" }) - 1
	if last := len(wanted) - 1; at >= 0 && wanted[last].Name == "receipt" && len(line.words) > last {
		if _, err := wire.ParseReceipt(args[line.words[last-1]]); err == nil {
			line.words = line.words[:last] // the receipts begin in the place of the queue, and count as one argument
		}
	}
	if at < 0 || wanted[at].Name != "stream" || len(line.words) != len(wanted)-1 || !metadata.ValidKafkaName(args[line.words[at]]) {
		return args, false
	}
	for i, word := range line.words[at:] {
		if kind := wanted[at+1+i].Target.Kind(); (kind == reflect.Uint32 || kind == reflect.Uint64) && !core.IsDigits(args[word]) {
			return args, false // it is the last argument that is missing
		}
	}
	return slices.Insert(slices.Clone(args), line.words[at], metadata.KafkaStream), true
}

// expandPartitionsShort makes -p mean --partitions, as in rpk, if it has a number and "topic create" has only a Kafka name. Anywhere else
// it remains short for --password. It precedes ExpandShorts.
func expandPartitionsShort(app *kong.Application, args []string) []string {
	line := Scan(app, ExpandShorts(app, args))
	if core.PathOf(line.Node) != "whippet topic create" || len(line.words) > 1 {
		return args
	}
	args = slices.Clone(args)
	for i, arg := range args {
		value, short := strings.CutPrefix(arg, "-p")
		value = strings.TrimPrefix(value, "=")
		long := "--partitions=" + value
		if arg == "-p" && i+1 < len(args) {
			value, long = args[i+1], "--partitions"
		}
		if !short || !core.IsDigits(value) && value != "-1" {
			continue
		}
		// It must be a flag of the command: neither before its name, nor the value of another flag.
		prefix := ExpandShorts(app, args[:i+1])
		if before := Scan(app, prefix); before.Node == line.Node && slices.Contains(before.flags, len(prefix)-1) {
			args[i] = long
		}
	}
	return args
}

// joinExpiry makes one value of the words in "topic update STREAM TOPIC --message-expiry 1day 1hour", as Iggy's CLI does. Before the topic,
// such a word could be a name.
func joinExpiry(app *kong.Application, args []string) []string {
	line := Scan(app, args)
	if core.PathOf(line.Node) != "whippet topic update" || len(line.words) < 3 {
		return args
	}
	for _, flag := range line.flags {
		if flag < line.words[1] || !slices.Contains([]string{"--message-expiry", "-e", "--retention"}, args[flag]) {
			continue
		}
		end := min(flag+2, len(args))
		for slices.Contains(line.words, end) {
			end++
		}
		value := strings.Join(args[flag+1:end], " ")
		if _, err := units.ParseDuration(value); err == nil {
			return slices.Replace(slices.Clone(args), flag+1, end, value)
		}
	}
	return args
}

// expandGroupAlias makes g mean "group", as in rpk, in the command lines that "consumer-group" has never accepted and that cannot be an
// incomplete change: those with a subcommand that it lacks, and "list" without arguments.
func expandGroupAlias(app *kong.Application, args []string) []string {
	scan := func(args []string) argumentList { return Scan(app, ExpandShorts(app, args)) }
	for i, arg := range args {
		if arg != "g" || core.CommandOf(scan(args[:i+1]).Node) != "consumer-group" {
			continue
		}
		other := slices.Replace(slices.Clone(args), i, i+1, "group")
		if line := scan(other); core.CommandOf(line.Node) == "group list" && len(line.words) == 0 ||
			line.Node.Leaf() && slices.Contains([]string{"describe", "seek", "offset-delete"}, args[i+1]) {
			return other
		}
		break
	}
	return args
}

// Two arguments are a stream and a topic, so lists and patterns come by flag. A flag with the tag "selects" replaces the arguments.

// waiveArguments makes a command's arguments optional if a flag replaces them.
func waiveArguments(app *kong.Application, args []string) error {
	line := Scan(app, args)
	for _, i := range line.flags {
		name, _, _ := strings.Cut(args[i], "=")
		f := core.FlagNamed(line.Node, strings.TrimPrefix(name, "--"))
		if f == nil {
			f = core.FlagShort(line.Node, []rune(args[i])[1])
		}
		if f == nil || !f.Tag.Has("selects") {
			continue
		}
		if len(line.words) > 0 {
			return core.BadUsage("--%s replaces the arguments, but %q is one: separate names with commas, and quote a pattern",
				f.Name, args[line.words[0]])
		}
		for _, p := range line.Node.Positional {
			p.Required = false
		}
	}
	return nil
}

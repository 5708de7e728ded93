package hints

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/cli/argv"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/core"
)

// kafkaFlags has advice for flags of Kafka's scripts, kcat and rpk. The first row that has the flag and a prefix of the command applies.
var kafkaFlags = []struct{ command, flags, advice string }{
	{"topic consume", "-G", "Use --group."},
	{"topic consume", "--include --whitelist", "Use --regex."},
	{"topic consume", "-e --timeout-ms", "To stop at the current end, use --offset :end."},
	{"topic consume", "--property --formatter-property --formatter", `Use --format, such as -f '%p %o %k %v\n'.`},
	{"topic consume", "--pretty-print", "Each record is one line of JSON; to indent it, pipe it through jq."},
	{"topic consume", "--use-schema-registry", "Records are decoded if --schema-registry-url is set, and on a terminal also " +
		"with the built-in registry."},
	{"topic produce", "--schema --schema-id --schema-key-id", "Use --value-schema SUBJECT or --key-schema SUBJECT."},
	{"topic produce", "--property --reader-property", `For keys, use --key-separator, such as -K : or -K '\t'.`},
	{"topic produce", "-z --compression-codec", "Use --compression zstd or lz4."},
	{"topic describe", "-p -c -s --print-partitions --print-configs --print-summary", "Omit it: the summary, configs and partitions are " +
		"always shown."},
	{"topic list", "-d --detailed", `For partitions and replicas, use "whippet topic describe --regex '.*'".`},
	{"topic list", "-i --internal --exclude-internal", "Omit it: all topics are listed."},
	{"group seek", "--execute", "Omit it: the offsets are committed unless you pass --dry-run."},
	{"group seek", "--all-topics", "Omit it: without --topic, all of the group's topics are moved."},
	{"group seek", "--allow-new-topics", "Omit it: --topic may name a topic on which the group has no offsets."},
	{"group seek", "--export", "Use --dry-run --json, whose output --to-file reads."},
	{"group describe", "--all-groups", "Use --regex '.*'."},
	{"group describe", "--members --offsets --state --verbose", "Omit it: the state, members and offsets are always shown."},
	{"group seek", "-p --partition --partitions", "Select partitions with --topic TOPIC:0,1."},
	{"group offset-delete", "-p --partition --partitions", "Select partitions with --topic TOPIC:0,1."},
	{"topic create", "-p", "After two names, a stream and a topic, -p is --password. For several topics, use --topics A,B -p N."},
	{"user create", "-p --password-stdin", newPasswordHint},
	{"user password", "-p --new-password", newPasswordHint},
	{"bench", "-p", "-p is short for --password. Use --partitions."},
	{"group", "--group -g", "The group's name is an argument, without a flag."},
	{"topic", "--topic --entity-name", "The topic's name is an argument, without a flag."},
	{"", "--bootstrap-servers --broker-list --zookeeper -b", "Use --bootstrap-server."},
	{"", "--consumer.config --producer.config -F", "Use --command-config."},
	{"", "-X", "Use --command-config FILE, or --username and --password."},
	{"", "--user", "Use --username."},
	{"", "--format --output", "For JSON, use --json."},
	{"", "-p", "In this command, -p is short for --password."},
}

// kafkaFlagHint returns the advice for the flag that a parser's error names, or "".
func kafkaFlagHint(node *kong.Node, problem string) string {
	flag, unknown := strings.CutPrefix(problem, "unknown flag ")
	if problem == connect.ErrLonePassword.Error() {
		flag, unknown = "-p", true
	}
	flag, _, _ = strings.Cut(flag, ",")
	for _, row := range kafkaFlags {
		if unknown && strings.HasPrefix(core.PathOf(node)+" ", "whippet "+row.command) && slices.Contains(strings.Fields(row.flags), flag) {
			return row.advice
		}
	}
	return ""
}

// BlameShortFlag corrects the parser's error if a letter after the command was meant as a switch, as in rpk, but was read as a global
// flag with a value. That flag then lacks its value, or has taken the command's only argument.
func BlameShortFlag(node *kong.Node, args []string, err error) error {
	command := slices.IndexFunc(args, func(arg string) bool { return arg == node.Name || slices.Contains(node.Aliases, arg) })
	for _, letter := range "pdtn" {
		short, long := "-"+string(letter), argv.GlobalShorts[letter]
		lacksValue := strings.HasPrefix(err.Error(), "--"+long+": expected string value")
		tookTopic := letter == 'p' && core.CommandOf(node) == "topic describe" && MissingTopic.MatchString(err.Error())
		if (lacksValue || tookTopic) && node.Leaf() && core.FlagShort(node, letter) == nil && slices.Contains(args[command+1:], short) {
			return core.BadUsage("unknown flag %s, except as the global %[1]s %s (--%s)", short, core.FlagNamed(node, long).PlaceHolder, long)
		}
	}
	return err
}

const newPasswordHint = "Omit the flag: the new password is read from a prompt or standard input. -p is for your own login."

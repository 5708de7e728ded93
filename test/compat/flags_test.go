package compat

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli"
)

// A recording has no types, so a flag gets the first of these values that it accepts.
var flagValues = []string{"bash", "1", "1s", "a=b", "zstd", "doc.go", "stable"}

// requiredFlags completes the commands that were released with a required flag.
var requiredFlags = map[string][]string{
	"whippet backup recover":       {"--topic=t"},
	"whippet bench floor-server":   {"--data=d", "--ready-file=f"},
	"whippet consumer copy":        {"--to-kind=consumer"},
	"whippet consumer reset":       {"--first"},
	"whippet group offset-delete":  {"--topic=t"},
	"whippet kubernetes check":     {"--service=s"},
	"whippet kubernetes drain":     {"--nodes=1", "--prefix=p", "--service=s"},
	"whippet queue reset":          {"--first"},
	"whippet topic add-partitions": {"--num=1"},
	"whippet topic trim-prefix":    {"--offset=1"},
}

// selectingFlags replace the arguments of their commands.
var selectingFlags = map[string][]string{
	"whippet group delete":       {"regex"},
	"whippet group describe":     {"regex"},
	"whippet topic alter-config": {"from-factor"},
	"whippet topic consume":      {"regex", "topic", "topics"},
	"whippet topic create":       {"topic", "topics"},
	"whippet topic delete":       {"regex", "topic", "topics"},
	"whippet topic describe":     {"regex", "topic", "topics"},
}

// finalFlags print something in place of running the command.
var finalFlags = []string{"help", "version", "generate"}

// TestReleasedFlagsParse passes each released flag to the parser that the binary uses: in each spelling, and in each position after the
// command that declares it. That parser is built for one command line, so the full grammar says too little about it.
func TestReleasedFlagsParse(t *testing.T) {
	t.Parallel()
	parsed := map[string]error{}
	eachRelease(t, func(t *testing.T, dir string) {
		r := releasedCLI{t, parseSurface(string(readFile(t, filepath.Join(dir, "commands.txt")))), parsed}
		globals := r.flags("whippet", "whippet version")
		commands := slices.Sorted(maps.Keys(r.syntax))
		for i, command := range commands {
			if i+1 == len(commands) || !strings.HasPrefix(commands[i+1], command+" ") {
				r.checkCommand(command, globals)
			}
		}
	})
	t.Logf("%d command lines", len(parsed))
}

type releasedCLI struct {
	t      *testing.T
	syntax surface
	parsed map[string]error // by command line; most are the same in all releases
}

type releasedFlag struct {
	name  string
	value string // empty if it takes none
}

func (r releasedCLI) checkCommand(command string, globals []releasedFlag) {
	if err := r.parse(command, r.words(command), 0, nil); err != nil {
		r.t.Error(err)
	}
	var ordinary []releasedFlag // they are passed together, which keeps the test quick
	for _, f := range globals {
		if !slices.Contains(finalFlags, f.name) {
			ordinary = append(ordinary, f)
		} else if command == "whippet topic get" {
			r.checkPositions(command, 0, f)
		}
	}
	r.checkPositions(command, 0, ordinary...)
	path := strings.Fields(command)
	for depth := 1; depth < len(path); depth++ {
		for _, f := range r.flags(strings.Join(path[:depth+1], " "), command) {
			r.checkPositions(command, depth, f)
		}
	}
}

// checkPositions inserts flags at each position of a command line from the given one on.
func (r releasedCLI) checkPositions(command string, from int, flags ...releasedFlag) {
	path, words := strings.Fields(command), r.words(command, flags...)
	for at := from; at <= len(words); at++ {
		var long, short, meant []string
		scope := r.syntax[strings.Join(path[:min(at+1, len(path))], " ")] // a letter's meaning depends on the command before it
		for _, f := range flags {
			value := strings.Fields(f.value)
			long = append(append(long, strings.TrimSuffix("--"+f.name+"="+f.value, "="), "--"+f.name), value...)
			for _, entry := range scope {
				if letter, ok := strings.CutSuffix(entry, "="+f.name); ok && len(letter) == 2 {
					short, meant = append(append(short, letter), value...), append(meant, f.name)
				}
			}
		}
		err := r.parse(command, words, at, long)
		if len(short) > 0 {
			err = errors.Join(err, r.parse(command, words, at, short, meant...))
		}
		if err != nil {
			r.t.Error(err)
		}
	}
}

// flags lists those that owner declares, each with a value that command accepts.
func (r releasedCLI) flags(owner, command string) (flags []releasedFlag) {
	for _, entry := range r.syntax[owner] {
		long, isLong := strings.CutPrefix(entry, "--")
		name, choice, takesValue := strings.Cut(long, "=")
		if !isLong || choice != "" {
			continue
		}
		f := releasedFlag{name: name}
		if takesValue {
			values := append(r.valuesOf(owner, entry), flagValues...)
			accepted := slices.IndexFunc(values, func(value string) bool {
				return r.parse(command, r.words(command, f), strings.Count(owner, " "), []string{entry + value}) == nil
			})
			f.value = values[max(accepted, 0)] // if there is none, the check reports the error
		}
		flags = append(flags, f)
	}
	return flags
}

// valuesOf returns what follows a prefix in the recorded entries of a command.
func (r releasedCLI) valuesOf(command, prefix string) (values []string) {
	for _, entry := range r.syntax[command] {
		if value, ok := strings.CutPrefix(entry, prefix); ok && value != "" {
			values = append(values, value)
		}
	}
	return values
}

// words returns a command with the arguments that it requires beside the flags.
func (r releasedCLI) words(command string, flags ...releasedFlag) []string {
	words := strings.Fields(command)[1:]
	if slices.ContainsFunc(flags, func(f releasedFlag) bool { return slices.Contains(selectingFlags[command], f.name) }) {
		return words
	}
	required, err := strconv.Atoi(r.valuesOf(command, "arguments=")[0])
	must(r.t, err)
	for i := range required {
		words = append(words, append(r.valuesOf(command, fmt.Sprintf("argument%d=", i+1)), "1")[0])
	}
	return words
}

// parse checks that a command with flags at a position selects that command, and sets the flags that were meant.
func (r releasedCLI) parse(command string, words []string, at int, flags []string, meant ...string) error {
	args := slices.Concat(words[:at], flags, words[at:])
	key := fmt.Sprint(args, meant)
	if err, ok := r.parsed[key]; ok {
		return err
	}
	selected, given, err := cli.Parse(args)
	if required := requiredFlags[command]; err != nil && required != nil {
		selected, given, err = cli.Parse(append(args, required...))
	}
	if err == nil && (selected != command || slices.ContainsFunc(meant, func(name string) bool { return !slices.Contains(given, name) })) {
		err = fmt.Errorf("parsed as %q with the flags %q, want %q", selected, given, meant)
	}
	if err != nil {
		err = fmt.Errorf("%w: whippet %s", err, strings.Join(args, " "))
	}
	r.parsed[key] = err
	return err
}

package config

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
)

// reportMisnamed reports the variables that were meant as settings but that a node does not read: a dotted key, a name in lower case,
// the syntax of another shell and, in .env, a name without the prefix. They are not applied, because an upgrade would then change a node.
func (l *loader) reportMisnamed() {
	for _, name := range slices.Sorted(maps.Keys(l.environment)) {
		line, inFile := l.inDotenv[name]
		if strings.HasPrefix(name, ours) || strings.HasPrefix(name, theirs) || strings.HasPrefix(name, kafkaPrefix) {
			continue // the unknown ones have their own warnings
		}
		word := strings.Trim(name[strings.LastIndexAny(name, " \t:")+1:], `"'`) // of "set NAME", "- NAME" or "$env:NAME"
		upper := strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(word))
		bare := strings.TrimPrefix(strings.TrimPrefix(upper, ours), theirs)
		dotted := strings.Contains(word, ".")
		if !dotted && bare == upper && (!inFile || word == "PATH") {
			continue // it belongs to another program
		}
		text, args := "environment variable ignored: ", []any{"variable", word}
		if inFile {
			text, args = "line of .env ignored: ", append(args, "line", line)
		}
		remedy := "write " + ours + bare + "=VALUE"
		equivalent, ofKafka := kafkaEquivalent(word)
		inEffect := strings.EqualFold(fmt.Sprint(l.merged[strings.ToLower(word)]), l.environment[name])
		switch known := Configures(ours + bare); {
		case l.environment[ours+bare]+l.environment[theirs+bare] != "":
		case known && dotted && !inEffect && securityKey.MatchString(flatten(bare)):
			l.problem(&Problem{Key: word, Where: l.dotenvPlace(name),
				Takes: "is not read as a variable, so the node could run unprotected: " + remedy})
		case known:
			l.rep.note(slog.LevelWarn, text+remedy, args...)
		case ofKafka && dotted:
			l.rep.note(slog.LevelWarn, text+"it is a property of Apache Kafka", append(args, "use", equivalent)...)
		case bare != upper || dotted && len(nearest(strings.ToLower(word), l.names(), 1)) > 0:
			l.rep.note(slog.LevelWarn, text+"\"whippet server --list-config-env-vars\" prints the valid names", args...)
		}
	}
}

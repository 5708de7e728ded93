package topiccmd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
)

// nameList has the names of a repeatable flag, without duplicates.
type nameList []string

// Decode adds comma-separated names.
func (l *nameList) Decode(ctx *kong.DecodeContext) error {
	text, err := core.PopText(ctx.Scan)
	names := units.SplitList(text)
	if err == nil && len(names) == 0 {
		return errors.New("the list is empty")
	}
	*l = core.Distinct(append(*l, names...))
	return err
}

type topicsFlag struct {
	Topics nameList `name:"topics" aliases:"topic" selects:"" xor:"selection" placeholder:"A,B" help:"Several topics, in place of the argument."`
}

// topicSelection selects topics by their Kafka names.
type topicSelection struct {
	topicsFlag     `embed:""`
	core.RegexFlag `embed:""`
}

func (s topicSelection) byFlag() bool { return len(s.Topics) > 0 || s.Regex.Given() }

// selectNames connects, and returns the names that the flags select, or else the argument.
func (s topicSelection) selectNames(inv *core.Invocation, argument string) (names []string, _ error) {
	conn, err := inv.Connect()
	switch {
	case err != nil:
		return nil, err
	case !s.byFlag():
		return []string{argument}, nil
	case !s.Regex.Given():
		return s.Topics, nil
	}
	all, err := conn.KafkaTopics(inv.Ctx)
	if err != nil {
		return nil, core.Failed(core.NeedsKafkaNames(err), "list the topics")
	}
	for _, t := range all {
		if s.Regex.Matches(t.Name) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil, s.Regex.NoMatch("topic")
	}
	return names, nil
}

// partitionIDs are the partitions of a repeatable flag, without duplicates.
type partitionIDs []uint32

// Decode refuses an empty list, as from an unset variable, which would otherwise select all partitions.
func (p *partitionIDs) Decode(ctx *kong.DecodeContext) error {
	text, err := core.PopText(ctx.Scan)
	if err != nil {
		return err
	}
	words := units.SplitList(text)
	for _, word := range words {
		id, err := strconv.ParseUint(word, 10, 32)
		if err != nil {
			return fmt.Errorf("expected partition IDs such as 0,2, got %q", text)
		}
		if !slices.Contains(*p, uint32(id)) {
			*p = append(*p, uint32(id))
		}
	}
	if len(words) == 0 {
		return errors.New("the list is empty; to select all partitions, omit the flag")
	}
	return nil
}

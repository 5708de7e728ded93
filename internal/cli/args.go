package cli

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/wire"
)

// ident is a stream, topic, group or user on the command line: digits are an id until invocation.resolve finds that they are a name.
type ident struct {
	wire.Identifier
	text string // as it was typed
	// kafkaName is set for a topic that was given by that name. Messages then mention no stream.
	kafkaName string
}

// Decode parses the argument.
func (i *ident) Decode(ctx *kong.DecodeContext) error {
	text, err := popText(ctx.Scan)
	if err != nil {
		return err
	}
	return i.parse(text)
}

func (i *ident) parse(text string) error {
	id, err := wire.ParseIdentifier(text)
	if err != nil {
		return fmt.Errorf("invalid ID or name %q: a name must be 1 to 255 bytes", text)
	}
	i.Identifier, i.text = id, text
	return nil
}

// name is what the client takes.
func (i ident) name() string { return clientName(i.Identifier) }

// clientName spells an identifier for the client.
func clientName(i wire.Identifier) string {
	if id, ok := i.Number(); ok {
		return client.ID(id)
	}
	return i.String()
}

// newName is a name that something is given; digits are a name too.
type newName string

// Decode checks the argument, because a server says no more of a name it does not take than that it could not read the
// request.
func (n *newName) Decode(ctx *kong.DecodeContext) error {
	text, err := popText(ctx.Scan)
	if err != nil {
		return err
	}
	if err := wire.ValidateName(text); err != nil {
		return fmt.Errorf("invalid name %q: must be 1 to 255 bytes of UTF-8, got %d", text, len(text))
	}
	*n = newName(text)
	return nil
}

// decodeText takes an argument byte for byte. Kong's own mapper takes it through JSON, which replaces every byte that is not UTF-8 with
// U+FFFD, so an altered message would be sent and acknowledged.
func decodeText(ctx *kong.DecodeContext, target reflect.Value) error {
	text, err := popText(ctx.Scan)
	if err == nil {
		target.SetString(choice(ctx.Value, text))
	}
	return err
}

// choice returns the spelling that the grammar has for a value of an enumeration, or else text. Case does not matter, nor - for _.
func choice(v *kong.Value, text string) string {
	if v.Enum == "" || v.EnumMap()[text] {
		return text
	}
	for _, word := range v.EnumSlice() {
		if sameKeyword(word, text) {
			return word
		}
	}
	return text
}

func sameKeyword(a, b string) bool {
	return strings.ReplaceAll(units.Keyword(a), "-", "_") == strings.ReplaceAll(units.Keyword(b), "-", "_")
}

// decodeDuration reads a flag of type [time.Duration] like every other duration.
func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	text, err := popText(ctx.Scan)
	if err != nil {
		return err
	}
	d, err := units.ParseInterval(text)
	target.SetInt(int64(d))
	return err
}

// boolMapper reads the value of --flag=VALUE like every other boolean.
type boolMapper struct{}

// IsBool implements kong.BoolMapper.
func (boolMapper) IsBool() bool { return true }

// Decode implements kong.Mapper.
func (boolMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) (err error) {
	on := true
	if ctx.Scan.Peek().Type == kong.FlagValueToken {
		on, err = units.ParseBool(fmt.Sprint(ctx.Scan.Pop().Value))
	}
	target.SetBool(on)
	return err
}

// boolVariable reads an environment variable, which is false if it is empty.
func (inv *invocation) boolVariable(name string) (bool, error) {
	on, err := units.ParseBool(cmp.Or(inv.Getenv(name), "false"))
	if err != nil {
		return false, badUsage("%s: %v", name, err)
	}
	return on, nil
}

// moment is a point in time in microseconds since 1970.
type moment uint64

// Decode parses the argument.
func (m *moment) Decode(ctx *kong.DecodeContext) error {
	text, err := popText(ctx.Scan)
	if err != nil {
		return err
	}
	us, err := units.ParseTime(text, time.Now())
	*m = moment(us)
	return err
}

func popText(scan *kong.Scanner) (text string, err error) {
	if text, ok := scan.Peek().Value.(string); ok {
		_, err = scan.PopValue("string")
		return text, err
	}
	err = scan.PopValueInto("string", &text) // from a context file, which has other kinds too
	return text, err
}

// streamArg is the first argument of commands about a stream.
type streamArg struct {
	Stream ident `arg:"" name:"stream" help:"Stream ID or name."`
}

// topicArgs are the first arguments of commands about a topic.
type topicArgs struct {
	streamArg `embed:""`
	Topic     ident `arg:"" name:"topic" help:"Topic ID or name. If no optional argument follows, a Kafka topic name can replace <stream> <topic>."`
}

func (t topicArgs) String() string {
	if t.Topic.kafkaName != "" {
		return "topic " + t.Topic.kafkaName
	}
	return fmt.Sprintf("topic %s of stream %s", t.Topic, t.Stream)
}

// path names the topic in a message, in the form in which it was given.
func (t topicArgs) path() string { return cmp.Or(t.Topic.kafkaName, t.streamPath()) }

// streamPath returns "stream/topic".
func (t topicArgs) streamPath() string { return t.Stream.String() + "/" + t.Topic.String() }

// plural writes "1 partition" or "3 partitions".
func plural[N uint32 | uint64](n N, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// partitionIDs are the partitions of a repeatable flag, without duplicates.
type partitionIDs []uint32

// Decode refuses an empty list, as from an unset variable, which would otherwise select all partitions.
func (p *partitionIDs) Decode(ctx *kong.DecodeContext) error {
	text, err := popText(ctx.Scan)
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

// optionPairs are repeated --set KEY=VALUE flags.
type optionPairs []string

// Decode adds the pairs of one flag. As in kafka-configs.sh, commas may separate pairs, and brackets may enclose a value with commas.
func (p *optionPairs) Decode(ctx *kong.DecodeContext) error {
	text, err := popText(ctx.Scan)
	var pairs []string
	for i, piece := range strings.Split(text, ",") {
		if i == 0 || strings.Contains(piece, "=") {
			pairs = append(pairs, piece)
		} else {
			pairs[len(pairs)-1] += "," + piece
		}
	}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		if value = strings.TrimSpace(value); strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]") {
			pair = key + "=" + value[1:len(value)-1]
		}
		*p = append(*p, pair)
	}
	return err
}

func (p optionPairs) options() (wire.Options, error) {
	var o wire.Options
	for _, pair := range p {
		key, value, ok := strings.Cut(pair, "=")
		key, value = units.Keyword(key), strings.TrimSpace(value)
		switch {
		case !ok:
			return nil, badUsage("--set %q is not KEY=VALUE", pair)
		case key == "" || len(key) > 255:
			return nil, badUsage("--set %q: the key must be 1 to 255 bytes", pair)
		case value == "" || len(value) > 255:
			return nil, badUsage("--set %q: the value must be 1 to 255 bytes", pair)
		}
		o = o.Set(key, units.OptionValue(key, value))
	}
	return o, nil
}

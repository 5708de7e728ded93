package core

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/wire"
)

// Ident is a stream, topic, group or user on the command line: digits are an id until invocation.resolve finds that they are a name.
type Ident struct {
	wire.Identifier
	Typed string // as it was typed
	// KafkaName is set for a topic that was given by that name. Messages then mention no stream.
	KafkaName string
}

// Decode parses the argument.
func (i *Ident) Decode(ctx *kong.DecodeContext) error {
	text, err := PopText(ctx.Scan)
	if err != nil {
		return err
	}
	return i.Parse(text)
}

func (i *Ident) Parse(text string) error {
	id, err := wire.ParseIdentifier(text)
	if err != nil {
		return fmt.Errorf("invalid ID or name %q: a name must be 1 to 255 bytes", text)
	}
	i.Identifier, i.Typed = id, text
	return nil
}

// Name is what the client takes.
func (i Ident) Name() string { return ClientName(i.Identifier) }

// ClientName spells an identifier for the client.
func ClientName(i wire.Identifier) string {
	if id, ok := i.Number(); ok {
		return client.ID(id)
	}
	return i.String()
}

// NewName is a name that something is given; digits are a name too.
type NewName string

// Decode checks the argument, because a server says no more of a name it does not take than that it could not read the
// request.
func (n *NewName) Decode(ctx *kong.DecodeContext) error {
	text, err := PopText(ctx.Scan)
	if err != nil {
		return err
	}
	if err := wire.ValidateName(text); err != nil {
		return fmt.Errorf("invalid name %q: must be 1 to 255 bytes of UTF-8, got %d", text, len(text))
	}
	*n = NewName(text)
	return nil
}

// Choice returns the spelling that the grammar has for a value of an enumeration, or else text. Case does not matter, nor - for _.
func Choice(v *kong.Value, text string) string {
	if v.Enum == "" || v.EnumMap()[text] {
		return text
	}
	for _, word := range v.EnumSlice() {
		if SameKeyword(word, text) {
			return word
		}
	}
	return text
}

// SameKeyword ignores case, and the difference between "-" and "_".
func SameKeyword(a, b string) bool {
	return strings.ReplaceAll(units.Keyword(a), "-", "_") == strings.ReplaceAll(units.Keyword(b), "-", "_")
}

// BoolVariable reads an environment variable, which is false if it is empty.
func (inv *Invocation) BoolVariable(name string) (bool, error) {
	on, err := units.ParseBool(cmp.Or(inv.Getenv(name), "false"))
	if err != nil {
		return false, BadUsage("%s: %v", name, err)
	}
	return on, nil
}

// Moment is a point in time in microseconds since 1970.
type Moment uint64

// Decode parses the argument.
func (m *Moment) Decode(ctx *kong.DecodeContext) error {
	text, err := PopText(ctx.Scan)
	if err != nil {
		return err
	}
	us, err := units.ParseTime(text, time.Now())
	*m = Moment(us)
	return err
}

// PopText takes the next value as text, byte for byte.
func PopText(scan *kong.Scanner) (text string, err error) {
	if text, ok := scan.Peek().Value.(string); ok {
		_, err = scan.PopValue("string")
		return text, err
	}
	err = scan.PopValueInto("string", &text) // from a context file, which has other kinds too
	return text, err
}

// StreamArg is the first argument of commands about a stream.
type StreamArg struct {
	Stream Ident `arg:"" name:"stream" help:"Stream ID or name."`
}

// TopicArgs are the first arguments of commands about a topic.
type TopicArgs struct {
	StreamArg `embed:""`
	Topic     Ident `arg:"" name:"topic" help:"Topic ID or name. If no optional argument follows, a Kafka topic name can replace <stream> <topic>."`
}

func (t TopicArgs) String() string {
	if t.Topic.KafkaName != "" {
		return "topic " + t.Topic.KafkaName
	}
	return fmt.Sprintf("topic %s of stream %s", t.Topic, t.Stream)
}

// Path names the topic in a message, in the form in which it was given.
func (t TopicArgs) Path() string { return cmp.Or(t.Topic.KafkaName, t.StreamPath()) }

// StreamPath returns "stream/topic".
func (t TopicArgs) StreamPath() string { return t.Stream.String() + "/" + t.Topic.String() }

// OptionPairs are repeated --set KEY=VALUE flags.
type OptionPairs []string

// Decode adds the pairs of one flag. As in kafka-configs.sh, commas may separate pairs, and brackets may enclose a value with commas.
func (p *OptionPairs) Decode(ctx *kong.DecodeContext) error {
	text, err := PopText(ctx.Scan)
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

func (p OptionPairs) Options() (wire.Options, error) {
	var o wire.Options
	for _, pair := range p {
		key, value, ok := strings.Cut(pair, "=")
		key, value = units.Keyword(key), strings.TrimSpace(value)
		switch {
		case !ok:
			return nil, BadUsage("--set %q is not KEY=VALUE", pair)
		case key == "" || len(key) > 255:
			return nil, BadUsage("--set %q: the key must be 1 to 255 bytes", pair)
		case value == "" || len(value) > 255:
			return nil, BadUsage("--set %q: the value must be 1 to 255 bytes", pair)
		}
		o = o.Set(key, units.OptionValue(key, value))
	}
	return o, nil
}

// Named returns the identifier of a name, which may consist of digits.
func Named(name string) Ident { return Ident{Identifier: wire.Name(name), Typed: name} }

// ListMode is the flag of every list.
type ListMode struct {
	Mode string `name:"list-mode" short:"l" enum:"table,list" default:"table" help:"Output format: table, or list (one record per line, fields separated by |)."`
}

func (l ListMode) List() bool { return l.Mode == "list" }

func (i Ident) Denotes(id uint32, name string) bool {
	return i.Identifier == wire.ID(id) || i.Identifier == wire.Name(name)
}

// LogEnds are the words of Whippet, rpk and Kafka for the two ends of a log.
var LogEnds = map[string]wire.SeekTarget{
	"start": wire.SeekStart, "earliest": wire.SeekStart, "first": wire.SeekStart, "beginning": wire.SeekStart,
	"end": wire.SeekEnd, "latest": wire.SeekEnd, "last": wire.SeekEnd,
}

// ParseOffset reads the offset of the next message, or a word for one end of the log.
func ParseOffset(flag, text string) (wire.SeekTarget, int64, error) {
	if end, ok := LogEnds[units.Keyword(text)]; ok {
		return end, 0, nil
	}
	offset, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || offset < 0 {
		return 0, 0, BadUsage("%s must be an offset, earliest or latest, got %q", flag, text)
	}
	return wire.SeekOffset, offset, nil
}

// Object returns the topic for a pin.
func (t TopicArgs) Object() wire.Object {
	return wire.Object{Kind: wire.ObjectTopic, Stream: t.Stream.Identifier, Topic: t.Topic.Identifier}
}

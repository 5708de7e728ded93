package metadata

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// NativeTopicTag is a private tagged field of Kafka's Metadata. In a request it asks for each topic's [NativeTopic]. In a topic of the
// response it holds that, or nothing if the user may not read the topic. In the response itself it lists the streams without topics.
const NativeTopicTag = 0x5748

// nativeOptions are the topic options that no Kafka config expresses, and that apply to any cluster.
var nativeOptions = []string{
	wire.OptCompression, wire.OptMaxTopicSize, wire.OptDurability, wire.OptConsumerOffsetDurability, wire.OptMessagesRequiredToSave,
	wire.OptSizeRequiredToSave, wire.OptPreallocateSegments, OptResizePolicy,
}

// NativeTopic is what Iggy's clients see of a topic and Kafka's do not. A mirror reads it from a Whippet source.
type NativeTopic struct {
	Stream, Name string
	// Options are those that were set, sorted by key.
	Options wire.Options
	// Groups are the names of its consumer groups.
	Groups []string
}

// Append encodes the tagged field.
func (n *NativeTopic) Append(dst []byte) []byte {
	return appendNames(appendOptions(appendText(appendText(dst, n.Stream), n.Name), onlyNative(n.Options)), n.Groups)
}

// DecodeNativeTopic reads and validates the tagged field. It ignores the options and trailing fields of later releases.
func DecodeNativeTopic(field []byte) (*NativeTopic, error) {
	r := newReader(field)
	n := &NativeTopic{Stream: r.name(), Name: r.name()}
	for _, o := range onlyNative(r.options()) {
		if value, err := parseTopicOption(o); err != nil {
			r.Failf("invalid value of %s", o.Key)
		} else if value.Kind != 0 {
			n.Options = n.Options.Set(o.Key, value)
		}
	}
	if n.Groups = r.names(); !r.OK() {
		return nil, fmt.Errorf("malformed description of a Whippet topic: %w", r.Err())
	}
	return n, nil
}

// EncodeEmptyStreams returns the tagged field of a response.
func EncodeEmptyStreams(names []string) []byte { return appendNames(nil, names) }

// DecodeEmptyStreams is the inverse of EncodeEmptyStreams.
func DecodeEmptyStreams(field []byte) ([]string, error) {
	r := newReader(field)
	if names := r.names(); r.OK() {
		return names, nil
	}
	return nil, fmt.Errorf("malformed list of Whippet streams: %w", r.Err())
}

// MatchesStream reports whether the mirror's patterns select a whole stream. [KafkaStream] is created on demand, and never matches.
func (m *Mirror) MatchesStream(name string) bool {
	return name != KafkaStream && m.MatchesTopic(NaturalKafkaName(name, ""))
}

func onlyNative(options wire.Options) wire.Options {
	return slices.DeleteFunc(options.Clone(), func(o wire.Option) bool { return !slices.Contains(nativeOptions, o.Key) })
}

// AddToCreation gives a new topic the names and options. Options that its configs imply take precedence.
func (n *NativeTopic) AddToCreation(op *CreateMirrorTopic) {
	op.Stream, op.Name = n.Stream, n.Name
	for _, o := range n.Options {
		if _, set := op.Options.Get(o.Key); !set {
			op.Options = op.Options.Set(o.Key, o.Value)
		}
	}
	// Only a change of configs can combine a size limit with larger segments, so that is left to AddToChange.
	_, chosen := op.Options.Get(wire.OptSegmentSize)
	if values := wire.TopicOptionsOf(op.Options, nil); chosen && values.MaxTopicSize < values.SegmentSize {
		op.Options = op.Options.Delete(wire.OptMaxTopicSize)
	}
	sortOptions(op.Options)
}

// AddToChange sets or resets the options that can change after a topic's creation.
func (n *NativeTopic) AddToChange(op *ConfigureKafkaTopic) {
	for _, spec := range (OptionView{}).Catalog(wire.ScopeTopic) {
		if spec.Flags&command.OptionUpdatable == 0 || !slices.Contains(nativeOptions, spec.Key) {
			continue
		}
		if value, set := n.Options.Get(spec.Key); set {
			op.Set = op.Set.Set(spec.Key, value)
		} else {
			op.Reset = op.Reset.Set(spec.Key, wire.Value{Kind: spec.Kind, Data: spec.Default})
		}
	}
	sortOptions(op.Set)
	sortOptions(op.Reset)
}

package conformance

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// A topic with too many partitions, or with a size limit below its segment size, is rejected and not created.
func TestH01RefusedTopics(t *testing.T) {
	each(t, func(s *Session) {
		stream := s.NewStream()
		s.Refused(wire.ErrTooManyPartitions).CreateTopic(stream, "many", 1001, nil)
		s.Refused(wire.ErrInvalidTopicSize).CreateTopic(stream, "small", 1,
			map[string]string{"max_topic_size": "1048576", "segment_size": "2097152"})
		s.Is("topics", len(s.GetTopics(stream)), 0)
	})
}

// keepCompression is what an update on the command line cannot leave out.
func (s *Session) keepCompression(options map[string]string) map[string]string {
	if speaks012(s.tool) { // where it is fixed at creation
		return options
	}
	options = maps.Clone(options)
	options["compression_algorithm"] = "none"
	return options
}

// An update that lowers the size limit below an explicit segment size is rejected.
func TestH02SmallLimit(t *testing.T) {
	each(t, func(s *Session) {
		stream, topic := s.NewStream(), "events"
		s.CreateTopic(stream, topic, 1, map[string]string{"max_topic_size": "4194304", "segment_size": "2097152"})
		s.Refused(wire.ErrInvalidTopicSize).UpdateTopic(stream, topic, topic, s.keepCompression(map[string]string{"max_topic_size": "2097151"}))
		s.UpdateTopic(stream, topic, topic, s.keepCompression(map[string]string{"max_topic_size": "2097152"}))
		s.Is("limit", s.GetTopic(stream, topic).MaxSize, 2_097_152)
	})
}

// Fetching a topic returns the values of the latest update.
func TestH03UpdatedValues(t *testing.T) {
	each(t, func(s *Session) {
		stream, topic := s.NewTopic(1)
		for _, set := range []map[string]string{
			{"message_expiry": "60000000", "max_topic_size": "2000000000"}, {"message_expiry": "120000000", "max_topic_size": "3000000000"},
		} {
			s.UpdateTopic(stream, topic, topic, s.keepCompression(set))
			got := s.GetTopic(stream, topic)
			for key, value := range set {
				s.Is(key, got.Options[key], Option{value, true})
			}
		}
	})
}

// A topic that requests the server's default for an option gets that default.
func TestH04Defaults(t *testing.T) {
	each(t, func(s *Session) {
		got := s.CreateTopic(s.NewStream(), "events", 1, map[string]string{"max_topic_size": "0", "segment_size": "0"})
		s.Is("limit", got.MaxSize, uint64(1<<64-1))
		if s.tool != "cli" { // it prints options that the user set
			s.Is("segment size", got.Options["segment_size"].Value, "1073741824")
		}
	})
}

// Adding or deleting zero partitions, or more than 1000 at once, is rejected.
func TestH05CountOfPartitions(t *testing.T) {
	each(t, func(s *Session) {
		stream, topic := s.NewTopic(1)
		for _, count := range []uint32{0, 1001} {
			s.Refused(wire.ErrTooManyPartitions).CreatePartitions(stream, topic, count)
			s.Refused(wire.ErrTooManyPartitions).DeletePartitions(stream, topic, count)
		}
		s.Is("partitions", s.GetTopic(stream, topic).Partitions, 1)
	})
}

// Deleting more partitions than the topic has is rejected, even if it has none.
func TestH06MorePartitionsThanThere(t *testing.T) {
	each(t, func(s *Session) {
		for _, partitions := range []uint32{2, 0} {
			stream, topic := s.NewTopic(partitions)
			s.Refused(wire.ErrInvalidPartitionsCount).DeletePartitions(stream, topic, partitions+1)
			s.Is("partitions", s.GetTopic(stream, topic).Partitions, partitions)
		}
	})
}

// Listing the topics of a nonexistent stream returns an empty list, not an error.
func TestH07TopicsOfMissingStream(t *testing.T) {
	each(t, func(s *Session) { s.Is("topics", len(s.GetTopics(missing)), 0) })
}

// The catalog of topic options gives each key with its type and description. Protocol 0.11 has no options of streams and users.
func TestH08Catalogue(t *testing.T) {
	each(t, func(s *Session) {
		want := map[string]string{
			"compression_algorithm": "string", "message_expiry": "uint64", "max_topic_size": "uint64", "segment_size": "uint64",
			"durability": "string", "consumer_offset_durability": "string", "messages_required_to_save": "uint32",
			"size_of_messages_required_to_save": "uint64", "preallocate_segments": "bool",
		}
		streams, users := 0, 0
		if s.transport == "http" || speaks012(s.tool) { // HTTP serves the catalog of both protocol versions
			want["name"], want["partition_resize_policy"], want["replication_factor"] = "string", "string", "uint32"
			want["kafka_name"], want["compression.type"] = "string", "string"
			for _, key := range []string{
				"cleanup.policy", "delete.retention.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio", "min.compaction.lag.ms", "segment.ms",
				"local.retention.bytes", "local.retention.ms", "remote.log.copy.disable", "remote.log.delete.on.disable", "remote.storage.enable",
				"write.caching",
			} {
				want[key] = "string"
			}
			streams, users = 5, 2
		}
		got := map[string]string{}
		for _, o := range s.DescribeOptions("topic") {
			if got[o.Key] = o.Kind; o.Description == "" {
				s.Errorf("%s has no description", o.Key)
			}
		}
		s.Is("options", got, want)
		s.Is("options of streams", len(s.DescribeOptions("stream")), streams)
		s.Is("options of users", len(s.DescribeOptions("user")), users)
	})
}

// Options apply only to the topic on which they were set.
func TestH09OwnSettings(t *testing.T) {
	each(t, func(s *Session) {
		stream := s.NewStream()
		set := map[string]string{"segment_size": "1048576", "messages_required_to_save": "7", "durability": "replicated"}
		s.CreateTopic(stream, "one", 1, set)
		s.CreateTopic(stream, "other", 1, nil)
		one, other := s.GetTopic(stream, "one").Options, s.GetTopic(stream, "other").Options
		for key, value := range set {
			s.Is(key, one[key], Option{value, true})
			if other[key].Value == value {
				s.Errorf("the other topic has %s, too", key)
			}
		}
	})
}

// Segments roll at the topic's own segment size.
func TestH10SegmentSize(t *testing.T) {
	each(t, func(s *Session) {
		stream, topic := s.NewStream(), "events"
		s.CreateTopic(stream, topic, 1, map[string]string{"segment_size": "1048576"})
		part := Texts(strings.Repeat("x", 400_000))
		for sent, segments := range []uint32{1, 1, 1, 2, 2, 2, 3} {
			s.Send(stream, topic, 0, part...)
			s.Eventually("the counters", func() bool { return s.GetTopic(stream, topic).Messages == uint64(sent+1) })
			if got := s.GetTopic(stream, topic).List[0].Segments; got != segments && got != segments+1 { // the next one may be there already
				s.Errorf("%d segments after %d messages, want %d", got, sent+1, segments)
			}
		}
	})
}

// A requested expiry is reported as explicit, and the server's default is not.
func TestH11ExplicitExpiry(t *testing.T) {
	each(t, func(s *Session) {
		stream := s.NewStream()
		got := s.CreateTopic(stream, "explicit", 1, map[string]string{"message_expiry": "60000000"})
		s.Is("explicit", got.Options["message_expiry"], Option{"60000000", true})
		got = s.CreateTopic(stream, "default", 1, nil)
		s.Is("default", got.Options["message_expiry"].Explicit, false)
	})
}

// An update changes only the options that it names. A rename leaves all options unchanged.
func TestH12PartialUpdate(t *testing.T) {
	each(t, func(s *Session) {
		stream, topic := s.NewStream(), "events"
		s.CreateTopic(stream, topic, 1,
			map[string]string{"compression_algorithm": "gzip", "message_expiry": "60000000", "segment_size": "1048576"})
		before := s.GetTopic(stream, topic)
		s.UpdateTopic(stream, topic, "renamed", nil)
		before.Name = "renamed"
		s.Is("topic after the rename", s.GetTopic(stream, "renamed"), before)
		s.UpdateTopic(stream, "renamed", "renamed", map[string]string{"message_expiry": "120000000"})
		before.MessageExpiry, before.Options["message_expiry"] = 120_000_000, Option{"120000000", true}
		s.Is("topic after the update", s.GetTopic(stream, "renamed"), before)
	})
}

// An update that sets an option on a stream or user is rejected.
func TestH13OptionsOfStreamsAndUsers(t *testing.T) {
	h := overHTTP(t)
	stream, user := unique("stream"), h.newUser().Username
	h.want(200, "POST", "/streams", object{"name": stream})
	colour := map[string]string{"colour": "red"}
	h.want(400, "PUT", "/streams/"+stream, object{"name": stream, "options": colour}).refuses(wire.ErrUnsupportedOptionKey)
	h.want(400, "PUT", "/users/"+user, object{"options": colour}).refuses(wire.ErrUnsupportedOptionKey)

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r, err := harness.LoginRaw(ctx, shared(t).TCP)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	options := wire.Options{{Key: "colour", Value: wire.StringValue("red")}}
	for _, req := range []wire.Request{
		&wire.UpdateStream{Stream: wire.Name(stream), Name: stream, Options: options}, &wire.UpdateUser{User: wire.Name(user), Options: options},
	} {
		(&Session{T: t, refusal: []wire.ErrorCode{wire.ErrUnsupportedOptionKey}}).judge(req.Code().String(), r.Call(ctx, req, nil))
	}
}

// An update of an immutable topic option is rejected.
func TestH14FixedOptions(t *testing.T) {
	each(t, func(s *Session) {
		stream, topic := s.NewTopic(1)
		fixed := map[string]string{
			"segment_size": "1048576", "durability": "persisted", "consumer_offset_durability": "persisted", "messages_required_to_save": "7",
			"size_of_messages_required_to_save": "1000000", "preallocate_segments": "true",
		}
		code := wire.ErrUnsupportedOptionKey
		if speaks012(s.tool) {
			code = command.ErrOptionNotUpdatable
		}
		for _, key := range slices.Sorted(maps.Keys(fixed)) {
			s.Refused(code).UpdateTopic(stream, topic, topic, s.keepCompression(map[string]string{key: fixed[key]}))
		}
	})
}

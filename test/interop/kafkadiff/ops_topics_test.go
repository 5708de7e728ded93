package kafkadiff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// configs are valid and invalid settings. None makes a server delete records during a sequence.
const configs = "retention.ms:999999999|retention.ms:-1|retention.ms:-2|retention.ms:soon|retention.bytes:2000000000|retention.bytes:-1|" +
	"cleanup.policy:compact|cleanup.policy:delete|cleanup.policy:compact,delete|cleanup.policy:never|max.message.bytes:200|" +
	"max.message.bytes:-1|message.timestamp.type:LogAppendTime|message.timestamp.type:CreateTime|message.timestamp.type:logappendtime|" +
	"segment.bytes:2097152|segment.bytes:10|segment.ms:999999999|segment.ms:0|min.cleanable.dirty.ratio:0.25|min.cleanable.dirty.ratio:2|" +
	"min.compaction.lag.ms:999999999|max.compaction.lag.ms:888888888|delete.retention.ms:0|compression.type:producer|" +
	"compression.type:brotli|preallocate:maybe|unknown:1|retention.ms"

var topicOperations = map[string]operation{
	"CreateTopics": {"topic=a|b partitions=2|1|-1|0 factor=1|-1|0 dry=no|yes version=7|2|5 config=none|" + configs, (*session).createTopics},
	"DeleteTopics": {"topic=a|b by=name|id|id|old-id", (*session).deleteTopics},
	"Metadata":     {"topic=a|b|bad! by=name|id|old-id version=13|12|9|4", (*session).metadata},
	"CreatePartitions": {"topic=a|b count=3|0|1|2|4 dry=no|yes", func(s *session, st step) {
		s.change(kmsg.CreatePartitions, 3, fields{"ValidateOnly": st.is("dry"), "Topics": fields{
			"Topic": s.topic(st), "Count": st.number("count"),
		}})
	}},
	"DescribeTopicPartitions": {"topic=a|b limit=10|1|2 from=0|1|5", func(s *session, st step) {
		s.ask(kmsg.DescribeTopicPartitions, 0, fields{
			"Topics": fields{"Topic": s.topic(st)}, "ResponsePartitionLimit": st.number("limit"),
			"Cursor": when(st.number("from") > 0, fields{"Topic": s.topic(st), "Partition": st.number("from")}),
		})
	}},
	"DescribeLogDirs": {inPartition, func(s *session, st step) { s.ask(kmsg.DescribeLogDirs, 4, fields{"Topics": s.partitionID(st)}) }},
	"DescribeConfigs": {"topic=a|b|bad! version=4|1", func(s *session, st step) {
		s.ask(kmsg.DescribeConfigs, st.number("version"), fields{"Resources": s.topicResource(st, "ConfigNames", configNames())})
	}},
	"AlterConfigs": {"topic=a|b dry=no|yes config=" + configs, func(s *session, st step) {
		s.change(kmsg.AlterConfigs, 2, fields{"ValidateOnly": st.is("dry"), "Resources": s.topicResource(st, "Configs", config(st))})
	}},
	"IncrementalAlterConfigs": {"topic=a|b dry=no|yes op=set|delete|delete|append|subtract config=" + configs, func(s *session, st step) {
		c := config(st)
		c["Op"] = slices.Index([]string{"set", "delete", "append", "subtract"}, st.arg("op"))
		s.change(kmsg.IncrementalAlterConfigs, 1, fields{"ValidateOnly": st.is("dry"), "Resources": s.topicResource(st, "Configs", c)})
	}},
}

func configNames() (names []string) {
	for c := range strings.SplitSeq(configs, "|") {
		name, _, _ := strings.Cut(c, ":")
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func config(st step) fields {
	name, value, hasValue := strings.Cut(st.arg("config"), ":")
	return fields{"Name": name, "Value": when(hasValue, value)}
}

func (s *session) topicResource(st step, field string, value any) fields {
	return fields{"ResourceType": kmsg.ConfigResourceTypeTopic, "ResourceName": s.topic(st), field: value}
}

func (s *session) createTopics(st step) {
	s.change(kmsg.CreateTopics, st.number("version"), fields{"ValidateOnly": st.is("dry"), "Topics": fields{
		"Topic": s.topic(st), "NumPartitions": st.number("partitions"), "ReplicationFactor": st.number("factor"),
		"Configs": when(st.arg("config") != "none", config(st)),
	}})
}

func (s *session) describeTopic(name string) kmsg.MetadataResponseTopic {
	return s.query(kmsg.Metadata, 12, fields{"Topics": fields{"Topic": name}}).(*kmsg.MetadataResponse).Topics[0]
}

func (s *session) learnTopicID(name string) {
	if t := s.describeTopic(name); t.ErrorCode == 0 && s.aliases[t.TopicID] == "" {
		s.topicIDs[name] = append(s.topicIDs[name], t.TopicID)
		s.aliases[t.TopicID] = fmt.Sprint(strings.TrimPrefix(name, s.prefix), "#", len(s.topicIDs[name]))
	}
}

// topicID returns an id that no topic has if the topic was never created.
func (s *session) topicID(name string, old bool) [16]byte {
	switch ids := s.topicIDs[name]; {
	case len(ids) == 0:
		return [16]byte{1, 2, 3}
	case old:
		return ids.at(1)
	default:
		return ids.at(0)
	}
}

func (s *session) nameOrID(st step) fields {
	if st.arg("by") == "name" {
		return fields{"Topic": s.topic(st)}
	}
	return fields{"TopicID": s.topicID(s.topic(st), st.arg("by") == "old-id")}
}

func (s *session) deleteTopics(st step) {
	s.change(kmsg.DeleteTopics, 6, fields{"Topics": s.nameOrID(st)})
}

func (s *session) metadata(st step) {
	version := st.number("version")
	if st.arg("by") != "name" {
		version = max(version, 12)
	}
	s.ask(kmsg.Metadata, version, fields{"Topics": s.nameOrID(st), "IncludeTopicAuthorizedOperations": true})
}

package sourcetest

import (
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// defaultConfigs are some of Kafka's. The source reports configs, but acts on none.
var defaultConfigs = map[string]string{
	"cleanup.policy": "delete", "compression.type": "producer", "delete.retention.ms": "86400000", "max.message.bytes": "1048588",
	"message.timestamp.type": "CreateTime", "min.insync.replicas": "1", "retention.bytes": "-1", "retention.ms": "604800000",
}

type topic struct {
	id         [16]byte
	configs    map[string]string
	partitions []*Partition
}

// CreateTopic creates a topic, or recreates it empty and with a new id. A config has the form "key=value".
func (s *Source) CreateTopic(name string, partitions int, configs ...string) {
	s.change(func() {
		t := &topic{configs: maps.Clone(defaultConfigs)}
		binary.BigEndian.PutUint64(t.id[:], uint64(s.newID()))
		t.configure(configs)
		s.deleteTopic(name)
		s.topics[name] = t
		s.grow(name, partitions)
	})
}

// DeleteTopic deletes a topic and its committed offsets.
func (s *Source) DeleteTopic(name string) { s.change(func() { s.deleteTopic(name) }) }

// Grow adds partitions to an existing topic until it has that many.
func (s *Source) Grow(name string, partitions int) { s.change(func() { s.grow(name, partitions) }) }

// Configure sets configs of an existing topic, each in the form "key=value".
func (s *Source) Configure(name string, configs ...string) {
	s.change(func() { s.topics[name].configure(configs) })
}

// Partition returns a partition of the topic that has the name now, or nil.
func (s *Source) Partition(name string, id int32) *Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.topics[name].partition(id)
}

func (s *Source) newID() int64 {
	s.lastID++
	return s.lastID
}

func (s *Source) deleteTopic(name string) {
	delete(s.topics, name)
	for _, g := range s.groups {
		delete(g.offsets, name)
	}
}

func (s *Source) grow(name string, partitions int) {
	for t := s.topics[name]; len(t.partitions) < partitions; {
		t.partitions = append(t.partitions, &Partition{s: s, topic: name, id: int32(len(t.partitions)), epochs: []epochStart{{}}})
	}
}

func (t *topic) configure(configs []string) {
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		t.configs[key] = value
	}
}

func (t *topic) partition(id int32) *Partition {
	if t == nil || id < 0 || int(id) >= len(t.partitions) {
		return nil
	}
	return t.partitions[id]
}

// findTopic looks a topic up by its id, or by its name if the id is zero. It returns an error code with nil.
func (s *Source) findTopic(name string, id [16]byte) (*topic, int16) {
	if id == [16]byte{} {
		if t := s.topics[name]; t != nil {
			return t, 0
		}
		return nil, kerr.UnknownTopicOrPartition.Code
	}
	for _, t := range s.topics {
		if t.id == id {
			return t, 0
		}
	}
	return nil, kerr.UnknownTopicID.Code
}

// ledPartition returns a partition if a broker leads it in an epoch (-1 = any), and otherwise an error code.
func (s *Source) ledPartition(broker int32, name string, topicID [16]byte, id, epoch int32) (*Partition, int16) {
	t, code := s.findTopic(name, topicID)
	switch p := t.partition(id); {
	case t == nil:
		return nil, code
	case p == nil:
		return nil, kerr.UnknownTopicOrPartition.Code
	case epoch > p.epoch():
		return nil, kerr.UnknownLeaderEpoch.Code
	case epoch >= 0 && epoch < p.epoch():
		return nil, kerr.FencedLeaderEpoch.Code
	case p.leader() != broker:
		return nil, kerr.NotLeaderForPartition.Code
	default:
		return p, 0
	}
}

func (s *Source) address(broker int) (host string, port int32) {
	at := netip.MustParseAddrPort(s.listeners[broker].Addr().String())
	return at.Addr().String(), int32(at.Port())
}

func (s *Source) metadata(_ int32, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	resp.ClusterID, resp.ControllerID = new(s.clusterID), 0
	var brokers []int32
	for id := range s.listeners {
		host, port := s.address(id)
		brokers = append(brokers, int32(id))
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(id), Host: host, Port: port})
	}
	if req.Topics == nil {
		for _, name := range slices.Sorted(maps.Keys(s.topics)) {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	for _, asked := range req.Topics {
		described, name := kmsg.NewMetadataResponseTopic(), ""
		if asked.Topic != nil {
			name = *asked.Topic
		}
		t, code := s.findTopic(name, asked.TopicID)
		if described.Topic, described.TopicID, described.ErrorCode = asked.Topic, asked.TopicID, code; t != nil {
			described.Topic, described.TopicID = &t.partitions[0].topic, t.id
			for _, p := range t.partitions {
				described.Partitions = append(described.Partitions, kmsg.MetadataResponseTopicPartition{
					Partition: p.id, Leader: p.leader(), LeaderEpoch: p.epoch(), Replicas: brokers, ISR: brokers,
				})
			}
		}
		resp.Topics = append(resp.Topics, described)
	}
}

func (s *Source) describeConfigs(_ int32, req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse) {
	for _, asked := range req.Resources {
		t, code := s.findTopic(asked.ResourceName, [16]byte{})
		described := kmsg.DescribeConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName, ErrorCode: code}
		if asked.ResourceType == kmsg.ConfigResourceTypeGroupConfig {
			described.ErrorCode, described.Configs = 0, s.groupConfigs(asked.ResourceName)
		} else if t != nil {
			described.Configs = t.describeConfigs(asked.ConfigNames)
		}
		resp.Resources = append(resp.Resources, described)
	}
}

func (t *topic) describeConfigs(keys []string) (configs []kmsg.DescribeConfigsResponseResourceConfig) {
	for _, key := range slices.Sorted(maps.Keys(t.configs)) {
		c := kmsg.DescribeConfigsResponseResourceConfig{Name: key, Value: new(t.configs[key]), Source: kmsg.ConfigSourceDynamicTopicConfig}
		if *c.Value == defaultConfigs[key] {
			c.Source = kmsg.ConfigSourceDefaultConfig
		}
		if len(keys) == 0 || slices.Contains(keys, key) {
			configs = append(configs, c)
		}
	}
	return configs
}

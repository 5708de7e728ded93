package mirror

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// confirmTimeout keeps a hung broker from delaying the promotion of other topics.
const confirmTimeout = 3 * time.Second

// sourceTopic is a topic as a broker of the source describes it.
type sourceTopic struct {
	name       string
	id         [16]byte
	partitions int
	native     *metadata.NativeTopic // nil unless the source is Whippet
	err        error                 // if set, only the name is known
	refused    error                 // why it cannot be copied
}

// topicListing has all topics that one broker shows to the mirror's login.
type topicListing struct {
	cluster string
	brokers []kmsg.MetadataResponseBroker
	topics  []*sourceTopic

	emptyStreams []string // of a Whippet source
}

func (s *topicSync) listTopics(ctx context.Context) (*topicListing, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.UnknownTags.Set(metadata.NativeTopicTag, nil)
	resp, err := s.source.Metadata(ctx, req)
	if err != nil {
		return nil, err
	}
	listed := &topicListing{cluster: *resp.ClusterID, brokers: resp.Brokers, topics: parseTopics(resp)}
	resp.UnknownTags.Each(func(tag uint32, field []byte) {
		if tag == metadata.NativeTopicTag {
			listed.emptyStreams, err = metadata.DecodeEmptyStreams(field)
		}
	})
	return listed, err
}

// parseTopics omits internal topics, and names that no Kafka broker allows.
func parseTopics(resp *kmsg.MetadataResponse) (topics []*sourceTopic) {
	for _, listed := range resp.Topics {
		if listed.Topic == nil || listed.IsInternal || !metadata.ValidKafkaName(*listed.Topic) {
			continue
		}
		t := &sourceTopic{name: *listed.Topic, id: listed.TopicID, partitions: len(listed.Partitions), err: kerr.ErrorForCode(listed.ErrorCode)}
		listed.UnknownTags.Each(func(tag uint32, field []byte) {
			switch {
			case tag != metadata.NativeTopicTag || t.err != nil:
			case len(field) == 0:
				t.err = errors.New("the profile's user may not read it at the source")
			default:
				t.native, t.err = metadata.DecodeNativeTopic(field)
			}
		})
		topics = append(topics, t)
	}
	return topics
}

// brokerView is one broker's answer about some topics.
type brokerView struct {
	broker int32
	topics map[string]*sourceTopic
	err    error
}

// find returns the broker's description of a topic, or one with the reason why there is none.
func (v brokerView) find(name string) *sourceTopic {
	return cmp.Or(v.topics[name], &sourceTopic{name: name, err: cmp.Or(v.err, source.ErrOmitted)})
}

// askEveryBroker asks for topics by name. Unlike a listing, that tells a deleted topic from one that the login may no longer see.
func (s *topicSync) askEveryBroker(ctx context.Context, listed *topicListing, topics []*metadata.Topic) []brokerView {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	asked := make([]kmsg.MetadataRequestTopic, len(topics))
	for i, t := range topics {
		asked[i].Topic = &t.Kafka.Name
	}
	views := make([]brokerView, len(listed.brokers))
	var requests errgroup.Group
	requests.SetLimit(16)
	for i, b := range listed.brokers {
		requests.Go(func() error {
			resp, err := (&kmsg.MetadataRequest{Topics: asked}).RequestWith(ctx, source.Broker{Client: s.source, ID: b.NodeID})
			if err == nil && (resp.ClusterID == nil || *resp.ClusterID != listed.cluster) {
				err = source.ErrOtherCluster
			}
			if views[i] = (brokerView{b.NodeID, map[string]*sourceTopic{}, err}); err == nil {
				for _, t := range parseTopics(resp) {
					views[i].topics[t.name] = t
				}
			}
			return nil
		})
	}
	_ = requests.Wait() // the views have the errors
	return views
}

package http

import (
	"net/http"

	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// Sizes and durations are plain numbers here, in bytes and microseconds, because callers compare them with an earlier response.

type nodeActivity struct {
	Name      string       `json:"name"`
	Role      string       `json:"role"`
	Reachable bool         `json:"reachable"`
	Starts    uint64       `json:"start_counter"`
	Figures   *nodeFigures `json:"figures"`
}

type nodeFigures struct {
	ReceivedMessages  uint64   `json:"received_messages"`
	ReceivedBytes     uint64   `json:"received_bytes"`
	DeliveredMessages uint64   `json:"delivered_messages"`
	DeliveredBytes    uint64   `json:"delivered_bytes"`
	CPU               uint64   `json:"cpu_time"`
	Memory            uint64   `json:"memory"`
	DiskFree          uint64   `json:"disk_free"`
	Disk              uint64   `json:"disk_size"`
	Primaries         uint32   `json:"primaries"`
	Sessions          uint32   `json:"sessions"`
	DiskFull          bool     `json:"disk_full"`
	Sends             []uint64 `json:"sends"`
}

// sendBounds returns the upper bounds of the latency histogram's buckets.
func sendBounds() []uint64 {
	bounds := make([]uint64, metrics.Buckets)
	for i := range bounds {
		bounds[i] = wire.SendBound(i)
	}
	return bounds
}

func viewNodeActivity(a *wire.NodeActivities) any {
	return struct {
		Node   string         `json:"node"`
		Bounds []uint64       `json:"send_bounds"`
		Nodes  []nodeActivity `json:"nodes"`
	}{a.Nodes[a.Answering].Name, sendBounds(), each(a.Nodes, func(n *wire.NodeActivity) nodeActivity {
		return nodeActivity{n.Name, n.Role.String(), n.Reachable, n.StartCounter, (*nodeFigures)(n.Figures)}
	})}
}

type streamActivity struct {
	ID     uint32          `json:"id"`
	Name   string          `json:"name"`
	Topics []topicActivity `json:"topics"`
	Pin    string          `json:"pin,omitempty"`
}

type topicActivity struct {
	ID        uint32        `json:"id"`
	Name      string        `json:"name"`
	KafkaName string        `json:"kafka_name"`
	Primaries []int         `json:"primaries"`
	Figures   *topicFigures `json:"figures"`

	Mirror *apijson.TopicMirror `json:"mirror,omitempty"`
	Policy *topicPolicy         `json:"policy,omitempty"`
	// Pin is for requests by id, and KafkaPin for those by the Kafka name.
	Pin      string `json:"pin,omitempty"`
	KafkaPin string `json:"kafka_pin,omitempty"`
}

type topicFigures struct {
	Messages   uint64          `json:"messages"`
	Bytes      uint64          `json:"bytes"`
	Appended   uint64          `json:"appended"`
	Groups     []groupActivity `json:"groups"`
	LagUnknown bool            `json:"lag_unknown,omitempty"`
}

type groupActivity struct {
	Name   string `json:"name"`
	Behind uint64 `json:"behind"`
}

func listTopicActivity(c *call) error {
	pin := c.listedPins()
	var who *broker.Access
	if c.boolQuery("policy", false) {
		who = c.client.broker.StaleAccessOf(c.who) // the list must also load without a quorum
	}
	return read(func(*call) *wire.GetTopicActivity { return &wire.GetTopicActivity{} },
		func(a *wire.TopicActivities) any { return c.viewTopicActivity(a, pin, who) })(c)
}

// viewTopicActivity adds the policies that who may see, or none if who is nil.
func (c *call) viewTopicActivity(a *wire.TopicActivities, pin func(wire.Object) wire.Pins, who *broker.Access) any {
	return each(a.Streams, func(s *wire.StreamActivity) streamActivity {
		return streamActivity{s.ID, s.Name, each(s.Topics, func(t *wire.TopicActivity) topicActivity {
			primaries := each(t.Primaries, func(node *uint32) int { return int(int32(*node)) }) // NoNode is -1
			v := topicActivity{ID: t.ID, Name: t.Name, KafkaName: c.g.cfg.Broker.KafkaName(s.ID, t.ID), Primaries: primaries}
			v.Mirror = apijson.TopicMirrorOf(c.g.cfg.Admin.Mirrors.TopicMirror(s.ID, t.ID))
			v.Pin = pin(wire.Object{Kind: wire.ObjectTopic, Stream: wire.ID(s.ID), Topic: wire.ID(t.ID)}).Text()
			v.KafkaPin = pin(wire.Object{Kind: wire.ObjectKafkaTopic, Name: wire.Name(v.KafkaName)}).Text()
			if who != nil {
				v.Policy = policyOf(who, s.ID, t.ID)
			}
			if t.Readable {
				groups := each(t.Groups, func(g *wire.GroupActivity) groupActivity { return groupActivity(*g) })
				v.Figures = &topicFigures{t.Messages, t.Bytes, t.Appended, groups, t.LagUnknown}
			}
			return v
		}), pin(wire.Object{Kind: wire.ObjectStream, Stream: wire.ID(s.ID)}).Text()}
	})
}

// movePrimary makes a node the primary of a partition, for good.
func movePrimary(c *call) error {
	var b struct{ Node string }
	c.body(&b, "node")
	q := &wire.TransferLeader{
		Kind: wire.TransferPartition, Stream: c.stream(), Topic: c.topic(), Partition: c.number("partition_id"), Target: b.Node, Keep: true,
	}
	if len(b.Node) > 255 {
		c.refuse(&unreadable{http.StatusBadRequest, "node must be a name of at most 255 bytes"})
	}
	moved, err := ask[*wire.TransferLeaderReply](c, q)
	if err != nil {
		return err
	}
	return c.json(struct {
		Node string `json:"node"`
		Term uint64 `json:"term"`
	}{moved.Node, moved.Term})
}

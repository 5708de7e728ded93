package http

import (
	"cmp"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/wire"
)

type eventView struct {
	Time int64  `json:"time"`
	Bad  bool   `json:"bad"`
	Node string `json:"node,omitempty"`
	Text string `json:"text"`
}

func listEvents(c *call) error {
	access, err := c.access()
	if err != nil {
		return err
	}
	node, events, err := c.g.cfg.Admin.Health.Events(access)
	if err != nil {
		return err
	}
	return c.json(struct {
		Node   string      `json:"node"`
		Events []eventView `json:"events"`
	}{node, each(events, func(e *cluster.Event) eventView { return eventView{e.Time.UnixMicro(), e.Bad, e.Node, e.Text} })})
}

func kafkaGroupTrend(c *call) error {
	name := c.required("name")
	access, err := c.access()
	if err = cmp.Or(c.err, err); err != nil {
		return err
	}
	trend, err := c.g.cfg.Admin.GroupWatch.KafkaGroupTrend(c.r.Context(), access, name)
	if err != nil {
		return err
	}
	return c.json(trend)
}

func iggyGroupTrend(c *call) error {
	group := &wire.GetConsumerGroup{Stream: c.stream(), Topic: c.topic(), Group: c.id("group_id")}
	access, err := c.access()
	if err = cmp.Or(c.err, err); err != nil {
		return err
	}
	trend, err := c.g.cfg.Admin.GroupWatch.IggyGroupTrend(c.r.Context(), access, group)
	if err != nil {
		return err
	}
	return c.json(trend)
}

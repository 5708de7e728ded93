package topicconfig

import (
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// result returns the topic as the plan would leave it.
func (p *plan) result() *metadata.Topic {
	if p.topic == nil {
		t := p.change.Result(&metadata.Topic{Config: wire.DefaultTopicOptions()})
		setExpiry(t, p.others)
		return t
	}
	return p.change.Result(p.topic)
}

func (p *plan) checkTiering() error {
	after := p.result()
	if conflict, ok := errors.AsType[*metadata.OptionError](metadata.CheckTiering(p.topic, after)); ok {
		return invalid("%s", conflict.Reason)
	}
	return nil
}

// dropTieringConflicts removes the tiering configs that do not fit the others of a plan, which has translated set. A mirror's overrides
// apply to all its topics, including compacted ones and those with a short retention.
func (p *plan) dropTieringConflicts(set []Change) (_ []Change, refused []error, err error) {
	for {
		conflict, ok := errors.AsType[*metadata.OptionError](metadata.CheckTiering(nil, p.result()))
		switch {
		case !ok:
			return set, refused, nil
		case conflict.Key == metadata.KafkaRemoteStorage && p.topic != nil && p.topic.Tiered():
			return nil, nil, invalid("%s", conflict.Reason) // turning it off would delete records that the source keeps
		}
		p.delete(conflict.Key)
		set = slices.DeleteFunc(set, func(c Change) bool { return c.Name == conflict.Key })
		refused = append(refused, invalid("%s", conflict.Reason))
	}
}

package client

import (
	"cmp"

	"github.com/whippetmq/whippet/wire"
)

// checkSelection refuses a request with a list that is empty but not nil, as from a filter that has matched nothing. The protocol encodes
// it like nil, which selects everything.
func checkSelection(req wire.Request) error {
	switch q := req.(type) {
	case *wire.ControlMirror:
		return refuseEmpty("topics", q.Topics)
	case *wire.SeekKafkaGroup:
		return cmp.Or(refuseEmpty("topics", q.Topics), refuseEmptyPartitions(q.Topics))
	case *wire.RemoveKafkaGroup:
		return refuseEmptyPartitions(q.Topics)
	}
	return nil
}

func refuseEmptyPartitions(topics []wire.KafkaPartitions) (err error) {
	for _, t := range topics {
		err = cmp.Or(err, refuseEmpty("partitions", t.Partitions))
	}
	return err
}

func refuseEmpty[T any](what string, list []T) error {
	if list == nil || len(list) > 0 {
		return nil
	}
	return &wire.Refusal{Code: wire.ErrInvalidCommand, Reason: "the list of " + what + " is empty; pass nil to select all"}
}

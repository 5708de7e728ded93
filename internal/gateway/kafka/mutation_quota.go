package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
)

// controller_mutation_rate follows KIP-599. A request of a version that knows THROTTLING_QUOTA_EXCEEDED never waits: each of its topics is
// refused while the quota is in debt. An older one is executed, and its connection is throttled afterwards.

var errMutationQuota = errorf(codeThrottlingQuotaExceeded, "the quota controller_mutation_rate is exceeded; retry after the throttle time")

// refusable reports whether a version of an API knows THROTTLING_QUOTA_EXCEEDED.
func refusable(key kmsg.Key, version int16) bool {
	return key == kmsg.CreateTopics && version >= 6 || key == kmsg.DeleteTopics && version >= 5 || key == kmsg.CreatePartitions && version >= 3
}

// admitMutation is called for each valid topic of a request. The broker charges the partitions.
func admitMutation(access *broker.Access, req kmsg.Request) error {
	if refusable(kmsg.Key(req.Key()), req.GetVersion()) && access.MutationsInDebt() {
		return errMutationQuota
	}
	return nil
}

// refusesMutation reports whether the quota has refused a topic of a response.
func refusesMutation(resp kmsg.Response) bool {
	const code = codeThrottlingQuotaExceeded
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return slices.ContainsFunc(r.Topics, func(t kmsg.CreateTopicsResponseTopic) bool { return t.ErrorCode == code })
	case *kmsg.DeleteTopicsResponse:
		return slices.ContainsFunc(r.Topics, func(t kmsg.DeleteTopicsResponseTopic) bool { return t.ErrorCode == code })
	case *kmsg.CreatePartitionsResponse:
		return slices.ContainsFunc(r.Topics, func(t kmsg.CreatePartitionsResponseTopic) bool { return t.ErrorCode == code })
	}
	return false
}

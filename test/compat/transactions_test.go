package compat

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/testkit/aclprobe"
)

// checkTransactionsRefused checks that a node neither announces transactions nor names a coordinator for one.
func checkTransactionsRefused(t *testing.T, address string) {
	t.Helper()
	cl := kafkaClient(t, address)
	defer cl.Close()
	node := cl.SeedBrokers()[0]
	versions, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "compat", ClientSoftwareVersion: "1"}).RequestWith(bounded(t), node)
	must(t, err)
	if len(versions.FinalizedFeatures) > 0 {
		t.Errorf("%s announces %+v", address, versions.FinalizedFeatures)
	}
	acls, err := aclprobe.DescribeACLs(acl.Filter{}).RequestWith(bounded(t), node)
	must(t, err)
	if err := kerr.ErrorForCode(acls.ErrorCode); !errors.Is(err, kerr.SecurityDisabled) { // they belong to the same cluster version
		t.Errorf("%s answers DescribeAcls with %v", address, err)
	}
	const transactional = 1
	found, err := (&kmsg.FindCoordinatorRequest{CoordinatorType: transactional, CoordinatorKeys: []string{"id"}}).RequestWith(bounded(t), node)
	must(t, err)
	if err := kerr.ErrorForCode(found.Coordinators[0].ErrorCode); !errors.Is(err, kerr.TransactionalIDAuthorizationFailed) {
		t.Errorf("%s answers the search for a transaction coordinator with %v", address, err)
	}
}

// writeTransactions commits, aborts and commits a message in partition 0.
func writeTransactions(t *testing.T, address, topic string) {
	t.Helper()
	cl := kafkaClient(t, address, kgo.TransactionalID("id"), kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	for _, value := range []string{"first", "aborted", "last"} {
		must(t, cl.BeginTransaction())
		must(t, cl.ProduceSync(bounded(t), kgo.StringRecord(value)).FirstErr())
		must(t, cl.EndTransaction(bounded(t), value != "aborted"))
	}
	checkTransactions(t, address, topic)
}

// checkTransactions reads what writeTransactions has committed.
func checkTransactions(t *testing.T, address, topic string) {
	t.Helper()
	cl := kafkaClient(t, address, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	var got []string
	for ctx := bounded(t); !slices.Contains(got, "last"); {
		fetches := cl.PollFetches(ctx)
		must(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if want := []string{"first", "last"}; !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
}

package compat

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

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

package http_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/whippettest"
)

// leaveOpen produces a record to the topic events in a transaction that stays open.
func leaveOpen(t *testing.T, srv *whippettest.Server, id string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(srv.KafkaAddr()), kgo.AllowAutoTopicCreation(), kgo.TransactionalID(id),
		kgo.TransactionTimeout(time.Hour), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err = c.BeginTransaction(); err == nil {
		err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "events", Value: []byte("open")}).FirstErr()
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestTransactionsOfOperators(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	root := visit(t, node.URL()).login(whippettest.Username, whippettest.Password)
	shows := func(request string, parts ...string) {
		t.Helper()
		body := string(root.want(200, request, "").body)
		for _, part := range parts {
			if !strings.Contains(body, part) {
				t.Errorf("%s lacks %s:\n%s", request, part, body)
			}
		}
	}
	ids := []string{"..", "007", "a/b\n<script>&id=#"}
	for _, id := range ids {
		leaveOpen(t, node, id)
	}
	next := root.want(200, "GET /transactions?limit=1", "").at("next").(string)
	shows("GET /transactions?limit=1&after="+next, `"complete":true,"total":3,`, `[{"transactional_id":"007","state":"Ongoing"`)
	shows("GET /transaction?id=007", `"topic_name":"events"`, `"partition_id":0,"first_offset":1,"end_offset":3,"blocked_offsets":2`)
	shows("GET /streams/kafka/topics/events/blocked-partitions", `"blocked_offsets":3,"transactional_id":".."`)
	shows("GET /metrics", "\nwhippet_open_transactions 3\n", "\nwhippet_blocked_offsets 3\n",
		`whippet_partition_blocked_offsets{partition="0",stream="kafka",topic="events"} 3`)
	for _, query := range []string{"limit=0", "limit=1001", "state=closed", "after=x", "prefix=%ff", "id=007"} {
		root.want(400, "GET /transactions?"+query, "")
	}
	root.want(400, "POST /transaction/abort", "")
	root.want(400, "POST /transaction/abort?id=007&numbr=1", "")
	root.want(404, "GET /transaction?id=%ff", "")
	root.want(404, "GET /streams/kafka/topics/none/blocked-partitions", "")
	root.want(409, "POST /transaction/abort?id=007&number=1", "")
	for _, id := range ids {
		query := "?id=" + url.QueryEscape(id)
		number := root.want(200, "GET /transaction"+query, "").at("number").(string)
		root.want(204, "POST /transaction/abort"+query, "")
		root.want(204, "POST /transaction/abort"+query+"&number="+number, "")
	}
	shows("GET /transactions?state=all&prefix=00", `"total":1,"next":null`, `"transactional_id":"007"`)
	shows("GET /metrics", `whippet_transactions_total{outcome="aborted"} 3`)
	root.want(200, "GET /blocked-partitions", "")
}

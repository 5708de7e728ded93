package http_test

import (
	"encoding/base64"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// startWithKafka starts a node whose Kafka clients create topics with the given number of partitions.
func startWithKafka(t *testing.T, partitions int64, options ...kgo.Opt) (*caller, *kgo.Client) {
	node := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.Kafka.DefaultPartitions = partitions }))
	kafka, err := kgo.NewClient(append(options, kgo.SeedBrokers(node.KafkaAddr()), kgo.AllowAutoTopicCreation())...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(kafka.Close)
	return visit(t, node.URL()).login(whippettest.Username, whippettest.Password), kafka
}

func TestSearchDecodesKafkaRecords(t *testing.T) {
	t.Parallel()
	root, kafka := startWithKafka(t, 1)
	headers := []kgo.RecordHeader{{Key: "via", Value: []byte("a")}, {Key: "via", Value: []byte{}}, {Key: "none"}}
	if err := kafka.ProduceSync(t.Context(),
		&kgo.Record{Topic: "t", Key: []byte("k1"), Value: []byte(`{"n":1}`), Headers: headers, Timestamp: time.UnixMilli(1_700_000_000_000)},
		&kgo.Record{Topic: "t", Key: []byte("k2"), Value: []byte("\x00\x00\x00\x12\x67" + `{"n":2}`)},
		&kgo.Record{Topic: "t", Key: []byte("k1")},
		&kgo.Record{Topic: "t", Key: []byte{0xff}, Value: []byte("\x00\x00\x00\x12\x67\x02")},
	).FirstErr(); err != nil {
		t.Fatal(err)
	}
	const search = "GET /streams/kafka/topics/t/messages/search?from=0&"
	root.want(200, search+"count=1", "").is(`{"partition_id":0,"epoch":"*","end_offset":4,"scanned":1,"more":true,"next":1,"messages":[{
		"offset":0,"timestamp":"*","origin_timestamp":"*","id":"*","payload_length":"*","payload":"*","user_headers":"*","key":"azE=",
		"record":{"kafka":true,"timestamp":1700000000000,"key":{"size":2,"format":"text","text":"k1","bytes":"azE="},
			"value":{"size":7,"format":"json","text":"{\"n\":1}","bytes":"eyJuIjoxfQ=="},"header_count":3,"headers":[
			{"name":"via","value":{"size":1,"format":"text","text":"a","bytes":"YQ=="}},
			{"name":"via","value":{"size":0,"format":"text","text":"","bytes":""}},{"name":"none","value":null}]}}]}`)
	for query, want := range map[string]string{
		"key=k1": "0 2", "key_hex=ff": "3", "header=via=": "0", "field=n": "0 1", "field=n=2": "1", "key=k1&field=n=2": "",
	} {
		if got := root.searchAll(strings.Replace(search, "from=0&", query, 1), "from", 0); got != want {
			t.Errorf("%s finds %q, want %q", query, got, want)
		}
	}
	for _, query := range []string{"key_hex=f", "header=", "field=a[", strings.Repeat("header=a&", 17)} {
		root.want(400, search+query, "")
	}
}

func TestProduceRecord(t *testing.T) {
	t.Parallel()
	root, kafka := startWithKafka(t, 6, kgo.ConsumeTopics("t"))
	var records []*kgo.Record
	for i := range 8 {
		records = append(records, &kgo.Record{Topic: "t", Key: fmt.Append(nil, "customer-", i), Value: []byte("v")})
	}
	if err := kafka.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	const produce = "POST /streams/kafka/topics/t/records"
	for _, r := range records {
		key := base64.StdEncoding.EncodeToString(r.Key)
		viaRecords := root.want(201, produce, `{"key":"`+key+`","value":null}`)
		viaMessages := root.want(201, "POST /streams/kafka/topics/t/messages",
			`{"partitioning":{"kind":"messages_key","value":"`+key+`"},"messages":[{"key":"`+key+`","payload":"eA=="}]}`)
		viaRecords.is(fmt.Sprintf(`{"partition_id":%d,"offset":"*"}`, r.Partition))
		if got := viaMessages.at("confirmations", 0, "partition_id"); fmt.Sprint(got) != fmt.Sprint(r.Partition) {
			t.Errorf("a message with the key %s went to partition %v, want %d", r.Key, got, r.Partition)
		}
	}
	root.want(201, produce, `{"key":"","value":"","partition_id":5,"headers":[{"name":"a","value":""},{"name":"a","value":null}]}`)
	for found := false; !found; {
		fetches := kafka.PollFetches(t.Context())
		if err := fetches.Err0(); err != nil {
			t.Fatal(err)
		}
		for _, r := range fetches.Records() {
			if len(r.Headers) > 0 {
				found = true
				want := []any{int32(5), []byte{}, []byte{}, []kgo.RecordHeader{{Key: "a", Value: []byte{}}, {Key: "a"}}}
				if got := []any{r.Partition, r.Key, r.Value, r.Headers}; !reflect.DeepEqual(got, want) {
					t.Errorf("Kafka's consumer got %#v", got)
				}
			}
		}
	}
	for _, body := range []string{
		`{"key":"aw=="}`, `{"value":"","partitioner":"md5"}`, `{"value":"","partitioner":"crc32","partition_id":0}`, `{"value":"","headers":[{}]}`,
	} {
		root.want(422, produce, body)
	}

	root.topic()
	if a := root.want(201, "POST /streams/s/topics/t/records", `{"key":"aw==","value":"dg=="}`); !strings.Contains(string(a.body), "guess") {
		t.Errorf("no warning about the first key of a topic: %s", a.body)
	}
}

func TestKeyedSendWithoutADetectableHash(t *testing.T) {
	t.Parallel()
	root, kafka := startWithKafka(t, 6, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for partition := range int32(2) {
		if err := kafka.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: partition, Key: []byte("k")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	const send = "POST /streams/kafka/topics/t/messages"
	const body = `{"partitioning":{"kind":"messages_key","value":"aw=="%s},"messages":[{"key":"aw==","payload":"eA=="}]}`
	got := root.want(201, send, fmt.Sprintf(body, `,"partitioner":"iggy"`)).at("confirmations", 0, "partition_id")
	if fmt.Sprint(got) != fmt.Sprint(wire.KeyPartition([]byte("k"), 6)) {
		t.Errorf("partition %v", got)
	}
	root.want(422, send, fmt.Sprintf(body, ""))
	root.want(422, send, fmt.Sprintf(body, `,"partitioner":"auto"`))
}

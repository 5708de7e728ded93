package http_test

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/server"
)

func TestTopicsByKafkaName(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t, func(c *server.Config) { c.Zone = "eu-1a" })
	const orders, inStream = " /kafka/topics/orders", " /streams/kafka/topics/limited"
	for _, c := range []struct {
		status              int
		request, body, want string
	}{
		{204, "POST /kafka/topics", `{"name":"orders","dry_run":true}`, ""},
		{400, "POST /kafka/topics", `{"name":"orders","dryRun":true}`, "unknown field `dryRun`"},
		{400, "POST /kafka/topics", `{"name":"orders","partitions":6}`, "unknown field `partitions`"},
		{400, "POST /kafka/topics?dry_run=true", `{"name":"orders"}`, "unknown query parameter"},
		{404, "GET" + orders, "", "topic_id_not_found"},
		{400, "POST /kafka/topics", `{"name":"a/b"}`, "1 to 249 of the characters"},
		{422, "POST /kafka/topics", `{"name":"orders","partitions_count":0}`, "-1 for the default"},
		{400, "POST /kafka/topics", `{"name":"orders","configs":{"retention":"1"}}`, "unknown topic config"},
		{200, "POST /kafka/topics", `{"name":"orders","partitions_count":2,"configs":{"retention.ms":"1h"}}`, `"partitions_count":2`},
		{400, "POST /kafka/topics", `{"name":"orders"}`, "already_exists"},
		{200, "GET /kafka/topics", "", `[{"name":"orders","stream_id":0,"stream":"kafka","topic_id":0,"topic":"orders",`},
		{200, "GET /activity/streams", "", `"kafka_name":"orders"`},
		{400, "PUT" + orders + "/configs", `{"set":{"retention.ms":1},"validate_only":true}`, "unknown field `validate_only`"},
		{400, "PUT" + orders + "/configs?dry_run=true", `{"set":{"retention.ms":1}}`, "unknown query parameter"},
		{400, "DELETE" + orders + "?dry_run=true", "", "unknown query parameter"},
		{200, "POST" + orders + "/configs/preview", `{"set":{"retention.ms":"1min"},"options":{"max_topic_size":"1GB"}}`, `"summary":""`},
		{400, "POST" + orders + "/configs/preview", `{"options":{"max_topic_size":"1kB"}}`, "at least 1 MiB"},
		{400, "POST" + orders + "/configs/preview", `{"options":{"max_topic_size":"large"}}`, "max_topic_size"},
		{400, "POST" + orders + "/configs/preview", `{"set":{"retention.ms":"soon"}}`, "for retention.ms"},
		{200, "GET" + orders + "/configs", "", `"name":"retention.ms","value":"3600000","default":"-1","source":"topic"`},
		{400, "PUT" + orders + "/configs", `{"set":{"retention.bytes":5,"segment.ms":"never"}}`, "for segment.ms"},
		{422, "PUT" + orders + "/configs", `{}`, "must name a config"},
		{200, "PUT" + orders + "/configs", `{"delete":["retention.ms"]}`, `"name":"retention.bytes","value":"-1","default":"-1","source":"default"`},
		{200, "GET" + orders + "/configs", "", `"name":"retention.ms","value":"-1","default":"-1","source":"default"`},

		{201, "POST /streams/kafka/topics/orders/messages", produce(0, "eA=="), ""},
		{400, "DELETE" + orders + "/partitions/0/records?before=2", "", "beyond the end"},
		{400, "DELETE" + orders + "/partitions/0/records", "", "before must be"},
		{400, "DELETE" + orders + "/partitions/0/records?before=end&dry_run=true", "", "unknown query parameter"},
		{404, "DELETE" + orders + "/partitions/2/records?before=0", "", "partition_not_found"},
		{200, "DELETE" + orders + "/partitions/0/records?before=end", "", `{"partition_id":0,"start_offset":1}`},
		{200, "GET" + orders, "", `"offline_replicas":[],"start_offset":1,"end_offset":1`},
		{200, "GET /streams/kafka/topics/orders/partitions", "", `"last_offset":null,"start_offset":1,"end_offset":1`},
		{200, "GET /cluster/info", "", `"broker_id":0,"rack":"eu-1a"`},
		{200, "GET /cluster/health", "", `"partitions_count":2`},
		{200, "GET /cluster/nodes/iggy-node", "", `{"key":"kafka.default_partitions","value":"1","source":"default"}`},
		{404, "GET /cluster/nodes/nobody", "", "not_found"},
		{204, "DELETE" + orders, "", ""},
		{404, "DELETE" + orders, "", "not_found"},

		// Among the options of a topic of a stream.
		{400, "POST /streams/kafka/topics", `{"name":"limited","partitions_count":1,"options":{"retention.ms":"x"}}`, "for retention.ms"},
		{200, "POST /streams/kafka/topics", `{"name":"limited","partitions_count":1,"options":{"retention.ms":5000}}`, `"message_expiry":5000000`},
		{204, "PUT" + inStream, `{"retention.bytes":777,"retention.ms":-1}`, ""},
		{200, "GET /kafka/topics/limited/configs", "", `"name":"retention.bytes","value":"777"`},
		{400, "PUT" + inStream, `{"name":"limited","options":{"retention.bytes":1,"unknown":1}}`, ""},
		{200, "GET /kafka/topics/limited/configs", "", `"name":"retention.bytes","value":"777"`},
		{204, "PUT" + inStream, `{"name":"free","reset":["retention.bytes"]}`, ""},
		{200, "GET /kafka/topics/free/configs", "", `"name":"retention.bytes","value":"-1"`},
	} {
		if got := string(root.want(c.status, c.request, c.body).body); !strings.Contains(got, c.want) {
			t.Errorf("%s %s: got %.2000s, want %s in it", c.request, c.body, got, c.want)
		}
	}
}

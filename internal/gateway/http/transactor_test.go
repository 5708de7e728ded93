package http_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestTransactorRoutes(t *testing.T) {
	t.Parallel()
	c := startAsRoot(t)
	c.want(200, "POST /streams", `{"name":"s"}`)
	c.want(200, "POST /streams/s/topics", `{"name":"t","partitions_count":1,"compression_algorithm":"none","message_expiry":0,"max_topic_size":0}`)
	c.want(201, "POST /streams/s/topics/t/messages", `{"partitioning":{"kind":"balanced","value":""},"messages":[{"payload":"YQ=="}]}`)
	producer := func(a reply) string {
		return fmt.Sprintf(`{"transactional_id":"x","producer_id":%v,"epoch":%v`, a.at("producer_id"), a.at("epoch"))
	}
	outcome := func(status int, want, request, body string) reply {
		t.Helper()
		a := c.want(status, request, body)
		if a.at("outcome") != want {
			t.Fatalf("%s %s: %s, want %s", request, body, a.body, want)
		}
		return a
	}
	const send = `,"sends":[{"stream_id":"s","topic_id":0,"partitioning":{"kind":"balanced","value":""},"messages":[{"payload":"Yg=="}]}]`
	const offset = `,"offsets":[{"stream_id":"s","topic_id":"t","consumer_id":"c","partition_id":0,"offset":0}]`

	first := producer(c.want(200, "POST /transactions/init", `{"transactional_id":"x"}`))
	for body, want := range map[string]int{
		`{"transactional_id":"x"` + send + `}`:                               422,
		`{"producer_id":1,"epoch":0` + send + `}`:                            422,
		first + send + strings.Replace(offset, "offsets", "ofsets", 1) + `}`: 400,
		first + strings.Replace(offset, `,"partition_id":0`, "", 1) + `}`:    422,
		first + strings.Replace(send, `"stream_id":"s",`, "", 1) + `}`:       422,
		first + strings.Replace(send, `"s"`, `""`, 1) + `}`:                  422,
		first + strings.Replace(send, `"s"`, `-1`, 1) + `}`:                  422,
		first + strings.Replace(send, `{"payload":"Yg=="}`, "", 1) + `}`:     400,
	} {
		c.want(want, "POST /transactions", body)
	}
	second := producer(outcome(200, "committed", "POST /transactions", first+send+offset+`}`))
	for request, body := range map[string]string{"POST /transactions": first + send + offset + `}`, "POST /transactions/resolve": first + `}`} {
		if a := outcome(200, "committed", request, body); a.at("duplicate") != true || producer(a) != second {
			t.Errorf("%s: %s", request, a.body)
		}
	}
	if a := c.want(200, "GET /streams/s/topics/t/consumer-offsets?consumer_id=c", ""); fmt.Sprint(a.at("stored_offset")) != "0" {
		t.Errorf("offset: %s", a.body)
	}

	third := producer(outcome(409, "conflict", "POST /transactions", second+send+offset+`}`))
	a := outcome(409, "aborted", "POST /transactions", third+strings.Replace(send, `"s"`, `"nope"`, 1)+`}`)
	if a.at("code") != "stream_id_not_found" || !strings.Contains(a.at("reason").(string), "nope") {
		t.Errorf("missing stream: %s", a.body)
	}
	last := producer(outcome(409, "aborted", "POST /transactions/resolve", producer(a)+`}`))
	outcome(409, "expired", "POST /transactions", strings.Replace(last, `"x"`, `"unknown"`, 1)+send+`}`)
	c.want(200, "POST /transactions/init", `{"transactional_id":"x"}`)
	outcome(409, "fenced", "POST /transactions", last+send+`}`)
	c.want(409, "POST /transactions/init", last+`}`)
}

func TestUsedEpochWithOtherPartitioningIsAConflict(t *testing.T) {
	t.Parallel()
	c := startAsRoot(t)
	c.want(200, "POST /streams", `{"name":"s"}`)
	c.want(200, "POST /streams/s/topics",
		`{"name":"t","partitions_count":2,"compression_algorithm":"none","message_expiry":0,"max_topic_size":0}`)
	for _, kind := range []string{`"kind":"partition_id"`, `"kind":"messages_key","partitioner":"murmur2"`} {
		producer := c.want(200, "POST /transactions/init", `{"transactional_id":"x"}`)
		body := func(value string) string {
			return fmt.Sprintf(`{"transactional_id":"x","producer_id":%v,"epoch":%v,"sends":[{"stream_id":"s","topic_id":"t",`+
				`"partitioning":{%s,"value":%q},"messages":[{"payload":"YQ=="}]}]}`, producer.at("producer_id"), producer.at("epoch"), kind, value)
		}
		c.want(200, "POST /transactions", body("AAAAAA=="))
		c.want(200, "POST /transactions", body("AAAAAA=="))
		c.want(409, "POST /transactions", body("AQAAAA=="))
	}
}

package http_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

const messages = " /streams/s/topics/t/messages"

func produce(partition int, payload string) string {
	return fmt.Sprintf(`{"partitioning":{"kind":"partition_id","value":%q},"messages":[{"payload":%q}]}`, []string{"AAAAAA==", "AQAAAA=="}[partition], payload)
}

func TestDurabilityHeaderFollowsWriteCaching(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	for _, step := range [][2]string{{"true", "replicated-memory"}, {"false", "persisted"}} {
		root.want(204, "PUT /streams/s/topics/t", fmt.Sprintf(`{"name":"t","options":{"write.caching":%q}}`, step[0]))
		if got := root.want(201, "POST"+messages, produce(0, "eA==")).header.Get("Iggy-Durability"); got != step[1] {
			t.Errorf("with write.caching=%s it is %q", step[0], got)
		}
	}
}

func TestMessages(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	const headers = `[{"key":{"kind":"string","value":"a2V5"},"value":{"kind":"uint64","value":"AQAAAAAAAAA="}}]`
	a := root.want(201, "POST"+messages, `{"partitioning":{"kind":"partition_id","value":"AQAAAA=="},"messages":[
		{"id":7,"payload":"aGVsbG8=","user_headers":`+headers+`},
		{"id":"340282366920938463463374607431768211455","payload":"eA==","user_headers":null},
		{"id":"01890a5d-ac96-774b-bcce-b302099a8057","payload":"eA=="}, {"payload":"eA=="}]}`)
	a.is(`{"confirmations":[{"stream_id":0,"topic_id":0,"partition_id":1,"base_offset":0}]}`)
	if a.header.Get("Iggy-Durability") != "persisted" || a.header.Get("Iggy-View") == "" {
		t.Errorf("%v", a.header)
	}
	a = root.want(200, "GET"+messages+"?consumer_id=1&partition_id=1&count=2", "")
	message := func(id string, offset, headers, payload int, text, list string) string {
		return fmt.Sprintf(`{"header":{"checksum":"*","id":%s,"offset":%d,"timestamp":"*","origin_timestamp":"*","user_headers_length":%d,"payload_length":%d,"reserved":0},"payload":%q,"user_headers":%s}`,
			id, offset, headers, payload, text, list)
	}
	a.is(`{"partition_id":1,"current_offset":3,"count":2,"context":"*","messages":[` + message("7", 0, 21, 5, "aGVsbG8=", headers) + `,` +
		message("340282366920938463463374607431768211455", 1, 0, 1, "eA==", "[]") + `]}`)
	a = root.want(200, "GET"+messages+"?consumer_id=me&partition_id=1&kind=last&count=2", "")
	if a.at("messages", 0, "header", "id") != json.Number("2040782911132661522235942288014082135") ||
		a.at("messages", 1, "header", "id") == json.Number("0") {
		t.Errorf("%s", a.body)
	}
	for _, c := range []struct {
		query string
		count int
	}{
		{"kind=first", 4}, {"kind=o&value=3", 1}, {"value=9", 0}, {"kind=timestamp&value=1", 4},
		{"kind=next&count=3", 3}, {"kind=n&count=3&auto_commit=true", 3}, {"kind=next", 1},
	} {
		if a := root.want(200, "GET"+messages+"?consumer_id=c&partition_id=1&"+c.query, ""); fmt.Sprint(a.at("count")) != fmt.Sprint(c.count) {
			t.Errorf("%s: %s, want %d", c.query, a.body, c.count)
		}
	}
	root.refused(404, 404, "not_found", "GET /streams/s/topics/x/messages?consumer_id=1", "")
	root.refused(404, 3007, "partition_not_found", "GET"+messages+"?consumer_id=1&partition_id=9", "")
	root.refused(400, 4028, "invalid_key_value_length", "POST"+messages, `{"partitioning":{"kind":"messages_key","value":""},"messages":[{"payload":"eA=="}]}`)
	root.refused(400, 4009, "invalid_messages_count", "POST"+messages, `{"partitioning":{"kind":"balanced","value":""},"messages":[]}`)
	root.want(404, "POST /streams/s/topics/x/messages", produce(0, "eA=="))

	a = root.want(202, "POST"+messages+"?ack=none", produce(0, "eA=="))
	if a.header.Get("Iggy-Durability") != "none" || len(a.body) != 0 {
		t.Errorf("%v %s", a.header, a.body)
	}
	for deadline := time.Now().Add(20 * time.Second); ; {
		if a := root.want(200, "GET"+messages+"?consumer_id=1", ""); fmt.Sprint(a.at("count")) == "1" {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("%s", a.body)
		}
	}
}

// Concurrent sends of one credential each get their own confirmation, over connections of their own and over one.
func TestConcurrentSends(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"HTTP/1.1", "HTTP/2.0"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			root := startAsRoot(t)
			if protocol == "HTTP/2.0" {
				tr := &http.Transport{Protocols: new(http.Protocols)}
				tr.Protocols.SetUnencryptedHTTP2(true)
				root.http = &http.Client{Transport: tr}
				t.Cleanup(root.http.CloseIdleConnections)
			}
			root.topic()
			senders, each := 16, 20
			if testing.Short() {
				each = 4
			}
			var mu sync.Mutex
			seen := map[string]string{}
			var wg sync.WaitGroup
			for i := range senders {
				wg.Go(func() {
					for j := range each {
						a := root.do("POST"+messages, produce(0, fmt.Sprintf("%04d", i*each+j)))
						if a.status != 201 {
							t.Errorf("%d %s", a.status, a.body)
							return
						}
						mu.Lock()
						seen[fmt.Sprint(a.at("confirmations", 0, "base_offset"))] = fmt.Sprintf("%04d", i*each+j)
						mu.Unlock()
					}
				})
			}
			wg.Wait()
			a := root.want(200, "GET"+messages+"?consumer_id=1&count=1000", "")
			if len(seen) != senders*each || fmt.Sprint(a.at("count")) != fmt.Sprint(senders*each) {
				t.Fatalf("%d confirmations, %v messages", len(seen), a.at("count"))
			}
			polled := a.at("messages").([]any) // at decodes the whole body each time
			for i := range senders * each {
				if got := polled[i].(map[string]any)["payload"]; got != seen[fmt.Sprint(i)] {
					t.Fatalf("offset %d holds %v, confirmed to the sender of %s", i, got, seen[fmt.Sprint(i)])
				}
			}
		})
	}
}

func TestConsumerOffsets(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	const offsets = " /streams/s/topics/t/consumer-offsets"
	root.want(201, "POST"+messages, produce(1, "eA=="))
	root.refused(404, 404, "not_found", "GET"+offsets+"?consumer_id=c&partition_id=1", "")
	root.refused(404, 3021, "consumer_offset_not_found", "DELETE"+offsets+"/c?partition_id=1", "")
	for range 2 { // once more is not a repetition
		root.want(204, "PUT"+offsets, `{"consumer_id":"c","partition_id":1,"offset":0}`)
		root.want(200, "GET"+offsets+"?consumer_id=c&partition_id=1", "").is(`{"partition_id":1,"current_offset":0,"stored_offset":0}`)
		root.want(204, "DELETE"+offsets+"/c?partition_id=1", "")
		root.want(404, "GET"+offsets+"?consumer_id=c&partition_id=1", "")
	}
	root.want(204, "PUT"+offsets, `{"consumer_id":5,"partition_id":1,"offset":0}`)
	root.want(200, "GET"+offsets+"?consumer_id=5&partition_id=1", "")
	root.refused(400, 4100, "invalid_offset", "PUT"+offsets, `{"consumer_id":"c","partition_id":1,"offset":1}`)
	root.refused(400, 6, "invalid_identifier", "PUT"+offsets, `{"consumer_id":"c","partition_id":null,"offset":0}`)
}

func TestUnreadableRequests(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	deep := strings.Repeat("[", 100_000)
	for _, c := range []struct {
		request, body string
		status        int
	}{
		{"POST /streams", `{"name":`, 400},
		{"POST /streams", `{"name":"a"} x`, 400},
		{"POST /streams", "{\"name\":\"\xff\"}", 400},
		{"POST /streams", deep, 400},
		{"POST /streams", `{"name":` + deep + strings.Repeat("]", len(deep)) + `}`, 400},
		{"POST /streams", `{"name":5}`, 422},
		{"POST /streams", `{"name":null}`, 422},
		{"POST /streams", `{}`, 422},
		{"POST /streams", `[]`, 422},
		{"POST /streams", `{"name":""}`, 400},
		{"POST /streams", `{"name":"` + strings.Repeat("x", 256) + `"}`, 400},
		{"POST /streams/s/topics/t/partitions", `{"partitions_count":-1}`, 422},
		{"POST /streams/s/topics/t/partitions", `{"partitions_count":4294967296}`, 422},
		{"POST /streams/s/topics", `{"name":"x"}`, 422},
		{"POST /users", `{"username":"abc","password":"abc","status":"asleep"}`, 422},
		{"POST" + messages, `{"messages":[{"payload":"eA=="}]}`, 422},
		{"POST" + messages, `{"partitioning":{"kind":"balanced","value":""},"messages":[null]}`, 422},
		{"POST" + messages, `{"partitioning":{"kind":"balanced","value":""},"messages":[{"payload":"???"}]}`, 422},
		{"POST" + messages, `{"partitioning":{"kind":"balanced","value":""},"messages":[{"id":-1,"payload":"eA=="}]}`, 422},
		{"POST" + messages, `{"partitioning":{"kind":"balanced","value":""},"messages":[{"id":1.5,"payload":"eA=="}]}`, 422},
		{"POST" + messages, `{"partitioning":{"kind":"sideways","value":""},"messages":[{"payload":"eA=="}]}`, 422},
		{"POST" + messages, `{"partitioning":{"kind":"balanced","value":""},"messages":[{"payload":"eA==","user_headers":[{"key":{"kind":"mood","value":"eA=="},"value":{"kind":"raw","value":"eA=="}}]}]}`, 422},
		{"POST" + messages, `{"partitioning":{"kind":"balanced","value":""},"messages":[{}]}`, 400},
		{"POST" + messages, `{"partitioning":{"kind":"balanced","value":""},"messages":[{"payload":null}]}`, 400},
		{"POST" + messages + "?ack=maybe", produce(0, "eA=="), 400},
		{"GET" + messages + "?consumer_id=", "", 400},
		{"GET" + messages + "?consumer_id=1&count=x", "", 400},
		{"GET" + messages + "?consumer_id=1&kind=later", "", 400},
		{"GET" + messages + "?consumer_id=1&auto_commit=1", "", 400},
		{"GET /streams?consistency=eventual", "", 400},
		{"GET /streams?a=%zz", "", 400},
		{"GET /streams/" + strings.Repeat("x", 256), "", 400},
	} {
		if a := root.do(c.request, c.body); a.status != c.status {
			t.Errorf("%s %.100s: %d %s, want %d", c.request, c.body, a.status, a.body, c.status)
		}
	}
	r, _ := http.NewRequestWithContext(t.Context(), "POST", root.url+"/streams", strings.NewReader(`{"name":"x"}`))
	r.Header.Set("Authorization", "Bearer "+root.token)
	if a := root.send(r); a.status != 415 {
		t.Errorf("without a content type: %d", a.status)
	}
}

func TestEmptyPayload(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	root.want(201, "POST"+messages, produce(0, ""))
	a := root.want(200, "GET"+messages+"?partition_id=0", "")
	if a.at("messages", 0, "payload") != "" {
		t.Errorf("polled %s", a.body)
	}
}

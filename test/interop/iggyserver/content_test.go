package iggyserver

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// standalone are the consumers of the supplement.
var standalone = []string{"audit", "7"}

func (n *node) get(path string) (o object) {
	n.t.Helper()
	n.decode(n.do("GET "+path, ""), &o)
	return o
}

func (n *node) list(path string) (all []object) {
	n.t.Helper()
	n.decode(n.do("GET "+path, ""), &all)
	return all
}

// content describes everything that an import keeps.
func (n *node) content() (lines []string) {
	for _, u := range n.list("/users")[1:] { // each side keeps its root user
		lines = append(lines, "user"+n.get(fmt.Sprint("/users/", u["id"])).fields("id", "username", "created_at", "status", "permissions"))
	}
	for _, s := range n.list("/streams") {
		lines = append(lines, "stream"+s.fields("id", "name", "created_at", "topics_count"))
		if fmt.Sprint(s["topics_count"]) == "0" {
			continue
		}
		topics := fmt.Sprint("/streams/", s["id"], "/topics")
		for _, t := range n.list(topics) {
			lines = append(lines, n.topicContent(fmt.Sprint(topics, "/", t["id"]))...)
		}
	}
	return lines
}

func (n *node) topicContent(path string) (lines []string) {
	t := n.get(path)
	lines = append(lines, "topic"+t.fields("id", "name", "created_at", "partitions_count"))
	lines = append(lines, "options"+object(t["options"].(map[string]any)).fields(
		"message_expiry", "max_topic_size", "compression_algorithm", "segment_size"))
	var consumers []string
	for _, id := range standalone {
		consumers = append(consumers, "consumer_kind=consumer&consumer_id="+id)
	}
	for _, g := range n.list(path + "/consumer-groups") {
		lines = append(lines, "group"+g.fields("id", "name"))
		for _, kind := range []string{"consumer_group", "external_group"} {
			for _, key := range []string{"id", "name"} {
				consumers = append(consumers, fmt.Sprintf("consumer_kind=%s&consumer_id=%v", kind, g[key]))
			}
		}
	}
	for _, listed := range t["partitions"].([]any) {
		p := object(listed.(map[string]any))
		lines = append(lines, "partition"+p.fields("id", "created_at", "current_offset", "messages_count"))
		lines = append(lines, n.messages(fmt.Sprint(path, "/messages?consumer_id=99&kind=offset&count=1000&partition_id=", p["id"]))...)
		for _, consumer := range consumers {
			status, reply, err := n.try(fmt.Sprint("GET ", path, "/consumer-offsets?partition_id=", p["id"], "&", consumer), "")
			switch {
			case err != nil || status != http.StatusOK && status != http.StatusNotFound:
				n.t.Fatalf("offset of %s: status %d, %v: %s", consumer, status, err, reply)
			case status == http.StatusOK:
				var offset object
				n.decode(reply, &offset)
				lines = append(lines, "offset "+consumer+offset.fields("partition_id", "stored_offset"))
			}
		}
	}
	return lines
}

// messages reads a partition without gaps from offset 0.
func (n *node) messages(query string) (lines []string) {
	for {
		var polled struct {
			Messages []struct {
				Header      object
				Payload     string
				UserHeaders any `json:"user_headers"`
			}
		}
		n.decode(n.do(fmt.Sprint("GET ", query, "&value=", len(lines)), ""), &polled)
		if len(polled.Messages) == 0 {
			return lines
		}
		for _, m := range polled.Messages {
			header := m.Header.fields("offset", "id", "timestamp", "origin_timestamp")
			lines = append(lines, fmt.Sprint("message", header, " ", m.Payload, " ", m.UserHeaders))
		}
	}
}

func expectContent(t *testing.T, n *node, want []string) {
	t.Helper()
	if diff := cmp.Diff(want, n.content()); diff != "" {
		t.Errorf("content (-want +got):\n%s", diff)
	}
}

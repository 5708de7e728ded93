package http_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestSystem(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	if a := root.as("").want(200, "GET /ping", ""); string(a.body) != "pong" || a.header.Get("Iggy-View") != "" {
		t.Errorf("%q %v", a.body, a.header)
	}
	a := root.want(200, "GET /stats", "")
	if a.header.Get("Iggy-View") == "" || !strings.HasSuffix(a.at("memory_usage").(string), "B") || a.at("iggy_server_semver") == nil {
		t.Errorf("%s %v", a.body, a.header)
	}
	a.is(`{"process_id":"*","cpu_usage":"*","total_cpu_usage":"*","memory_usage":"*","total_memory":"*","available_memory":"*","run_time":"*",
		"start_time":"*","read_bytes":"*","written_bytes":"*","messages_size_bytes":"0 B","streams_count":0,"topics_count":0,"partitions_count":0,
		"segments_count":0,"messages_count":0,"clients_count":"*","consumer_groups_count":0,"hostname":"*","os_name":"*","os_version":"*",
		"kernel_version":"*","iggy_server_version":"*","iggy_server_semver":"*","cache_metrics":{},"threads_count":"*","free_disk_space":"*","total_disk_space":"*",
		"open_files_count":"*","open_files_limit":"*"}`)
	port := root.url[strings.LastIndex(root.url, ":")+1:]
	root.want(200, "GET /cluster/metadata", "").is(`{"name":"single-node","nodes":[{"replica_id":0,"name":"iggy-node","ip":"127.0.0.1",
		"endpoints":{"tcp":"*","quic":"*","http":` + port + `,"websocket":"*"},"role":"leader","status":"healthy"}],"http_scheme":"http"}`)
	a = root.want(200, "GET /options/topic", "")
	if a.at(1, "key") != "compression_algorithm" || a.at(1, "kind") != "string" || a.at(1, "updatable") != false ||
		a.at(2, "resettable") != true || fmt.Sprint(a.at(1, "default_value")) != "[110 111 110 101]" {
		t.Errorf("%s", a.body)
	}
	if a = root.want(200, "GET /options/user", ""); a.at(0, "key") != "username" || a.at(1, "key") != "status" {
		t.Errorf("%s", a.body)
	}
	root.refused(400, 3, "invalid_command", "GET /options/planet", "")
	a = root.want(200, "GET /clients", "")
	a = root.want(200, fmt.Sprintf("GET /clients/%v", a.at(0, "client_id")), "")
	a.is(`{"client_id":"*","user_id":"*","address":"*","transport":"HTTP","consumer_groups_count":0,"consumer_groups":[]}`)
	root.refused(404, 404, "not_found", "GET /clients/4000000000", "")
	root.want(400, "GET /clients/me", "")
	a = root.want(200, "POST /snapshot", `{"compression":"Stored","snapshot_types":["Test","ProcessList"]}`)
	if !strings.Contains(string(a.body), "process_list.txt") || a.header.Get("Content-Type") != "application/zip" ||
		!strings.Contains(a.header.Get("Content-Disposition"), "iggy_snapshot_") {
		t.Errorf("%q %v", a.body, a.header)
	}
	root.refused(501, 501, "feature_unavailable", "POST /snapshot", `{"compression":"Xz","snapshot_types":["All"]}`)
	root.want(422, "POST /snapshot", `{"compression":"Stored","snapshot_types":["Everything"]}`)
	a = root.want(200, "GET /metrics", "")
	if !strings.Contains(string(a.body), "\nstreams 0\n") || !strings.Contains(string(a.body), "http_requests_total ") {
		t.Errorf("%s", a.body)
	}
	root.want(404, "GET /nowhere", "")
	root.want(405, "PATCH /streams", "")
}

func TestHealth(t *testing.T) {
	t.Parallel()
	c := start(t)
	if a := c.want(200, "GET /healthz", ""); string(a.body) != "ok" {
		t.Errorf("%s", a.body)
	}
	c.want(200, "GET /readyz", "").is(`{"ready":true,"metadata":"ok","partitions":0,"unfit":0,"first_unfit":[]}`)
}

func TestStreamsAndTopics(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	const options = `"options":{"encryption_key_source":{"value":"none","kind":"string","explicit":false}}`
	root.want(200, "POST /streams", `{"name":"orders"}`).is(`{"id":0,"created_at":"*","name":"orders","size":"0 B","messages_count":0,"topics_count":0,` + options + `,"topics":[]}`)
	root.refused(400, 1012, "stream_name_already_exists", "POST /streams", `{"name":"orders"}`)
	const topic = `"created_at":"*","name":"eu","size":"0 B","message_expiry":18446744073709551615,"compression_algorithm":"gzip","max_topic_size":1073741824,
		"messages_count":0,"partitions_count":2,"options":"*"`
	const partition = `"created_at":"*","segments_count":1,"current_offset":0,"size":"0 B","messages_count":0,
		"context":"*","members":[0],"in_sync_members":"*"`
	a := root.want(200, "POST /streams/orders/topics", `{"name":"eu","partitions_count":2,"compression_algorithm":"gzip","message_expiry":0,"max_topic_size":1073741824}`)
	a.is(`{"id":0,` + topic + `,"partitions":[{"id":0,` + partition + `},{"id":1,` + partition + `}]}`)
	if fmt.Sprint(a.at("options", "compression_algorithm")) != "map[explicit:true kind:string value:gzip]" ||
		fmt.Sprint(a.at("options", "durability")) != "map[explicit:false kind:string value:persisted]" {
		t.Errorf("%s", a.body)
	}
	root.want(200, "GET /streams/0/topics", "").is(`[{"id":0,` + topic + `}]`)
	root.want(200, "GET /streams/orders", "").is(`{"id":0,"created_at":"*","name":"orders","size":"0 B","messages_count":0,"topics_count":1,` + options + `,"topics":[{"id":0,` + topic + `}]}`)
	root.want(200, "GET /streams", "").is(`[{"id":0,"created_at":"*","name":"orders","size":"0 B","messages_count":0,"topics_count":1,` + options + `}]`)
	root.want(200, "GET /streams/none/topics", "").is(`[]`)
	root.refused(404, 404, "not_found", "GET /streams/none", "")
	root.refused(404, 404, "not_found", "GET /streams/orders/topics/none", "")
	root.refused(404, 1009, "stream_id_not_found", "PUT /streams/7", `{"name":"x"}`)
	root.refused(400, 4041, "unsupported_option_key", "PUT /streams/orders", `{"name":"x","options":{"a":"b"}}`)
	root.want(204, "PUT /streams/orders", `{"name":"sales"}`)
	root.want(204, "PUT /streams/sales/topics/eu", `{"name":"us","compression_algorithm":"none"}`)
	if a := root.want(200, "GET /streams/sales/topics/us", ""); a.at("compression_algorithm") != "none" ||
		fmt.Sprint(a.at("max_topic_size")) != "1073741824" {
		t.Errorf("%s", a.body)
	}
	if a := root.want(200, "POST /streams/sales/topics/us/partitions", `{"partitions_count":3}`); len(a.body) != 0 {
		t.Errorf("%s", a.body)
	}
	root.refused(400, 2015, "too_many_partitions", "POST /streams/sales/topics/us/partitions", `{"partitions_count":1001}`)
	root.want(204, "DELETE /streams/sales/topics/us/partitions?partitions_count=1", "")
	root.want(400, "DELETE /streams/sales/topics/us/partitions", "")
	if a := root.want(200, "GET /streams/sales/topics/us", ""); fmt.Sprint(a.at("partitions_count")) != "4" {
		t.Errorf("%s", a.body)
	}
	root.want(204, "DELETE /streams/sales/topics/us/partitions/0?segments_count=1", "")
	root.want(400, "DELETE /streams/sales/topics/us/partitions/first?segments_count=1", "")
	root.want(204, "DELETE /streams/sales/topics/us/purge", "")
	root.want(204, "DELETE /streams/sales/purge", "")
	root.want(204, "DELETE /streams/sales/topics/us", "")
	root.want(204, "DELETE /streams/sales", "")
	root.refused(404, 1009, "stream_id_not_found", "DELETE /streams/sales", "")
}

func TestConsumerGroups(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	const groups = " /streams/s/topics/t/consumer-groups"
	root.want(200, "POST"+groups, `{"name":"g"}`).is(`{"id":0,"name":"g","partitions_count":2,"members_count":0,"members":[]}`)
	root.want(200, "GET"+groups, "").is(`[{"id":0,"name":"g","partitions_count":2,"members_count":0}]`)
	root.want(200, "GET"+groups+"/g", "").is(`{"id":0,"name":"g","partitions_count":2,"members_count":0,"members":[]}`)
	root.refused(404, 404, "not_found", "GET"+groups+"/h", "")
	root.refused(404, 1009, "stream_id_not_found", "GET /streams/x/topics/t/consumer-groups", "")
	root.refused(404, 2010, "topic_id_not_found", "GET /streams/s/topics/x/consumer-groups", "")
	root.want(204, "DELETE"+groups+"/0", "")
	root.want(404, "DELETE"+groups+"/0", "")
}

// topic makes the topic t with two partitions in the stream s.
func (c *caller) topic() {
	c.t.Helper()
	c.want(200, "POST /streams", `{"name":"s"}`)
	c.want(200, "POST /streams/s/topics", `{"name":"t","partitions_count":2,"compression_algorithm":"none","message_expiry":0,"max_topic_size":0}`)
}

package config

import (
	"fmt"
	"slices"
	"strings"
)

// inert are keys of Iggy's own engine, with the values that they have in its configuration files: those are
// accepted in silence. Others are accepted, too, but told of, since nothing comes of them.
var inert = map[string][]string{
	"memory_pool.enabled": {"true"}, "memory_pool.size": {"4 GiB"}, "memory_pool.bucket_capacity": {"8192"},
	"sharding.pin_cores": {"true"}, "sharding.inbox_capacity": {"1024", "65536"}, "sharding.reply_inbox_capacity": {"1024"},
	"sharding.shutdown_poll_interval": {"50 ms"}, "sharding.shutdown_join_timeout": {"30 s"}, "sharding.reconcile_periodic_interval": {"1 s"},
	"system.stream.path": {"streams"}, "system.topic.path": {"topics"}, "system.partition.path": {"partitions"},
	"system.state.enforce_fsync": {"false"}, "system.state.max_file_operation_retries": {"1"}, "system.state.retry_delay": {"1 s"},
	"system.backup.path": {"backup"}, "system.backup.compatibility.path": {"compatibility"},
	"system.compression.allow_override": {"false"}, "system.compression.default_algorithm": {"none"},
	"system.segment.archive_expired": {"false"}, "system.segment.cache_indexes": {"open_segment"},
	"system.recovery.recreate_missing_state": {"false"},
	"metadata.prepare_queue_depth":           {"32"}, "metadata.journal_slots": {"1024", "65536"},
	"partition.prepare_queue_depth": {"32"}, "partition.wal_bytes_max": {"256 MiB"}, "partition.wal_group_commit_delay_micros": {"0"},
	"partition.offset_reservation_lease": {"65536"}, "partition.evicted_ring_capacity": {"4096", "65536"},
	"partition.evicted_ring_bytes_max": {"16 MiB", "64 MiB"}, "partition.transfer_served_cache_bytes_max": {"2176 MiB"},
	"partition.transfer_artifact_bytes_max": {"1088 MiB"},
	"message_bus.max_batch":                 {"256"}, "message_bus.peer_queue_capacity": {"256", "4096"},
	"message_bus.replica_read_buffer_size": {"32 KiB"},
	"cluster.commit_broadcast_interval":    {"500 ms"}, "cluster.prepare_retransmit_interval": {"250 ms"},
	"cluster.view_change_retransmit_interval": {"500 ms"}, "cluster.view_change_status_timeout": {"5 s"},
	"cluster.request_start_view_retransmit_interval": {"1 s"}, "cluster.view_probe_attempts_max": {"5"},
	"cluster.repair_retry_interval": {"1 s"}, "cluster.repair_gap_debounce_interval": {"1 s"}, "cluster.repair_chunk_max": {"128"},
	"cluster.superblock_wedged_fatal_timeout": {"2 m"}, "cluster.coordinator.skip_shard_zero_for_replicas": {"true"},
	"cluster.coordinator.skip_shard_zero_for_clients": {"false"},
	"tcp.socket.override_defaults":                    {"false"},
	"tcp.socket.recv_buffer_size":                     {"100 KB"}, "tcp.socket.send_buffer_size": {"100 KB"},
	"tcp.socket.keepalive": {"false"}, "tcp.socket.nodelay": {"false"}, "tcp.socket.linger": {"0 s"},
	"tcp.socket_migration": {"true"}, "tcp.ipv6": {"false"},
	"telemetry.traces.transport": {"grpc"}, "telemetry.traces.endpoint": {"http://localhost:7281/v1/traces"},

	"external_auth.enabled": {"false"}, "external_auth.url": {""}, "external_auth.timeout": {"5 s"},
	"external_auth.max_concurrent_callouts": {"64"},
	"metadata.change_log_resource_capacity": {"65536"}, "metadata.change_log_activity_capacity": {"16384"},
	"encryption.retired_kek_fingerprints": {"[]", ""},

	"external_auth.credential_types":                   {"[username_password]"},
	"cluster.coordinator.replica_connections_per_peer": {"1"},
	"message_bus.client_request_queue_bytes_max":       {"256 MiB"},
	"message_bus.client_write_stall_timeout":           {"30 s"},
	"partition.repair_memory_bytes_max":                {"1 GiB"},
	"sharding.partition_io_capacity":                   {"16"},
	"sharding.partition_io_bytes_max":                  {"8 GiB"},
	"sharding.poll_completion_capacity":                {"1024"},

	// The release after Iggy 0.10
	"cluster.commit_heartbeat_grid":                      {"100 ms"},
	"cluster.commit_busy_heartbeat_interval":             {"500 ms"},
	"cluster.commit_busy_heartbeat_timeout":              {"5 s"},
	"cluster.commit_idle_heartbeat_interval":             {"1 s"},
	"cluster.commit_idle_heartbeat_timeout":              {"12 s"},
	"cluster.coordinator.skip_shard_zero_for_partitions": {"false"},
	"cluster.join.enabled":                               {"false"},
	"cluster.join.seeds":                                 {"[]"},
	"cluster.join.operation_id":                          {"0"},
	"cluster.join.endpoint":                              {""},
	"cluster.join.secret":                                {""},
	"cluster.migration.attestation_key_file":             {""},
	"cluster.overload.window":                            {"10 s"},
	"cluster.overload.ticks_run_percent_min":             {"70"},
	"cluster.overload.tick_lateness_p99_max":             {"250 ms"},
	"cluster.overload.entry_interval":                    {"30 s"},
	"cluster.overload.recovery_interval":                 {"60 s"},
	"cluster.overload.recovery_tick_lateness_p99_max":    {"10 ms"},
	"cluster.tls.voter_certificate_sha256":               {"[]"},
	"geo.origin":                                         {""},
	"http.metrics.topic_gauges":                          {"true"},
	"http.oidc.enabled":                                  {"false"},
	"http.oidc.display_name":                             {"SSO"},
	"http.oidc.issuer":                                   {""},
	"http.oidc.client_id":                                {""},
	"http.oidc.client_secret":                            {""},
	"http.oidc.public_url":                               {""},
	"http.oidc.scopes":                                   {"[openid email profile]"},
	"http.oidc.username_claim":                           {"email"},
	"http.oidc.required_claims":                          {"map[]"},
	"ipc.enabled":                                        {"true", "false"},
	"ipc.chunk_size":                                     {"64 KiB"},
	"node.free_space_reserve":                            {"1 GiB"},
	"partition.disk_io":                                  {"buffered"},
	"partition.journal_memory_node_bytes_max":            {"8 GiB"},
	"partition.checkpoint_idle_delay":                    {"30 s"},
	"partition.checkpoint_max_delay":                     {"5 m"},
	"partition.wal_reload_node_bytes_max":                {"4 GiB"},
	"sharding.shutdown_primary_handoff_timeout":          {"15 s"},
	"tcp.tls.client_auth.mode":                           {"disabled"},
	"tcp.tls.client_auth.ca_file":                        {""},
	"tiered_storage.backend":                             {"none"},
}

// unsupported are inert keys that are refused unless they have their default, with the reason.
var unsupported = map[string]string{
	"external_auth.enabled": "expected false: the external authentication callout is not implemented",
	"encryption.retired_kek_fingerprints": "expected an empty list: there are no wrapped stream keys, " +
		"so keep an old key in encryption.previous_keys until its messages have expired",
	"cluster.join.enabled":                   "expected false: " + joinRemedy,
	"cluster.join.seeds":                     "expected an empty list: " + joinRemedy,
	"cluster.migration.attestation_key_file": "expected nothing: Iggy's migration is not implemented; use whippet import iggy",
	"cluster.tls.voter_certificate_sha256": "expected an empty list: certificates cannot be pinned; " +
		"set cluster.tls.ca_file to a CA that signs only the certificates of this cluster's nodes",
	"geo.origin":               "expected nothing: geo topics are not implemented; use a mirror to copy topics between clusters",
	"http.oidc.enabled":        "expected false: configure single sign-on in http.jwt.trusted_issuers",
	"tcp.tls.client_auth.mode": "expected disabled: only Kafka's listeners verify client certificates, with kafka.tls.client_auth",
	"tiered_storage.backend":   "expected none: configure tiered storage with tiered.location",
}

// joinKey is a list of addresses here, and a table in Iggy's files.
const joinKey = "cluster.join"

const joinRemedy = `to add this node to a cluster, replace the table with the TCP addresses of its nodes: cluster.join = ["node-1:8090"]`

// takeJoinTable reads Iggy's form of cluster.join. An unknown key is refused, because a node that was meant to join would start on its own.
func (l *loader) takeJoinTable(table map[string]any, where func(string) string) {
	for name, v := range table {
		path := joinKey + "." + name
		if values, ok := inert[path]; ok {
			l.useless(path, v, where(path), values...)
		} else {
			l.problem(&Problem{Key: path, Takes: "is unknown: " + joinRemedy, Where: where(path)})
		}
	}
}

// mustBeFalse are inert keys whose true would promise what does not happen.
var mustBeFalse = []string{"system.segment.archive_expired", "system.recovery.recreate_missing_state"}

// inertValues are those of an inert key in Iggy's files. Most of its keys stood below system once.
func inertValues(path string) (values []string, ok bool) {
	if values, ok = inert[path]; !ok {
		values, ok = inert[strings.TrimPrefix(path, "system.")]
	}
	return values, ok
}

func inertVariable(name string) (path string, ok bool) {
	for p := range inert {
		for _, p := range []string{p, "system." + p} {
			if name == envName(p) {
				return p, true
			}
		}
	}
	return "", false
}

// useless takes a value that has no effect.
func (l *loader) useless(path string, v any, where string, usual ...string) {
	if slices.Contains(mustBeFalse, path) {
		if b, err := toBool(v); err != nil || b {
			l.problem(&Problem{Key: path, Given: fmt.Sprint(v), Takes: "expected false: the feature is not supported", Where: where})
			return
		}
	}
	if slices.ContainsFunc(usual, func(u string) bool { return equal(v, u) }) {
		return
	}
	if reason, refused := unsupported[strings.TrimPrefix(path, "system.")]; refused {
		l.problem(&Problem{Key: path, Given: show(v), Takes: reason, Where: where})
		return
	}
	l.inert = append(l.inert, path)
}

// equal reports whether two values mean the same, however they are written: "60 s" is "1 m".
func equal(a, b any) bool {
	if strings.EqualFold(strings.TrimSpace(fmt.Sprint(a)), strings.TrimSpace(fmt.Sprint(b))) {
		return true
	}
	if x, err := toDuration(a); err == nil {
		if y, err := toDuration(b); err == nil && x == y {
			return true
		}
	}
	x, err := toSize(a)
	y, err2 := toSize(b)
	return err == nil && err2 == nil && x == y
}

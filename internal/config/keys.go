package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// key is one row of the table of known keys.
type key struct {
	path string
	// old are the names of the older layout that mean the same.
	old []string
	// takes ends the sentence "… takes" of an error.
	takes string
	// secret values are masked in logs and left out of current_config.toml.
	secret bool
	// idle keys have no effect here; a value of their own is told of.
	idle bool
	// duration keys take a length of time.
	duration bool
	// set converts and stores.
	set func(c *Config, v any) error
	// get renders the value for current_config.toml and for display.
	get func(c *Config) any
}

// mask is shown instead of a secret.
const mask = "******"

type rule[T any] struct {
	takes string
	ok    func(T) bool
}

func row[T any](path, takes string, conv func(any) (T, error), show func(T) any, field func(*Config) *T, rules ...rule[T]) key {
	for _, r := range rules {
		takes = r.takes
	}
	return key{
		path: path, takes: takes,
		set: func(c *Config, v any) error {
			x, err := conv(v)
			if err != nil {
				return err
			}
			for _, r := range rules {
				if !r.ok(x) {
					return fmt.Errorf("out of bounds")
				}
			}
			*field(c) = x
			return nil
		},
		get: func(c *Config) any { return show(*field(c)) },
	}
}

func same[T any](v T) any { return v }

func str(path, takes string, f func(*Config) *string, rules ...rule[string]) key {
	return row(path, takes, toString, same, f, rules...)
}

func flag(path string, f func(*Config) *bool) key {
	return row(path, "true or false", toBool, same, f)
}

func num(path string, f func(*Config) *int64, lo, hi int64) key {
	takes := fmt.Sprintf("an integer from %d to %d", lo, hi)
	return row(path, takes, toInt, same, f, rule[int64]{takes, func(v int64) bool { return v >= lo && v <= hi }})
}

func dur(path string, f func(*Config) *time.Duration, rules ...rule[time.Duration]) key {
	k := row(path, "a duration such as 10 s or 500 ms", toDuration, func(d time.Duration) any { return FormatDuration(d) }, f, rules...)
	k.duration = true
	return k
}

func above() rule[time.Duration] {
	return rule[time.Duration]{"a positive duration such as 10 s or 500 ms", func(d time.Duration) bool { return d > 0 }}
}

func atLeast(min time.Duration) rule[time.Duration] {
	return rule[time.Duration]{"a duration of at least " + FormatDuration(min), func(d time.Duration) bool { return d >= min }}
}

func size(path string, f func(*Config) *ByteSize, lo, hi ByteSize) key {
	takes := fmt.Sprintf("a size from %s to %s, such as 64 MiB", lo, hi)
	return row(path, takes, toSize, func(b ByteSize) any { return b.String() }, f,
		rule[ByteSize]{takes, func(v ByteSize) bool { return v >= lo && v <= hi }})
}

func list(path, takes string, f func(*Config) *[]string) key {
	return row(path, takes, toList, func(v []string) any {
		if v == nil {
			return []string{}
		}
		return v
	}, f)
}

func oneOf(words ...string) rule[string] {
	takes := "one of " + strings.Join(words, ", ")
	return rule[string]{takes, func(s string) bool { return slices.Contains(words, s) }}
}

func notEmpty() rule[string] {
	return rule[string]{"a non-empty string", func(s string) bool { return strings.TrimSpace(s) != "" }}
}

// address accepts host:port with a literal IP, localhost or an empty host.
func address() rule[string] {
	return rule[string]{"an address such as 127.0.0.1:8090 (port 0 = any free port)", func(s string) bool {
		host, port, err := net.SplitHostPort(s)
		if err != nil {
			return false
		}
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return false
		}
		return host == "" || host == "localhost" || net.ParseIP(strings.Split(host, "%")[0]) != nil
	}}
}

// Secrets that are given must be good ones even while nothing uses them: they would fail on the day they are needed.

func encryptionKey() rule[string] {
	return rule[string]{errNotKey.Error(), func(s string) bool {
		_, err := parseKeys(s)
		return err == nil
	}}
}

var errNotKey = errors.New("32 bytes in base64")

// parseKeys reads any number of keys, with commas or space between them.
func parseKeys(s string) (keys [][]byte, err error) {
	for text := range strings.FieldsFuncSeq(s, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		k, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(k) != 32 {
			return nil, errNotKey
		}
		keys = append(keys, k)
	}
	return keys, nil
}

// toKeyList reads one key or a list of them into the form that parseKeys takes.
func toKeyList(v any) (string, error) {
	keys, err := toList(v)
	return strings.Join(keys, ","), err
}

func sharedSecret() rule[string] {
	return rule[string]{"at least 32 bytes", func(s string) bool { return s == "" || len(s) >= 32 }}
}

func (k key) secretly() key            { k.secret = true; return k }
func (k key) idly() key                { k.idle = true; return k }
func (k key) formerly(o ...string) key { k.old = append(k.old, o...); return k }

// unlimited is the upper bound of sizes that have none of their own.
const unlimited ByteSize = 1 << 50

// table lists every key with an effect. Order is the order of current_config.toml.
func table() []key {
	var ks []key
	add := func(k ...key) { ks = append(ks, k...) }
	add(
		str("path", "a directory", func(c *Config) *string { return &c.Path }, notEmpty()).formerly("system.path"),
		str("runtime.path", "a directory, relative to path", func(c *Config) *string { return &c.RuntimeDir },
			notEmpty()).formerly("system.runtime.path"),
		str("node.advertised_address", "an IP address or a DNS name without a port", func(c *Config) *string { return &c.AdvertisedAddress },
			rule[string]{"an IP address or a DNS name without a port, not 0.0.0.0 or ::",
				func(s string) bool { return s == "" || advertisable(s) }}),
		flag(trustedNetworkKey, func(c *Config) *bool { return &c.TrustedNetwork }),

		flag("tcp.enabled", func(c *Config) *bool { return &c.TCP.Enabled }),
		str("tcp.address", "", func(c *Config) *string { return &c.TCP.Address }, address()),
	)
	add(tlsKeys("tcp.tls", func(c *Config) *TLS { return &c.TCP.TLS }, true)...)
	add(
		flag("http.enabled", func(c *Config) *bool { return &c.HTTP.Enabled }),
		str("http.address", "", func(c *Config) *string { return &c.HTTP.Address }, address()),
		size("http.max_request_size", func(c *Config) *ByteSize { return &c.HTTP.MaxRequestSize }, 1, 256<<20),
		flag("http.web_ui", func(c *Config) *bool { return &c.HTTP.WebUI }),
		allowedHostsKey(),
		flag("http.cors.enabled", func(c *Config) *bool { return &c.HTTP.CORS.Enabled }),
		list("http.cors.allowed_methods", "a list of methods", func(c *Config) *[]string { return &c.HTTP.CORS.AllowedMethods }),
		list("http.cors.allowed_origins", "a list of origins, or [\"*\"]", func(c *Config) *[]string { return &c.HTTP.CORS.AllowedOrigins }),
		list("http.cors.allowed_headers", "a list of header names", func(c *Config) *[]string { return &c.HTTP.CORS.AllowedHeaders }),
		list("http.cors.exposed_headers", "a list of header names", func(c *Config) *[]string { return &c.HTTP.CORS.ExposedHeaders }),
		flag("http.cors.allow_credentials", func(c *Config) *bool { return &c.HTTP.CORS.AllowCredentials }),
		flag("http.cors.allow_private_network", func(c *Config) *bool { return &c.HTTP.CORS.AllowPrivateNetwork }),
		str("http.jwt.algorithm", "", func(c *Config) *string { return &c.HTTP.JWT.Algorithm }, oneOf("HS256", "HS384", "HS512")),
		str("http.jwt.issuer", "a string", func(c *Config) *string { return &c.HTTP.JWT.Issuer }),
		str("http.jwt.audience", "a string", func(c *Config) *string { return &c.HTTP.JWT.Audience }),
		list("http.jwt.valid_issuers", "a list of issuers", func(c *Config) *[]string { return &c.HTTP.JWT.ValidIssuers }),
		list("http.jwt.valid_audiences", "a list of audiences", func(c *Config) *[]string { return &c.HTTP.JWT.ValidAudiences }),
		jwtExpiry(),
		dur("http.jwt.clock_skew", func(c *Config) *time.Duration { return &c.HTTP.JWT.ClockSkew }).finite(),
		dur("http.jwt.not_before", func(c *Config) *time.Duration { return &c.HTTP.JWT.NotBefore }).finite(),
		str("http.jwt.encoding_secret", "a string", func(c *Config) *string { return &c.HTTP.JWT.EncodingSecret }).secretly(),
		str("http.jwt.decoding_secret", "a string", func(c *Config) *string { return &c.HTTP.JWT.DecodingSecret }).secretly(),
		flag("http.jwt.use_base64_secret", func(c *Config) *bool { return &c.HTTP.JWT.UseBase64Secret }),
		flag("http.metrics.enabled", func(c *Config) *bool { return &c.HTTP.MetricsEnabled }),
		str("http.metrics.endpoint", "", func(c *Config) *string { return &c.HTTP.MetricsPath },
			rule[string]{"a path that starts with /", func(s string) bool { return strings.HasPrefix(s, "/") }}),
		row("http.metrics.token", "a string", toToken, same, func(c *Config) *string { return &c.HTTP.MetricsToken }).secretly(),
	)
	add(tlsKeys("http.tls", func(c *Config) *TLS { return &c.HTTP.TLS }, false)...)
	add(
		flag("quic.enabled", func(c *Config) *bool { return &c.QUIC.Enabled }),
		str("quic.address", "", func(c *Config) *string { return &c.QUIC.Address }, address()),
		num("quic.max_concurrent_bidi_streams", func(c *Config) *int64 { return &c.QUIC.MaxStreams }, 1, 65536),
		size("quic.initial_mtu", func(c *Config) *ByteSize { return &c.QUIC.InitialMTU }, 1200, 65535),
		size("quic.send_window", func(c *Config) *ByteSize { return &c.QUIC.SendWindow }, 1, unlimited).idly(),
		size("quic.receive_window", func(c *Config) *ByteSize { return &c.QUIC.ReceiveWindow }, 1, 4<<30-1),
		size("quic.stream_receive_window", func(c *Config) *ByteSize { return &c.QUIC.StreamReceiveWindow }, 1, 4<<30-1),
		dur("quic.keep_alive_interval", func(c *Config) *time.Duration { return &c.QUIC.KeepAlive }),
		dur("quic.max_idle_timeout", func(c *Config) *time.Duration { return &c.QUIC.MaxIdle }),
		flag("quic.certificate.self_signed", func(c *Config) *bool { return &c.QUIC.SelfSigned }),
		str("quic.certificate.cert_file", "a file", func(c *Config) *string { return &c.QUIC.CertFile }),
		str("quic.certificate.key_file", "a file", func(c *Config) *string { return &c.QUIC.KeyFile }),
		flag("websocket.enabled", func(c *Config) *bool { return &c.WebSocket.Enabled }),
		str("websocket.address", "", func(c *Config) *string { return &c.WebSocket.Address }, address()),
		size("websocket.read_buffer_size", func(c *Config) *ByteSize { return &c.WebSocket.ReadBuffer }, 1, 1<<30).idly(),
		size("websocket.write_buffer_size", func(c *Config) *ByteSize { return &c.WebSocket.WriteBuffer }, 1, 1<<30).idly(),
		size("websocket.max_write_buffer_size", func(c *Config) *ByteSize { return &c.WebSocket.MaxWriteBuffer }, 0, unlimited).idly(),
		size("websocket.max_message_size", func(c *Config) *ByteSize { return &c.WebSocket.MaxMessage }, 256, 256<<20),
		size("websocket.max_frame_size", func(c *Config) *ByteSize { return &c.WebSocket.MaxFrame }, 256, 256<<20).idly(),
		flag("websocket.accept_unmasked_frames", func(c *Config) *bool { return &c.WebSocket.AcceptUnmasked }),
	)
	add(tlsKeys("websocket.tls", func(c *Config) *TLS { return &c.WebSocket.TLS }, true)...)
	add(kafkaKeys()...)
	add(schemaRegistryKeys()...)
	add(
		size("message_bus.max_message_size", func(c *Config) *ByteSize { return &c.Bus.MaxMessage }, 64<<10, 256<<20),
		num("message_bus.connections_max", func(c *Config) *int64 { return &c.Bus.MaxConnections }, -1, 1<<24).zeroIsUnlimited(),
		num("message_bus.client_queue_capacity", func(c *Config) *int64 { return &c.Bus.ClientQueue }, 1, 1<<20),
		dur("message_bus.handshake_grace", func(c *Config) *time.Duration { return &c.Bus.HandshakeGrace }, above()),
		dur("message_bus.close_grace", func(c *Config) *time.Duration { return &c.Bus.CloseGrace }, above()).idly(),
		dur("message_bus.close_peer_timeout", func(c *Config) *time.Duration { return &c.Bus.ClosePeer }, above()).idly(),
		dur("message_bus.reconnect_period", func(c *Config) *time.Duration { return &c.Bus.Reconnect }, above()),
		flag("heartbeat.enabled", func(c *Config) *bool { return &c.Heartbeat.Enabled }),
		dur("heartbeat.interval", func(c *Config) *time.Duration { return &c.Heartbeat.Interval }, above()),
		dur("consumer_group.rebalancing_timeout", func(c *Config) *time.Duration { return &c.Groups.RebalancingTimeout }, above()),
		dur("consumer_group.session_timeout", func(c *Config) *time.Duration { return &c.Groups.SessionTimeout }, above()),
		dur("consumer_group.heartbeat_interval", func(c *Config) *time.Duration { return &c.Groups.HeartbeatInterval }, above()).idly(),
		flag("data_maintenance.messages.cleaner_enabled", func(c *Config) *bool { return &c.Cleaner.Enabled }),
		dur("data_maintenance.messages.interval", func(c *Config) *time.Duration { return &c.Cleaner.Interval }),
		durOrForever("data_maintenance.messages.keep_unread_for", func(c *Config) *time.Duration { return &c.Cleaner.KeepUnread }),
		flag("scrub.enabled", func(c *Config) *bool { return &c.Scrub.Enabled }),
		dur("scrub.interval", func(c *Config) *time.Duration { return &c.Scrub.Interval }, above()),
		size("scrub.rate", func(c *Config) *ByteSize { return &c.Scrub.Rate }, 64<<10, 1<<40),
		flag("scrub.before_removal", func(c *Config) *bool { return &c.Scrub.BeforeRemoval }),
		num("personal_access_token.max_tokens_per_user", func(c *Config) *int64 { return &c.Tokens.MaxPerUser }, 1, 1<<20),
		flag("personal_access_token.cleaner.enabled", func(c *Config) *bool { return &c.Tokens.CleanerEnabled }),
		dur("personal_access_token.cleaner.interval", func(c *Config) *time.Duration { return &c.Tokens.CleanerInterval }),
		num("metadata.clients_table_max", func(c *Config) *int64 { return &c.Metadata.MaxClients }, 2, 65536),
		num("metadata.partitions_max", func(c *Config) *int64 { return &c.Metadata.MaxPartitions }, 0, 1<<30).zeroIsUnlimited(),
		flag("partition.validate_checksum", func(c *Config) *bool { return &c.Partition.ValidateChecksum }).idly().
			formerly("system.partition.validate_checksum"),
		num("partition.consumer_offsets_max", func(c *Config) *int64 { return &c.Partition.MaxConsumerOffsets }, 1, 262144),
		num("partition.dedup_clients_max", func(c *Config) *int64 { return &c.Partition.MaxDedupClients }, 1, 65536),
		cpuAllocation().formerly("system.sharding.cpu_allocation"),
		dur("sharding.shutdown_drain_timeout", func(c *Config) *time.Duration { return &c.Sharding.DrainTimeout }, above()).
			formerly("system.sharding.shutdown_drain_timeout"),
		dur("sharding.deferred_poll_max_wait", func(c *Config) *time.Duration { return &c.Sharding.DeferredWait }, above()),
		num("sharding.deferred_poll_max_pending", func(c *Config) *int64 { return &c.Sharding.DeferredPending }, 1, 65536),
		num("sharding.deferred_poll_max_pending_per_session", func(c *Config) *int64 { return &c.Sharding.DeferredPendingPerSession }, 1, 65536),
		size("sharding.deferred_poll_max_read_bytes", func(c *Config) *ByteSize { return &c.Sharding.DeferredReadBytes }, 1<<10, 1<<30),
		size("sharding.deferred_poll_max_inflight_bytes", func(c *Config) *ByteSize { return &c.Sharding.DeferredInFlightBytes }, 1<<10, 1<<40),

		str("logging.path", "a directory, relative to path", func(c *Config) *string { return &c.Logging.Path }, notEmpty()).
			formerly("system.logging.path"),
		logLevel().formerly("system.logging.level"),
		str("logging.format", "", func(c *Config) *string { return &c.Logging.Format }, oneOf("text", "json")),
		flag("logging.file_enabled", func(c *Config) *bool { return &c.Logging.FileEnabled }).formerly("system.logging.file_enabled"),
		size("logging.max_file_size", func(c *Config) *ByteSize { return &c.Logging.MaxFileSize }, 0, unlimited).
			formerly("system.logging.max_file_size"),
		size("logging.max_total_size", func(c *Config) *ByteSize { return &c.Logging.MaxTotalSize }, 0, unlimited).
			formerly("system.logging.max_total_size"),
		dur("logging.rotation_check_interval", func(c *Config) *time.Duration { return &c.Logging.RotationCheck }, atLeast(time.Second)).idly().
			formerly("system.logging.rotation_check_interval"),
		dur("logging.retention", func(c *Config) *time.Duration { return &c.Logging.Retention }).formerly("system.logging.retention"),
		dur("logging.sysinfo_print_interval", func(c *Config) *time.Duration { return &c.Logging.SysinfoInterval }).
			formerly("system.logging.sysinfo_print_interval"),
		flag("encryption.enabled", func(c *Config) *bool { return &c.Crypt.Enabled }).formerly("system.encryption.enabled"),
		str("encryption.key", "", func(c *Config) *string { return &c.Crypt.Key }, encryptionKey()).secretly().formerly("system.encryption.key"),
		str("encryption.key_file", "a file", func(c *Config) *string { return &c.Crypt.KeyFile }),
		row("encryption.previous_keys", "", toKeyList, same, func(c *Config) *string { return &c.Crypt.PreviousKeys },
			encryptionKey()).secretly(),

		flag("cluster.enabled", func(c *Config) *bool { return &c.Cluster.Enabled }),
		str("cluster.name", "", func(c *Config) *string { return &c.Cluster.Name }, notEmpty()),
		dur("cluster.heartbeat_timeout", func(c *Config) *time.Duration { return &c.Cluster.HeartbeatTimeout }, atLeast(100*time.Millisecond)),
		flag("cluster.forwarding", func(c *Config) *bool { return &c.Cluster.Forwarding }),
		networks("cluster.forwarded_networks", func(c *Config) *Networks { return &c.Cluster.ForwardedNetworks }),
		str("cluster.placement", "", func(c *Config) *string { return &c.Cluster.Placement }, oneOf("spread", "leader")),
		flag("cluster.rebalance", func(c *Config) *bool { return &c.Cluster.Rebalance }),
		str("cluster.default_replication_factor", "", func(c *Config) *string { return &c.Cluster.ReplicationFactor }, replicationFactor()),
		flag("cluster.default_write_caching", func(c *Config) *bool { return &c.Cluster.WriteCaching }),
		flag("cluster.auto_balance", func(c *Config) *bool { return &c.Cluster.AutoBalance }),
		size("cluster.move_rate", func(c *Config) *ByteSize { return &c.Cluster.MoveRate }, 1<<20, 1<<40),
		str("cluster.metadata_voters", "", func(c *Config) *string { return &c.Cluster.MetadataVoters }, oneOf("auto", "3", "5")),
		dur("cluster.shutdown_wait", func(c *Config) *time.Duration { return &c.Cluster.ShutdownWait }).finite(),
		dur("cluster.address_cache_time", func(c *Config) *time.Duration { return &c.Cluster.AddressCacheTime }).finite(),
		flag("cluster.auth.enabled", func(c *Config) *bool { return &c.Cluster.AuthEnabled }),
		str("cluster.auth.shared_secret", "", func(c *Config) *string { return &c.Cluster.Secret }, sharedSecret()).secretly(),
		str("cluster.auth.previous_shared_secret", "", func(c *Config) *string { return &c.Cluster.PreviousSecret }, sharedSecret()).secretly(),
		flag("cluster.tls.enabled", func(c *Config) *bool { return &c.Cluster.TLS.Enabled }),
		flag("cluster.tls.self_signed", func(c *Config) *bool { return &c.Cluster.TLS.SelfSigned }),
		str("cluster.tls.cert_file", "a file", func(c *Config) *string { return &c.Cluster.TLS.CertFile }),
		str("cluster.tls.key_file", "a file", func(c *Config) *string { return &c.Cluster.TLS.KeyFile }),
		str("cluster.tls.ca_file", "a file", func(c *Config) *string { return &c.Cluster.TLS.CAFile }),
	)
	add(joinKeys()...)
	add(telemetryKeys()...)
	add(auditKeys()...)
	add(mirrorKeys()...)
	add(tieredKeys()...)
	return ks
}

func tlsKeys(prefix string, f func(*Config) *TLS, selfSigned bool) []key {
	ks := []key{
		flag(prefix+".enabled", func(c *Config) *bool { return &f(c).Enabled }),
		str(prefix+".cert_file", "a file", func(c *Config) *string { return &f(c).CertFile }),
		str(prefix+".key_file", "a file", func(c *Config) *string { return &f(c).KeyFile }),
	}
	if selfSigned {
		ks = append(ks, flag(prefix+".self_signed", func(c *Config) *bool { return &f(c).SelfSigned }))
	}
	return ks
}

// jwtExpiry also takes "never".
func jwtExpiry() key {
	k := dur("http.jwt.access_token_expiry", func(c *Config) *time.Duration { return &c.HTTP.JWT.AccessExpiry })
	k.takes = "a duration such as 1 h, or never"
	set := k.set
	k.set = func(c *Config, v any) error {
		if s, ok := v.(string); ok {
			switch strings.ToLower(strings.TrimSpace(s)) {
			case "never", "never_expire":
				c.HTTP.JWT.AccessExpiry = 0
				return nil
			case "default", "server_default", "0":
				return errNotDuration
			}
		}
		return set(c, v)
	}
	k.get = func(c *Config) any {
		if c.HTTP.JWT.AccessExpiry == 0 {
			return "never"
		}
		return FormatDuration(c.HTTP.JWT.AccessExpiry)
	}
	return k
}

// cpuAllocation resolves the number of shards; pinning has no meaning here.
func cpuAllocation() key {
	k := str("sharding.cpu_allocation", "", func(c *Config) *string { return &c.Sharding.CPUAllocation })
	k.takes = "all, a number of shards from 1 to 1024, a range such as 0..4, or numa:auto"
	k.set = func(c *Config, v any) error {
		s, err := toString(v)
		if err != nil {
			return err
		}
		n, err := shards(strings.TrimSpace(s))
		if err != nil {
			return err
		}
		c.Sharding.CPUAllocation, c.Sharding.Shards = s, n
		return nil
	}
	return k
}

func shards(s string) (int, error) {
	if s == "all" || strings.HasPrefix(s, "numa:") {
		return 0, nil
	}
	lo, hi, isRange := strings.Cut(s, "..")
	if !isRange {
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 || n > 1024 {
			return 0, errNotCount
		}
		return n, nil
	}
	a, err1 := strconv.Atoi(lo)
	b, err2 := strconv.Atoi(hi)
	if err1 != nil || err2 != nil || a < 0 || b <= a || b-a > 1024 {
		return 0, errNotCount
	}
	return b - a, nil
}

var errNotCount = fmt.Errorf("not a number of shards")

func logLevel() key {
	k := str("logging.level", "", func(c *Config) *string { return &c.Logging.Level })
	k.takes = "one of trace, debug, info, warn, error, off"
	k.set = func(c *Config, v any) error {
		s, err := toString(v)
		if err != nil {
			return err
		}
		s = strings.ToLower(strings.TrimSpace(s))
		if s == "warning" {
			s = "warn"
		}
		if !slices.Contains([]string{"trace", "debug", "info", "warn", "error", "off"}, s) {
			return fmt.Errorf("not a level")
		}
		c.Logging.Level = s
		return nil
	}
	return k
}

// removed keys refuse the start; the value is the hint.
var removed = map[string]string{
	"system.topic.max_size":                              "use the topic option max_topic_size",
	"system.topic.message_expiry":                        "use the topic option message_expiry",
	"system.partition.enforce_fsync":                     "writes are flushed unless the topic has write.caching",
	"system.partition.messages_required_to_save":         "use the topic option messages_required_to_save",
	"system.partition.size_of_messages_required_to_save": "use the topic option size_of_messages_required_to_save",
	"system.segment.size":                                "use the topic option segment_size",
	"system.segment.preallocate":                         "use the topic option preallocate_segments",
	"system.message_deduplication":                       "sends are always deduplicated by their request ID",
	"system.message_deduplication.enabled":               "sends are always deduplicated by their request ID",
	"system.message_deduplication.max_entries":           "sends are always deduplicated by their request ID",
	"system.message_deduplication.expiry":                "sends are always deduplicated by their request ID",
}

// notConfiguration are IGGY_* variables that are no keys.
var notConfiguration = []string{
	"IGGY_CONFIG_PATH", defaultsVariable, "IGGY_ENV_PATH", "IGGY_ROOT_USERNAME", "IGGY_ROOT_PASSWORD",
	"IGGY_SHARD_RUNTIME_CAPACITY", "IGGY_DISPLAY_CONFIG", "IGGY_CI_BUILD",
}

// ofTools are the rests of names of variables that a server leaves to the command line and the tests.
var ofTools = []string{
	"HOME", "USERNAME", "PASSWORD", "PASSWORD_FILE", "TOKEN", "CONNECT", "KEYRING", "BACKUP_KEY", "RUN_DIR", "FLAGS", "SLOW", "SEED",
}

var notConfigurationPrefixes = []string{"IGGY_TEST_", "IGGY_CONNECTORS_", "IGGY_MCP_"}

// envName of a dotted path.
func envName(path string) string {
	return "IGGY_" + strings.ToUpper(strings.ReplaceAll(path, ".", "_"))
}

// advertisable: an IP that is not unspecified, or a name of RFC 1123 without a port.
func advertisable(s string) bool {
	if ip := net.ParseIP(s); ip != nil {
		return !ip.IsUnspecified()
	}
	if len(s) > 253 || s == "" {
		return false
	}
	labels := strings.Split(strings.TrimSuffix(s, "."), ".")
	for _, l := range labels {
		if l == "" || len(l) > 63 || l[0] == '-' || l[len(l)-1] == '-' {
			return false
		}
		for _, r := range l {
			if (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' {
				return false
			}
		}
	}
	// Only digits and dots is a mistyped address, not a name.
	return strings.ContainsFunc(s, func(r rune) bool { return r > '9' })
}

package config

import (
	"cmp"
	"maps"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
)

// The images of Apache and Confluent set the broker property a.b with KAFKA_A_B, and Bitnami's with KAFKA_CFG_A_B.
const (
	kafkaPrefix    = "KAFKA_"
	bitnamiPrefix  = "KAFKA_CFG_"
	allowPlaintext = "ALLOW_PLAINTEXT_LISTENER" // Bitnami's request for a default listener
	dynamicQuorum  = "CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"
)

// property is a broker property, with the variable or flag that set it. The zero value is an absent one.
type property struct{ source, value string }

// properties are indexed by the names of their variables without the prefix.
type properties map[string]property

// propertiesOf selects Kafka's variables from an environment.
func propertiesOf(env map[string]string) properties {
	p := properties{}
	for _, variable := range slices.Sorted(maps.Keys(env)) {
		value := strings.TrimSpace(env[variable])
		if quoted(value) { // Compose keeps the quotes of "- NAME='value'"
			value = value[1 : len(value)-1]
		}
		if !strings.HasPrefix(variable, kafkaPrefix) && variable != allowPlaintext || value == "" || isServiceLink(variable, value) {
			continue
		}
		name := strings.TrimPrefix(strings.TrimPrefix(variable, bitnamiPrefix), kafkaPrefix)
		if !strings.HasPrefix(p[name].source, bitnamiPrefix) {
			p[name] = property{variable, value}
		}
	}
	return p
}

// askForListener reports whether the properties describe a broker, unlike those that a client's or a shared environment may have.
func (p properties) askForListener() bool {
	allowed, _ := units.ParseBool(p[allowPlaintext].value)
	return allowed || p["LISTENERS"].value+p["ADVERTISED_LISTENERS"].value+p["ADVERTISED_HOST_NAME"].value != ""
}

// translation is the configuration of a standalone node that stands in for a Kafka broker.
type translation struct {
	values   map[string]any    // by key
	sources  map[string]string // of those values
	problems []*Problem

	given  properties
	unused properties // what has no effect
}

// translateKafka is a pure function. Its result must not be used if it has problems.
func translateKafka(given properties, network kafkaNetwork) *translation {
	t := &translation{values: map[string]any{}, sources: map[string]string{}, given: given, unused: maps.Clone(given)}
	t.refuseSecurity()
	t.refuseCluster()
	t.translateListeners(network)
	for _, row := range []struct{ name, key, unit string }{
		{"NUM_PARTITIONS", "kafka.default_partitions", ""},
		{"AUTO_CREATE_TOPICS_ENABLE", "kafka.auto_create", ""},
		{"TRANSACTION_MAX_TIMEOUT_MS", "kafka.transaction_max_timeout", " ms"},
		{"LOG_RETENTION_CHECK_INTERVAL_MS", "data_maintenance.messages.interval", " ms"},
	} {
		if p := t.use(row.name); p.value != "" {
			t.set(row.key, p.value+row.unit, p.source)
		}
	}
	t.translateTopicDefaults()
	return t
}

func (t *translation) use(name string) property {
	delete(t.unused, name)
	return t.given[name]
}

func (t *translation) set(key string, value any, source string) {
	t.values[key], t.sources[key] = value, source
}

func (t *translation) refuse(p property, takes string) {
	t.problems = append(t.problems, &Problem{Key: p.source, Given: strconv.Quote(p.value), Takes: takes})
}

// variables lists the sources of the properties, without their values, which may be secrets.
func (p properties) variables() string {
	var names []string
	for _, each := range p {
		names = append(names, each.source)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// topicDefaults are the properties that decide what retention and compaction delete. As in Kafka, the first one of a config wins.
var topicDefaults = []struct {
	name, config string
	factor       int64 // 0 = not an integer
}{
	{"LOG_CLEANUP_POLICY", "cleanup.policy", 0},
	{"LOG_CLEANER_DELETE_RETENTION_MS", "delete.retention.ms", 1},
	{"LOG_CLEANER_MAX_COMPACTION_LAG_MS", "max.compaction.lag.ms", 1},
	{"LOG_CLEANER_MIN_CLEANABLE_RATIO", "min.cleanable.dirty.ratio", 0},
	{"LOG_CLEANER_MIN_COMPACTION_LAG_MS", "min.compaction.lag.ms", 1},
	{"LOG_RETENTION_BYTES", "retention.bytes", 1},
	{"LOG_RETENTION_MS", "retention.ms", 1},
	{"LOG_RETENTION_MINUTES", "retention.ms", 60_000},
	{"LOG_RETENTION_HOURS", "retention.ms", 3_600_000},
	{"LOG_SEGMENT_BYTES", "segment.bytes", 1},
	{"LOG_ROLL_MS", "segment.ms", 1},
	{"LOG_ROLL_HOURS", "segment.ms", 3_600_000},
}

func (t *translation) translateTopicDefaults() {
	var configs, sources []string
	last := ""
	for _, row := range topicDefaults {
		if t.given[row.name].value == "" || row.config == last {
			continue
		}
		p := t.use(row.name)
		if row.factor != 0 {
			n, err := strconv.ParseInt(p.value, 10, 64)
			if err != nil || n > math.MaxInt64/row.factor {
				t.refuse(p, "expected an integer without a unit, or -1 for no limit")
			}
			p.value = strconv.FormatInt(max(max(n, -1)*row.factor, -1), 10)
		}
		configs, sources, last = append(configs, row.config+"="+p.value), append(sources, p.source), row.config
	}
	if configs != nil {
		t.set("kafka.default_topic_configs", configs, strings.Join(sources, ", "))
	}
}

const securityRemedy = "Kafka's variables configure only plaintext listeners without a login. Remove it, or run \"server\" with " +
	"WHIPPET_ROOT_USERNAME, WHIPPET_ROOT_PASSWORD, WHIPPET_KAFKA_ADDRESS and WHIPPET_KAFKA_ADVERTISED_ADDRESS for SASL and ACLs, " +
	"and WHIPPET_KAFKA_TLS_* for TLS (docs/operations/secure.md)"

// securityProperty matches the properties that give a broker its mechanisms, users or certificate.
var securityProperty = regexp.MustCompile(`^(LISTENER_NAME_.*_)?(SASL_ENABLED_MECHANISMS|SASL_JAAS_CONFIG|SSL_KEYSTORE_.*)$|^CLIENT_USERS$`)

func (t *translation) refuseSecurity() {
	for _, name := range slices.Sorted(maps.Keys(t.given)) {
		if securityProperty.MatchString(name) { // the value may be a secret
			t.problems = append(t.problems, &Problem{Key: t.given[name].source, Takes: "asks for SASL or TLS, but " + securityRemedy})
		}
	}
	// Whippet's own variables look like Kafka's if their prefix is forgotten.
	for _, name := range []string{"TLS_ENABLED", "SCRAM"} {
		if on, err := units.ParseBool(t.given[name].value); on || err != nil && t.given[name].value != "" {
			t.refuse(t.given[name], "which asks for SASL or TLS, but "+securityRemedy)
		}
	}
	if p := t.given["ANONYMOUS_USER"]; p.value != "" && p.value != defaultRoot {
		t.refuse(p, "which restricts anonymous clients, but "+securityRemedy)
	}
	// Anonymous clients act as the root user, whom no ACL binds. With allow.everyone.if.no.acl.found, Kafka still enforces those that exist.
	exempt := slices.ContainsFunc(strings.Split(t.given["SUPER_USERS"].value, ";"), func(principal string) bool {
		return strings.TrimSpace(principal) == "User:ANONYMOUS"
	})
	if p := t.given["AUTHORIZER_CLASS_NAME"]; p.value != "" && !exempt {
		t.refuse(p, "which asks for ACLs, but "+securityRemedy)
	}
}

// refuseCluster keeps the services of one Kafka cluster from becoming unrelated nodes.
func (t *translation) refuseCluster() {
	refuse := func(name string) {
		t.refuse(t.given[name], "which implies several nodes, but Kafka's variables configure only a single one. If this is the only broker, "+
			"remove the variable. For a cluster, use Whippet's compose.yaml (docs/containers.md)")
	}
	for _, name := range []string{"CONTROLLER_QUORUM_VOTERS", dynamicQuorum, "INITIAL_CONTROLLERS"} {
		if len(units.SplitList(t.given[name].value)) > 1 {
			refuse(name)
		}
	}
	counts := []string{
		"DEFAULT_REPLICATION_FACTOR", "OFFSETS_TOPIC_REPLICATION_FACTOR", "TRANSACTION_STATE_LOG_REPLICATION_FACTOR", "MIN_INSYNC_REPLICAS",
	}
	// With ZooKeeper or a dynamic quorum, one of several brokers looks like a single one. Their IDs differ, so only that with ID 1 starts.
	first := cmp.Or(t.given["NODE_ID"].value, t.given["BROKER_ID"].value) == "1"
	switch roles := len(units.SplitList(t.given["PROCESS_ROLES"].value)); {
	case roles == 1:
		refuse("PROCESS_ROLES")
	case t.given["ZOOKEEPER_CONNECT"].value != "" && !first:
		refuse("ZOOKEEPER_CONNECT")
	case len(units.SplitList(t.given[dynamicQuorum].value)) == 1 && !first && !t.isOwnController():
		refuse(dynamicQuorum)
	case roles == 0:
		counts = append(counts, "BROKER_ID", "NODE_ID")
	}
	for _, name := range counts {
		if n, _ := strconv.Atoi(t.given[name].value); n > 1 {
			refuse(name)
		}
	}
}

// isOwnController reports whether the dynamic quorum is one of the broker's own ports on loopback, which no other container can join.
func (t *translation) isOwnController() bool {
	host, port, _ := net.SplitHostPort(t.given[dynamicQuorum].value)
	listens := func(listener string) bool { return strings.HasSuffix(listener, ":"+port) }
	return Node{Host: host}.Loopback() && slices.ContainsFunc(units.SplitList(t.given["LISTENERS"].value), listens)
}

package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// translated takes variables that are separated by white space. Their prefix KAFKA_ is implied.
func translated(variables string) *translation {
	env := map[string]string{}
	for _, variable := range strings.Fields(variables) {
		name, value, _ := strings.Cut(variable, "=")
		env[kafkaPrefix+name] = value
	}
	return translateKafka(propertiesOf(env), kafkaNetwork{"0.0.0.0", "9092", "box", ""})
}

func TestTranslateKafka(t *testing.T) {
	const usual = "address=0.0.0.0:9092 advertised_address=box:9092"
	for name, c := range map[string]struct{ variables, want, unused string }{
		"KRaft with two networks": {
			`NODE_ID=7 PROCESS_ROLES=broker,controller CONTROLLER_QUORUM_VOTERS=7@k:9093 CONTROLLER_LISTENER_NAMES=raft
			LISTENERS=RAFT://k:9093,in://k:19092,OUT://:9092 ADVERTISED_LISTENERS=OUT://localhost:29092,IN://k:19092
			LISTENER_SECURITY_PROTOCOL_MAP=RAFT:SSL,IN:PLAINTEXT,OUT:plaintext,SSL:SSL`,
			"address=0.0.0.0:19092 advertised_address=k:19092 listeners=[map[address:0.0.0.0:9092 advertised:localhost:29092 name:OUT]]",
			"KAFKA_CONTROLLER_QUORUM_VOTERS, KAFKA_NODE_ID, KAFKA_PROCESS_ROLES",
		},
		"Confluent derives the listeners": {
			"BROKER_ID=1 ADVERTISED_LISTENERS=PLAINTEXT://k:29092", "address=0.0.0.0:29092 advertised_address=k:29092", "KAFKA_BROKER_ID",
		},
		"Bitnami keeps its port": {"CFG_ADVERTISED_LISTENERS=PLAINTEXT://k:29092", "address=0.0.0.0:9092 advertised_address=k:29092", ""},
		"no advertised host":     {"CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092", usual, ""},
		"loopback stays":         {"LISTENERS=PLAINTEXT://localhost:9092", "address=localhost:9092 advertised_address=localhost:9092", ""},
		"IPv6 in quotes":         {`LISTENERS="PLAINTEXT://[::1]:9092"`, "address=[::1]:9092 advertised_address=", ""},
		"host name and port":     {"ADVERTISED_HOST_NAME=k ADVERTISED_PORT=1", "address=0.0.0.0:9092 advertised_address=k:1", ""},
		"a Kubernetes service":   {"PORT=tcp://10.0.0.1:9092 SERVICE_HOST=10.0.0.1 ADVERTISED_HOST_NAME=box", usual, ""},
		"topics": {
			"NUM_PARTITIONS=2 CFG_NUM_PARTITIONS=3 AUTO_CREATE_TOPICS_ENABLE=false", usual + " auto_create=false default_partitions=3", "",
		},
		"the finest retention wins": {
			"LOG_RETENTION_HOURS=1 LOG_RETENTION_MINUTES=2 LOG_RETENTION_BYTES=500 LOG_CLEANUP_POLICY=compact,delete",
			usual + " default_topic_configs=[cleanup.policy=compact,delete retention.bytes=500 retention.ms=120000]", "KAFKA_LOG_RETENTION_HOURS",
		},
		"unlimited hours": {"LOG_RETENTION_HOURS=-1 LOG_ROLL_HOURS=1", usual + " default_topic_configs=[retention.ms=-1 segment.ms=3600000]", ""},
		"compaction": {
			"LOG_CLEANER_DELETE_RETENTION_MS=1 LOG_CLEANER_MAX_COMPACTION_LAG_MS=3 LOG_CLEANER_MIN_CLEANABLE_RATIO=0.1 " +
				"LOG_CLEANER_MIN_COMPACTION_LAG_MS=2",
			usual + " default_topic_configs=[delete.retention.ms=1 max.compaction.lag.ms=3 min.cleanable.dirty.ratio=0.1 min.compaction.lag.ms=2]",
			"",
		},
		"an open authorizer": {
			"AUTHORIZER_CLASS_NAME=A SUPER_USERS=User:admin;User:ANONYMOUS", usual, "KAFKA_AUTHORIZER_CLASS_NAME, KAFKA_SUPER_USERS",
		},
	} {
		result := translated(c.variables)
		var values []string
		for _, key := range slices.Sorted(maps.Keys(result.values)) {
			values = append(values, fmt.Sprint(strings.TrimPrefix(key, "kafka."), "=", result.values[key]))
		}
		if got := strings.Join(values, " "); got != c.want || result.unused.variables() != c.unused || result.problems != nil {
			t.Errorf("%s: got %s\nwant %s\nunused: %s; problems: %v", name, got, c.want, result.unused.variables(), result.problems)
		}
	}
}

func TestTranslateKafkaRefuses(t *testing.T) {
	const secure, cluster = "WHIPPET_ROOT_PASSWORD", "compose.yaml"
	for _, c := range []struct{ variables, remedy string }{ // the first variable is the cause
		{"LISTENERS=PLAINTEXT://:9092,SASL_SSL://:9093", secure},
		{"ADVERTISED_LISTENERS=SSL://k:9093", secure},
		{"CFG_LISTENERS=PLAINTEXT://:9092 CFG_LISTENER_SECURITY_PROTOCOL_MAP=plaintext:SASL_PLAINTEXT", secure},
		{"SSL_KEYSTORE_PASSWORD=hunter2", secure},
		{"LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG=hunter2", secure},
		{"CLIENT_USERS=app", secure},
		{"AUTHORIZER_CLASS_NAME=A", secure},
		{"AUTHORIZER_CLASS_NAME=A ALLOW_EVERYONE_IF_NO_ACL_FOUND=true", secure},
		{"AUTHORIZER_CLASS_NAME=A SUPER_USERS=User:ANONYMOUS2", secure},
		{"TLS_ENABLED=true", secure},
		{"TLS_ENABLED=On", secure},
		{"TLS_ENABLED=required", secure},
		{"SCRAM=true", secure},
		{"ANONYMOUS_USER=reader", secure},
		{"CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093 NODE_ID=3 PROCESS_ROLES=broker,controller", cluster},
		{"CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093 NODE_ID=0 PROCESS_ROLES=broker,controller", cluster},
		{"CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=localhost:9093 NODE_ID=0 LISTENERS=A://:9094,CONTROLLER://:9095", cluster},
		{"CFG_CONTROLLER_QUORUM_VOTERS=0@a:9093,1@b:9093", cluster},
		{"PROCESS_ROLES=broker", cluster},
		{"PROCESS_ROLES=controller LISTENERS=CONTROLLER://:9093", cluster},
		{"OFFSETS_TOPIC_REPLICATION_FACTOR=3", cluster},
		{"ZOOKEEPER_CONNECT=z:2181 BROKER_ID=2", cluster},
		{"ZOOKEEPER_CONNECT=z:2181 BROKER_ID=0", cluster},
		{"ZOOKEEPER_CONNECT=z:2181", cluster},
		{"BROKER_ID=2", cluster},
		{"LISTENERS=PLAINTEXT://k", "HOST:PORT"},
		{"LISTENERS=A://:1,A://:2", "different names"},
		{"LISTENERS=CONTROLLER://:9093", "for clients"},
		{"ADVERTISED_LISTENERS=A://k:1,B://localhost:1", "different port"},
		{"ADVERTISED_LISTENERS=B://k:1 LISTENERS=A://:1", "same names"},
		{"LOG_RETENTION_HOURS=1d", "integer"},
		{"LOG_RETENTION_HOURS=9223372036854775807", "integer"},
	} {
		cause, _, _ := strings.Cut(c.variables, "=")
		got := fmt.Sprint(translated(c.variables).problems)
		if !strings.HasPrefix(got, "[KAFKA_"+cause+":") || !strings.Contains(got, c.remedy) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: %s", c.variables, got)
		}
	}
}

func TestSingleBrokersAreAccepted(t *testing.T) {
	for _, variables := range []string{
		"BROKER_ID=1 ZOOKEEPER_CONNECT=z:2181",
		"BROKER_ID=0",
		"NODE_ID=1 PROCESS_ROLES=broker,controller CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=k:9093",
		"NODE_ID=0 PROCESS_ROLES=broker,controller CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=localhost:9093 LISTENERS=A://:9092,CONTROLLER://:9093",
	} {
		if problems := translated(variables).problems; problems != nil {
			t.Errorf("%s: %v", variables, problems)
		}
	}
}

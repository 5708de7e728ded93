package config

import (
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// An unknown key is ignored with a warning, unless it was meant to secure the node, which would then run unprotected.

// These patterns match names in the form of flatten.
var (
	// securityKey matches the known keys that protect a node, and the unknown ones in their sections.
	securityKey = regexp.MustCompile(`^(audit|(system_)?encryption)(_|$)|^(tcp|http|websocket|quic|kafka|cluster|telemetry)_(.*_)?` +
		`(m?tls|ssl|sasl|scram|auth|security|certificate|mechanisms?|principal|client_ca|jwt|cors|anonymous|metrics_token)(_|$)`)
	// securityWord matches keys of a file that ask for protection outside these sections.
	securityWord = regexp.MustCompile(`(^|_)(m?tls|ssl|sasl|scram|auth|authentication|authorizer|security|encryption|metrics_token)(_|$)`)
	listIndex    = regexp.MustCompile(`_\d+_`)
)

// serviceLink matches the variables that Kubernetes sets for each service of a namespace, except NAME_PORT.
var serviceLink = regexp.MustCompile(`_SERVICE_(HOST$|PORT(_|$))|_PORT_\d+_(TCP|UDP|SCTP)(_|$)`)

// isServiceLink reports whether a variable describes a Kubernetes service, whose name may resemble a security key: whippet-kafka-tls.
func isServiceLink(name, value string) bool {
	return serviceLink.MatchString(name) || strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://")
}

// maxTypo is the edit distance within which an unknown name counts as a misspelling. Two swapped letters have the distance 2.
const maxTypo = 2

// isTypo reports whether a flattened name is a misspelling of a known one. Two wrong letters make another word of a short one, such as
// port of cors or path of auth, unless they are swapped.
func isTypo(name, known string) bool {
	if d := distance(name, known); d != maxTypo {
		return d < maxTypo
	}
	letters := func(word string) []byte { return slices.Sorted(slices.Values([]byte(word))) }
	words, meant := strings.Split(name, "_"), strings.Split(known, "_")
	for i := range min(len(words), len(meant)) {
		if len(words) == len(meant) && len(meant[i]) <= 4 && distance(words[i], meant[i]) == maxTypo {
			return slices.Equal(letters(words[i]), letters(meant[i]))
		}
	}
	return true
}

// flatten gives keys and variables without their prefix one spelling.
func flatten(name string) string {
	return listIndex.ReplaceAllString(strings.NewReplacer(".", "_", "-", "_").Replace(strings.ToLower(name)), "_0_")
}

// securityMistake reports whether an unknown name was meant to be a security key, and which known key is the closest, if any is close.
func securityMistake(name string, inFile bool) (meant string, mistake bool) {
	flat, known := flatten(name), map[string]string{}
	for path, effective := range KnownKeys() {
		if effective {
			known[flatten(path)] = path
		}
	}
	names := slices.Sorted(maps.Keys(known))
	mistake = securityKey.MatchString(flat) || inFile && securityWord.MatchString(flat)
	// "kafka.tls = true" and "kafka.ssl = true" mean kafka.tls.enabled.
	for _, form := range []string{flat, flat + "_enabled"} {
		form = strings.Replace(form, "ssl", "tls", 1)
		if near := nearest(form, names, 1); len(near) > 0 && isTypo(form, near[0]) {
			return known[near[0]], mistake || securityKey.MatchString(near[0])
		}
	}
	if strings.HasPrefix(flat, "audit") { // the file enables the audit log
		meant = "audit.file"
	} else if near := nearest(flat, names, 1); len(near) > 0 {
		meant = known[near[0]]
	}
	return meant, mistake
}

// unknownSecurityKey begins the explanation of a [Problem] that is about a name. test/compat looks for its first words.
const unknownSecurityKey = "unknown security setting, without which the node could run unprotected"

// refuseSecurityMistake reports a problem if an unknown name was meant to be a security key. It omits the value, which may be a secret.
func (l *loader) refuseSecurityMistake(name, shown, where string) bool {
	inFile := name == shown
	meant, mistake := securityMistake(name, inFile)
	if !mistake {
		return false
	}
	remedy := "correct or remove it"
	if equivalent, ok := kafkaEquivalent(name); ok {
		remedy = "it belongs to Apache Kafka; use " + equivalent
	} else if meant != "" {
		if !inFile {
			meant = strings.TrimSuffix(shown, name) + strings.TrimPrefix(envName(meant), theirs)
		}
		remedy += "; the closest is " + meant
	}
	l.problem(&Problem{Key: shown, Takes: unknownSecurityKey + ": " + remedy, Where: where})
	return true
}

// refuseRootMistake reports a problem if an unknown variable was meant to give the root credentials. Beside a password it is harmless: an
// entry point may have read that from the file that WHIPPET_ROOT_PASSWORD_FILE names.
func (l *loader) refuseRootMistake(name string, env map[string]string) bool {
	if !strings.HasPrefix(name, theirs+"ROOT_") || env["IGGY_ROOT_PASSWORD"] != "" {
		return false
	}
	l.problem(&Problem{Key: l.spelled[name], Takes: unknownSecurityKey + ": use WHIPPET_ROOT_USERNAME and WHIPPET_ROOT_PASSWORD"})
	return true
}

// unknownKey reports a key of a file. nearest has the most similar known name, if there is one.
func (l *loader) unknownKey(path, where string, nearest []string) {
	if l.refuseSecurityMistake(path, path, where) {
		return
	}
	args := []any{"key", path, "where", where}
	if equivalent, ok := kafkaEquivalent(path); ok {
		args = append(args, "use", equivalent)
	} else if len(nearest) > 0 {
		args = append(args, "nearest", nearest[0])
	}
	l.rep.note(slog.LevelWarn, "unknown configuration key ignored", args...)
}

// warnOfKafkaVariables reports the variables that set broker properties in Kafka's container images. It also reports ours without
// their prefix. Other names with KAFKA_ usually belong to clients or to Kubernetes, and are reported only if they are in .env.
func (l *loader) warnOfKafkaVariables() {
	const text = "environment variable of Apache Kafka ignored"
	for _, name := range slices.Sorted(maps.Keys(l.environment)) {
		if !strings.HasPrefix(name, kafkaPrefix) {
			continue
		}
		switch equivalent, known := kafkaEquivalent(name); {
		case known:
			l.rep.note(slog.LevelWarn, text, "variable", name, "use", equivalent)
		case Configures(ours + name):
			l.rep.note(slog.LevelWarn, text, "variable", name, "use", ours+name)
		case l.inDotenv[name] > 0:
			l.rep.note(slog.LevelWarn, text, "variable", name)
		}
	}
}

// kafkaProperties maps the beginnings of Kafka's broker properties to their equivalents.
var kafkaProperties = []struct{ prefixes, equivalent string }{
	{"num_partitions", "kafka.default_partitions"},
	{"auto_create_topics_enable", "kafka.auto_create"},
	{"transaction_max_timeout_ms", "kafka.transaction_max_timeout"},
	{"transaction_state_log", "nothing: transactions are replicated by the coordinators"},
	{"default_replication_factor", "cluster.default_replication_factor"},
	{"listeners", "kafka.address or kafka.listeners"},
	{"advertised_listeners", "node.advertised_address, kafka.advertised_address or kafka.listeners"},
	{"log_dir log_dirs", "path"},
	{"process_roles", "nothing: every node serves clients, and the cluster chooses the metadata voters"},
	{"message_max_bytes socket_request_max_bytes", "message_bus.max_message_size"},
	{"broker_rack", "node.zone"},
	{"replica_selector_class", "kafka.follower_fetch"},
	{"broker_id node_id", "--replica-id"},
	{"controller_quorum zookeeper_connect", "cluster.nodes or cluster.join"},
	{"log_retention log_segment_bytes log_cleanup_policy", "the options of each topic, or kafka.default_topic_configs"},
	{"listener_security_protocol_map", "kafka.anonymous_user for PLAINTEXT, kafka.tls.enabled for SSL; SASL is the default"},
	{"ssl_keystore security_protocol", "kafka.tls.enabled, kafka.tls.cert_file and kafka.tls.key_file"},
	{"sasl_enabled_mechanisms", "kafka.scram or kafka.mechanisms; SASL is required unless kafka.anonymous_user is set"},
	{"ssl_client_auth", "kafka.tls.client_auth"},
	{"ssl_truststore", "kafka.tls.client_ca_file"},
	{"ssl_principal_mapping_rules", "kafka.tls.principal_rules"},
	{"authorizer_class_name", "nothing: ACLs are always enforced"},
	{"super_users", "ACLs: the root user is the only super user"},
	{"allow_everyone_if_no_acl_found", "ACLs for User:*"},
	{"max_connections_per_ip", "the quota connections_max"},
	{"sasl_oauthbearer", "http.jwt.trusted_issuers"},
}

// kafkaEquivalent returns what replaces a broker property. The property may be in the table kafka, or have the form of a variable.
func kafkaEquivalent(name string) (string, bool) {
	flat := strings.TrimPrefix(strings.TrimPrefix(flatten(name), "kafka_"), "cfg_")
	for _, p := range kafkaProperties {
		for prefix := range strings.FieldsSeq(p.prefixes) {
			// The fields of kafka.listeners are not Kafka's property.
			if flat == prefix || prefix != "listeners" && strings.HasPrefix(flat, prefix+"_") {
				return p.equivalent, true
			}
		}
	}
	return "", false
}

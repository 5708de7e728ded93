package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMistypedSecurityKeyIsRefused(t *testing.T) {
	const listener = "[[kafka.listeners]]\nname = 'x'\naddress = '127.0.0.1:1'\n"
	for input, want := range map[string]string{
		"[kafka]\ntls = true":                          "the closest is kafka.tls.enabled",
		"tcp.ssl = true":                               "the closest is tcp.tls.enabled",
		"http.tsl.enabled = true":                      "the closest is http.tls.enabled",
		"websocket.tls.enable = true":                  "the closest is websocket.tls.enabled",
		"cluster.auth = true":                          "the closest is cluster.auth.enabled",
		"audit.enabled = true":                         "the closest is audit.file",
		"WHIPPET_ROOT_PASSWORD_FILE=a":                 "use WHIPPET_ROOT_USERNAME and WHIPPET_ROOT_PASSWORD",
		"WHIPPET_ROOT_PASS=hunter2":                    "use WHIPPET_ROOT_USERNAME and WHIPPET_ROOT_PASSWORD",
		"WHIPPET_AUDIT_PATH=a":                         "the closest is WHIPPET_AUDIT_FILE",
		"authorizer.class.name = 'a'":                  "ACLs are always enforced",
		"encryption = true":                            "the closest is encryption.enabled",
		"encrytion.enabled = true":                     "the closest is encryption.enabled",
		"http.metrics.tokn = 'hunter2'":                "the closest is http.metrics.token",
		"http.cors.allowed_origin = ['a']":             "the closest is http.cors.allowed_origins",
		"kafka.tls.client_cert = 'required'":           "kafka.tls.client_cert (",
		"[tls]\nenabled = true":                        "tls.enabled (",
		"[logging]\nencryption.enabled = true":         "logging.encryption.enabled (",
		"ssl.keystore.password = 'hunter2'":            "use kafka.tls.enabled",
		listener + "ssl = true":                        "the closest is kafka.listeners.0.tls",
		"WHIPPET_KAFKA_TLS=true":                       "the closest is WHIPPET_KAFKA_TLS_ENABLED",
		"IGGY_CLUSTER_AUTH_SHARED_SECRT=hunter2":       "the closest is IGGY_CLUSTER_AUTH_SHARED_SECRET",
		"IGGY_ENCRIPTION_ENABLED=true":                 "the closest is IGGY_ENCRYPTION_ENABLED",
		"WHIPPET_KAFKA_LISTENERS_1_TSL=true":           "WHIPPET_KAFKA_LISTENERS_1_TSL",
		"WHIPPET_KAFKA_SECURITY_PROTOCOL=SASL_SSL":     "use kafka.tls.enabled",
		"http.jwt.trusted_issuers = [{audiance = ''}]": "http.jwt.trusted_issuers.0.audiance (",
	} {
		text, env := input, []string(nil)
		if input[0] >= 'A' && input[0] <= 'Z' {
			text, env = "", []string{input}
		}
		_, err := loadKafka(t, text, env...)
		got := fmt.Sprint(err)
		if !strings.Contains(got, unknownSecurityKey) || !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %v, want %q", input, err, want)
		}
	}
}

func TestOtherUnknownKeysWarn(t *testing.T) {
	for _, c := range []struct{ file, dotenv, variable, want string }{
		{file: "num.partitions = 6", want: "use kafka.default_partitions"},
		{file: "[kafka]\n'auto.create.topics.enable' = false", want: "use kafka.auto_create"},
		{file: "super.users = 'User:admin'", want: "the root user is the only super user"},
		{variable: "WHIPPET_AUDIT_SERVICE_HOST=10.0.0.1", want: "WHIPPET_AUDIT_SERVICE_HOST"},
		{file: "tcp.adress = ''", want: "nearest tcp.address"},
		{file: "http.port = 3000", want: "http.port"},
		{file: "cluster.path = 'data'", want: "cluster.path"},
		{variable: "WHIPPET_HTTP_PORT=3000", want: "WHIPPET_HTTP_PORT"},
		{file: "tcp.enable = true", want: "nearest tcp.enabled"},
		{dotenv: "KAFKA_AUTO_CREATE_TOPICS_ENABLE=false", want: "KAFKA_AUTO_CREATE_TOPICS_ENABLE use kafka.auto_create"},
		{dotenv: "KAFKA_SCRAM=true", want: "use WHIPPET_KAFKA_SCRAM"},
		{dotenv: "KAFKA_HEAP_OPTS=-Xmx1g", want: "KAFKA_HEAP_OPTS"},
		{variable: "KAFKA_CFG_LOG_RETENTION_HOURS=1", want: "use the options of each topic"},
		{variable: "WHIPPET_NUM_PARTITIONS=1", want: "use kafka.default_partitions"},
		// Kubernetes sets these for services.
		{variable: "WHIPPET_AUTH_SERVICE_HOST=10.0.0.1", want: "WHIPPET_AUTH_SERVICE_HOST"},
		{variable: "WHIPPET_KAFKA_TLS_SERVICE_HOST=10.0.0.1", want: "WHIPPET_KAFKA_TLS_SERVICE_HOST"},
		{variable: "WHIPPET_KAFKA_SERVICE_PORT_TLS=9093", want: "WHIPPET_KAFKA_SERVICE_PORT_TLS"},
		{variable: "IGGY_TCP_TLS_PORT=tcp://10.0.0.1:8090", want: "IGGY_TCP_TLS_PORT"},
		{variable: "IGGY_HTTP_TLS_PORT_443_TCP_ADDR=10.0.0.1", want: "IGGY_HTTP_TLS_PORT_443_TCP_ADDR"},
		{variable: "KAFKA_SERVICE_HOST=10.0.0.1"},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{DefaultFile: c.file, ".env": c.dotenv} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		_, report, err := Load(Options{Dir: dir, Environ: []string{c.variable}})
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		var warnings []string
		for _, n := range report.Notes {
			if strings.HasSuffix(n.Text, " ignored") {
				warnings = append(warnings, fmt.Sprint(n.Args))
			}
		}
		if len(warnings) != min(len(c.want), 1) || !strings.Contains(strings.Join(warnings, ""), c.want) {
			t.Errorf("%+v: the warnings are %q", c, warnings)
		}
	}
}

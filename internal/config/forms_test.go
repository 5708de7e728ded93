package config

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// savedForms returns ASCII text as various editors and shells save it.
func savedForms(text string) map[string]string {
	return map[string]string{
		"BOM":    "\uFEFF" + text,
		"CRLF":   strings.ReplaceAll(text, "\n", "\r\n"),
		"UTF-16": "\xFF\xFE" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	}
}

func saved(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestFileEncodings(t *testing.T) {
	keys, files := savedForms(base64.StdEncoding.EncodeToString(make([]byte, 32))+"\n"), savedForms("cluster.name = 'mine'\n")
	for form, dotenv := range savedForms("WHIPPET_ENCRYPTION_ENABLED=true\n") {
		c, _, err := load(t, files[form], "WHIPPET_ENV_PATH="+saved(t, dotenv), "WHIPPET_ENCRYPTION_KEY_FILE="+saved(t, keys[form]),
			"WHIPPET_DEFAULTS_PATH="+saved(t, files[form]))
		if err != nil || !c.Crypt.Enabled || c.Cluster.Name != "mine" {
			t.Errorf("%s: %+v, %v", form, c, err)
		}
	}
}

func TestUndecodableDotenvRefusesTheStart(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".env"), []byte("A\x00=\x001\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := Load(Options{Dir: dir, Environ: []string{}}); err == nil || !strings.Contains(err.Error(), "UTF-16") {
		t.Errorf("got %v", err)
	}
}

func TestDotenvForms(t *testing.T) {
	const line = "WHIPPET_CLUSTER_NAME=mine"
	for _, text := range []string{"A=1\n\uFEFF" + line, "# comment\r" + line + "\r", "export\t" + line} {
		if c, _, err := load(t, "", "WHIPPET_ENV_PATH="+saved(t, text)); err != nil || c.Cluster.Name != "mine" {
			t.Errorf("%q: %+v, %v", text, c, err)
		}
	}
	for _, text := range []string{"set " + line, "$env:" + line, strings.ToLower(line)} {
		if _, report, err := load(t, "", "WHIPPET_ENV_PATH="+saved(t, text)); err != nil || !strings.Contains(notes(report), "line=1") {
			t.Errorf("%q: no warning, %v", text, err)
		}
	}
}

func TestValueForms(t *testing.T) {
	c, report, err := load(t, "http.max_request_size = '4Mi'\nheartbeat.interval = '1M'\n"+
		"logging = {level = 'WARNING', retention = '1.5h', max_file_size = '4M'}",
		"IGGY_HTTP_METRICS_TOKEN=\ufefftoken\r\n", "IGGY_TCP_ADDRESS=127.0.0.1:1\r", "IGGY_ROOT_PASSWORD=hunter2\n", "IGGY_CLUSTER_NAME=mine\r")
	if err != nil {
		t.Fatal(err)
	}
	if c.HTTP.MaxRequestSize != 4<<20 || c.Heartbeat.Interval != time.Minute || c.Logging.Level != "warn" ||
		c.Logging.Retention != 90*time.Minute || c.Logging.MaxFileSize != 4e6 || c.HTTP.MetricsToken != "token" ||
		c.TCP.Address != "127.0.0.1:1" || c.Root.Password != "hunter2\n" || c.Cluster.Name != "mine\r" {
		t.Errorf("%+v", c)
	}
	got := notes(report)
	for _, want := range []string{"M is read as minutes", "ROOT_PASSWORD" + paddedValue, "cluster.name" + paddedValue} {
		if !strings.Contains(got, want) || strings.Count(got, "level=WARN") != 3 || strings.Contains(got, "hunter2") {
			t.Errorf("want three warnings, one with %q:\n%s", want, got)
		}
	}
}

func TestDotenvComments(t *testing.T) {
	for _, value := range []string{`"false" # production`, `'false'# production`, "false\t# production", `"false" # "x"`, "0", "No", "OFF"} {
		c, report, err := load(t, "", "WHIPPET_ENV_PATH="+saved(t, "WHIPPET_KAFKA_AUTO_CREATE="+value))
		if err != nil || c.Kafka.AutoCreate || strings.Contains(notes(report), "level=WARN") {
			t.Errorf("%s: %v\n%s", value, err, notes(report))
		}
	}
	for _, value := range []string{`"hunter2" # c`, `'hunter2'# c`, "hunter2\t# c", `"hunter2 #u" # c`} {
		for _, name := range []string{"WHIPPET_NODE_ZONE", "WHIPPET_ROOT_PASSWORD", "WHIPPET_HTTP_METRICS_TOKEN"} {
			_, _, err := load(t, "", "WHIPPET_ENV_PATH="+saved(t, "\n"+name+"="+value))
			if err == nil || !strings.Contains(err.Error(), "file:2): the quotes or the comment") || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s=%s: %v", name, value, err)
			}
		}
	}
	for value, want := range map[string][2]string{
		`'e'#u'`: {"e'#u", "outer quotes"}, `""eu""`: {`"eu"`}, `"e #u"`: {"e #u"},
		"eu # c": {"eu"}, "${REGION}": {"${REGION}", "not expanded"}, `"$REGION"`: {"$REGION", "not expanded"}, "'${A}'": {"${A}"},
	} {
		c, report, err := load(t, "", "WHIPPET_ENV_PATH="+saved(t, "OTHER=${X}\nWHIPPET_NODE_ZONE="+value))
		if err != nil {
			t.Fatal(err)
		}
		got := notes(report)
		if c.Zone != want[0] || !strings.Contains(got, want[1]) || strings.Contains(got, "level=WARN") != (want[1] != "") {
			t.Errorf("%s: zone %q\n%s", value, c.Zone, got)
		}
	}
}

func TestKeywordsAndQuotes(t *testing.T) {
	c, report, err := load(t, "logging.format = 'JSON'\nhttp.jwt.algorithm = 'hs512'\nkafka.scram = 1\nheartbeat.interval = 'PT2M'\n"+
		"node.zone = '${ZONE}'\ndata_maintenance.messages.keep_unread_for = 'unlimited'", `WHIPPET_KAFKA_DEFAULT_PARTITIONS="6"`)
	if err != nil {
		t.Fatal(err)
	}
	if c.Logging.Format != "json" || c.HTTP.JWT.Algorithm != "HS512" || !c.Kafka.Scram || c.Heartbeat.Interval != 2*time.Minute ||
		c.Kafka.DefaultPartitions != 6 {
		t.Errorf("%+v", c)
	}
	if got := notes(report); strings.Count(got, "level=WARN") != 1 || !strings.Contains(got, "not expanded") {
		t.Error(got)
	}
	c, _, err = Load(Options{Dir: t.TempDir(), Environ: []string{}, Join: []string{"a:1, b:2", ""}})
	if err != nil || strings.Join(c.Cluster.Join, " ") != "a:1 b:2" {
		t.Errorf("a trailing comma in --join: %v", err)
	}
}

func TestForeignSyntaxIsNamed(t *testing.T) {
	for text, want := range map[string]string{
		"kafka.address = 'SASL_SSL://:9092'": "without the prefix SASL_SSL://. Set TLS with kafka.tls.enabled",
		"tcp.address = 'tcp://:8090'":        "without the prefix tcp://",
		"[[kafka.listeners]]\nname = 'a'\naddress = ':1'\nadvertised = ['OUTSIDE://a:1']": "without the prefix OUTSIDE://",
		"process.roles=broker,controller\nnum.partitions=6":                               "for num.partitions, use kafka.default_partitions",
		"num.partitions = 6\nkafka.address = 127.0.0.1:9092":                              ":2:22: toml: ",
		"node.zone =\u00a0'eu'":  ":1:12: toml: unexpected character",
		"path = 'a'\npath = 'b'": "already defined",
	} {
		if _, _, err := load(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestUnlimitedIsNoLimitOrRefused(t *testing.T) {
	for _, value := range []string{"'unlimited'", "'Forever'", "'-1'", "-1"} {
		var text string
		for _, key := range []string{
			"data_maintenance.messages.keep_unread_for", "logging.retention", "logging.max_total_size", "metadata.partitions_max",
		} {
			text += key + " = " + value + "\n"
		}
		c, _, err := load(t, text)
		if err != nil {
			t.Fatal(err)
		}
		if c.Cleaner.KeepUnread != forever || c.Logging.Retention != 0 || c.Logging.MaxTotalSize != 0 || c.Metadata.MaxPartitions != 0 {
			t.Errorf("%s: %+v", value, c)
		}
		for _, key := range []string{
			"http.jwt.clock_skew", "http.jwt.not_before", "scrub.rate", "heartbeat.interval", "cluster.shutdown_wait", "cluster.address_cache_time",
		} {
			if _, _, err := load(t, key+" = "+value); err == nil || !strings.Contains(err.Error(), key) {
				t.Errorf("%s = %s: %v", key, value, err)
			}
		}
	}
	c, _, err := load(t, "data_maintenance.messages.keep_unread_for = 0\nmessage_bus.connections_max = -1")
	if err != nil || c.Cleaner.KeepUnread != 0 || c.Bus.MaxConnections != -1 {
		t.Errorf("0 or -1 has lost its own meaning: %+v, %v", c, err)
	}
}

func TestUnknownBooleanIsNotFalse(t *testing.T) {
	for _, key := range append([]string{"tcp.tls.enabled"}, mustBeFalse...) {
		if _, _, err := load(t, key+" = 'enabled'"); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v", key, err)
		}
	}
}

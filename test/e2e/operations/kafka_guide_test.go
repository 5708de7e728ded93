package operations

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/cli"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testbin"
	"github.com/whippetmq/whippet/internal/testkit/testport"
)

// guide is docs/kafka-guide.md as a reader uses it.
type guide struct {
	script string            // the sh blocks
	files  map[string]string // the other blocks, by the name under which the text says to save them
}

func readKafkaGuide(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/kafka-guide.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// guideBlock matches a code block: the name under which the text says to save it, if any, its language and its content.
var guideBlock = regexp.MustCompile("(?ms)(?:as `([\\w.]+)`:\n\n)?^```(\\w+)\n(.*?)^```$")

func parseGuide(t *testing.T, page string) guide {
	t.Helper()
	g := guide{files: map[string]string{}}
	for _, m := range guideBlock.FindAllStringSubmatch(page, -1) {
		switch name, language, text := m[1], m[2], m[3]; {
		case language == "sh":
			g.script += text
		case name == "":
			t.Fatalf("the guide does not say where to save this:\n%s", text)
		default:
			g.files[name] = text
		}
	}
	return g
}

func (g guide) save(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range g.files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// selfSigned returns a certificate for 127.0.0.1 that is its own CA, and its key, in PEM.
func selfSigned(t *testing.T) (certificate, key string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	encode := func(kind string, der []byte, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	certificate = encode("CERTIFICATE", der, err)
	der, err = x509.MarshalPKCS8PrivateKey(private)
	return certificate, encode("PRIVATE KEY", der, err)
}

// TestKafkaGuideParses checks the guide's commands and files without starting a node. TestKafkaGuide runs them.
func TestKafkaGuideParses(t *testing.T) {
	g := parseGuide(t, readKafkaGuide(t))
	commands := regexp.MustCompile(`(?m)(?:^|\| )whippet (.*?)(?: +[>#] .*| >> .*)?$`).FindAllStringSubmatch(g.script, -1)
	for _, m := range commands {
		var args []string
		for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(m[1], -1) {
			args = append(args, strings.Trim(word, "'"))
		}
		if _, _, err := cli.Parse(args); err != nil {
			t.Errorf("whippet %s: %v", m[1], err)
		}
	}
	if len(commands) < 20 {
		t.Errorf("found only %d commands", len(commands))
	}

	dotenv := regexp.MustCompile(`(?s)cat > .env <<END\n(.*?)END\n`).FindStringSubmatch(g.script)
	if dotenv == nil {
		t.Fatal("the guide writes no .env")
	}
	g.files[".env"] = strings.Replace(dotenv[1], "$(openssl rand -hex 32)", strings.Repeat("0", 64), 1)
	g.files["node.crt"], g.files["node.key"] = selfSigned(t)
	g.files["ca.crt"] = g.files["node.crt"]
	t.Chdir(g.save(t))
	var listeners []string
	for id := range 3 {
		c, report, err := config.Load(config.Options{File: "whippet.toml", ReplicaID: &id, Environ: []string{}})
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(report.Notes, func(n config.Note) bool { return n.Level >= slog.LevelWarn }) || !c.Kafka.TLS.Enabled {
			t.Errorf("node %d: kafka.tls is %+v, and loading reports %v", id, c.Kafka.TLS, report.Notes)
		}
		listeners = append(listeners, c.KafkaAddress())
	}
	var python map[string]string
	if err := json.Unmarshal([]byte(g.files["checkout.json"]), &python); err != nil {
		t.Fatal(err)
	}
	java := map[string]string{}
	for _, p := range textfile.Properties([]byte(g.files["client.properties"])) {
		java[p.Key] = p.Value
	}
	for _, settings := range []map[string]string{python, java} {
		if settings["bootstrap.servers"] != strings.Join(listeners, ",") || settings["security.protocol"] != "SASL_SSL" {
			t.Errorf("the nodes listen on %v, but a client has %v", listeners, settings)
		}
	}
}

// TestKafkaGuide pastes the guide into a shell, with other ports. It installs confluent-kafka unless python3 has it. The lines with Kafka's
// scripts run only after "test/interop/kafka/install kafka".
func TestKafkaGuide(t *testing.T) {
	if os.Getenv("WHIPPET_SLOW") == "" {
		t.Skip("needs WHIPPET_SLOW=1")
	}
	program, err := testbin.Whippet()
	if err != nil {
		t.Fatal(err)
	}
	ports := map[string]string{}
	g := parseGuide(t, regexp.MustCompile(`\b(919|819|829|310)\d\b`).ReplaceAllStringFunc(readKafkaGuide(t), func(port string) string {
		if ports[port] == "" {
			_, ports[port], _ = net.SplitHostPort(testport.Reserve(t))
		}
		return ports[port]
	}))
	replace := func(old, replacement string) {
		if strings.Count(g.script, old) != 1 {
			t.Fatalf("the guide has %q %d times", old, strings.Count(g.script, old))
		}
		g.script = strings.Replace(g.script, old, replacement, 1)
	}
	replace("whippet up ", "whippet up --base-port 0 ")
	replace("127.0.0.1:9092", `'"$(sed -n 's/^ *"kafka": "\([^"]*\)".*/\1/p' ready.json)"'`)
	if exec.CommandContext(t.Context(), "python3", "-c", "import confluent_kafka").Run() == nil {
		replace("python3 -m venv venv && . venv/bin/activate && pip install --quiet confluent-kafka\n", "")
	}
	want := map[string]int{
		`(?m)^sent 6 orders$`: 3, `(?m)^billed \{"order": 5\}$`: 3, `(?m)^\d \d customer-1 refund$`: 1,
		`(?m)^read \{"order": [0-5]\}$`: 6,
	}

	jars, err := filepath.Abs("../../../bin/interop-kafka/kafka")
	if err != nil {
		t.Fatal(err)
	}
	_, notInstalled := os.Stat(filepath.Join(jars, "installed"))
	for script, class := range map[string]string{
		"console-consumer": "consumer.ConsoleConsumer",
		"console-producer": "ConsoleProducer",
		"consumer-groups":  "consumer.group.ConsumerGroupCommand",
	} {
		const java = "java -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn"
		command := fmt.Sprintf(`%s -cp '%s/*' org.apache.kafka.tools.%s "$@"`, java, jars, class)
		if notInstalled != nil {
			command = "cat > /dev/null" // a pipe into it must not break
			t.Logf("not running kafka-%s.sh: %v", script, notInstalled)
		}
		g.files["kafka-"+script+".sh"] = "#!/bin/sh\n" + command + "\n"
	}
	if notInstalled == nil {
		want[`Processed a total of 6 messages`] = 1
		want[`(?m)^billing +orders +\d +\d+ +\d+ +1 `] = 1 // the lag of the record from Java
		want[`"key":null,"value":"\{\\"order\\": 6\}"`] = 1
	}

	g.files["guide.sh"] = "set -eu -o pipefail\n" + g.script
	dir := g.save(t)
	log, err := os.Create(filepath.Join(dir, "output")) // not a pipe, which the nodes would keep open
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "guide.sh")
	shell.Dir, shell.Stdout, shell.Stderr = dir, log, log
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(program)+":"+dir+":"+os.Getenv("PATH"), "WHIPPET_HOME="+dir, "WHIPPET_KEYRING=off")
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err = shell.Run()
	if shell.Process != nil {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGTERM) // the nodes of a script that failed; there may be none
	}
	out, readErr := os.ReadFile(log.Name())
	t.Logf("%s", out)
	if err != nil || readErr != nil {
		t.Fatal(err, readErr)
	}
	for pattern, count := range want {
		if got := len(regexp.MustCompile(pattern).FindAll(out, -1)); got != count {
			t.Errorf("the output matches %s %d times, want %d", pattern, got, count)
		}
	}
}

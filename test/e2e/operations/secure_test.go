package operations

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

// machines stands in for the manual's hosts 10.0.0.1 to 10.0.0.4, with a loopback port for each of their ports.
type machines struct {
	*terminal
	t     *testing.T
	ports map[string]string // by the manual's host:port
}

var (
	manualHost    = regexp.MustCompile(`\b10\.0\.0\.\d\b`)
	manualAddress = regexp.MustCompile(manualHost.String() + `:\d+`)
)

func (m *machines) port(address string) string {
	if m.ports[address] == "" {
		_, m.ports[address], _ = net.SplitHostPort(testport.Reserve(m.t))
	}
	return m.ports[address]
}

// localize replaces the manual's addresses and paths.
func (m *machines) localize(text string) string {
	text = regexp.MustCompile(`ip = .*`).ReplaceAllStringFunc(text, func(founder string) string {
		return regexp.MustCompile(`\d{4}`).ReplaceAllStringFunc(founder, func(port string) string {
			return m.port(manualHost.FindString(founder) + ":" + port)
		})
	})
	text = manualAddress.ReplaceAllStringFunc(text, func(address string) string { return "127.0.0.1:" + m.port(address) })
	return strings.ReplaceAll(manualHost.ReplaceAllString(text, "127.0.0.1"), "/etc/whippet", m.dir)
}

// start runs a node until the test ends.
func (m *machines) start(host, settings string, flags ...string) {
	m.write(m.t, host+".toml", m.localize(strings.ReplaceAll(settings, `"0.0.0.0:`, `"`+host+":")))
	var log bytes.Buffer
	node := exec.CommandContext(m.t.Context(), m.program, append([]string{"server", "--config", host + ".toml", "--data", host}, flags...)...)
	node.Dir, node.Stdout, node.Stderr = m.dir, &log, &log
	// A stall of the machine must not start an election, and a node that joins must not take the default ports.
	node.Env = append(os.Environ(), "WHIPPET_CLUSTER_HEARTBEAT_TIMEOUT=5s", "WHIPPET_QUIC_ENABLED=false", "WHIPPET_WEBSOCKET_ENABLED=false")
	if err := node.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		if err := node.Wait(); m.t.Failed() {
			m.t.Logf("%s: %v\n%s", host, err, &log)
		}
	})
}

// TestSecureCluster starts the three nodes of deploy.md from the page's own files, follows secure.md, and adds the node of scale.md.
func TestSecureCluster(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("openssl is not installed")
	}
	deploy, secure := readPage(t, "deploy.md"), readPage(t, "secure.md")
	m := &machines{openTerminal(t), t, map[string]string{}}
	guide, addresses := readPage(t, "../kafka-guide.md"), regexp.MustCompile(`subjectAltName=[\w:.,]+`)
	certificates := guide.section(t, "Run three nodes with TLS").blocks("sh")[0]
	m.run(t, m.localize(addresses.ReplaceAllString(certificates, addresses.FindString(string(secure)))))
	m.write(t, ".env", deploy.code("ini"))
	for _, name := range []string{"checkout", "billing"} {
		adapt := strings.NewReplacer("billing", name, "127.0.0.1:9192,127.0.0.1:9193,127.0.0.1:9194", "10.0.0.1:9092,10.0.0.2:9092,10.0.0.3:9092")
		m.write(t, name+".properties", m.localize(adapt.Replace(guide.code("properties"))))
	}
	settings := deploy.blocks("toml")[0] + secure.section(t, "Enable TLS").code("toml") + secure.section(t, "Audit log").code("toml")
	for id := range 3 {
		m.start(fmt.Sprint("10.0.0.", id+1), settings, "--replica-id", fmt.Sprint(id))
	}
	m.env = append(m.env, "WHIPPET_CONNECT="+m.localize(regexp.MustCompile(`whippet://[^']+`).FindString(deploy.code("sh"))))
	m.run(t, "whippet cluster wait")
	m.run(t, guide.section(t, "Create a user for each application").commands("sh")...)

	if got := m.run(t, secure.commands("sh")...); !strings.Contains(got, `"value":"first order"`) {
		t.Errorf("billing has not received the record:\n%s", got)
	}
	swap := strings.NewReplacer("checkout.properties", "billing.properties", "billing.properties", "checkout.properties")
	for _, line := range secure.section(t, "Connect the clients").commands("sh") {
		if got := m.run(t, "! "+swap.Replace(line)); !regexp.MustCompile(`permission denied|AUTHORIZATION_FAILED`).MatchString(got) {
			t.Errorf("%s: %s", swap.Replace(line), got)
		}
	}
	await := func(script, want string) {
		t.Helper()
		if !testwait.Slow.Holds(testwait.Timeout, func() bool { return strings.Contains(m.run(t, script), want) }) {
			t.Fatalf("%s: the output lacks %s:\n%s", script, want, m.run(t, script))
		}
	}
	await("cat */audit/audit.jsonl", `"event":"denied","user":"billing"`)

	joins := readPage(t, "scale.md").section(t, "Add a node").code("toml")
	zones := readPage(t, "scale.md").section(t, "Fetch from followers")
	joins += zones.code("toml")
	m.start("10.0.0.4", regexp.MustCompile(`(?s)cluster\.nodes = .*?\n\]\n`).ReplaceAllLiteralString(settings, joins))
	await("whippet cluster info", m.localize("10.0.0.4:9092"))
	await(zones.commands("console")[0]+" || true", "Follower fetch: on, for client.rack=eu-1a") // the node may still be starting
}

// TestOptionalSettings loads the cluster's file with each block that the pages add to it.
func TestOptionalSettings(t *testing.T) {
	t.Parallel()
	deploy, secure := readPage(t, "deploy.md"), readPage(t, "secure.md").blocks("toml")
	sh := openTerminal(t)
	certificate, key := selfSigned(t)
	for name, text := range map[string]string{"ca.crt": certificate, "node.crt": certificate, "node.key": key} {
		sh.write(t, name, text)
	}
	others := readPage(t, "monitor.md") + readPage(t, "tiered-storage.md")
	for _, block := range slices.Concat(deploy.blocks("toml")[1:], secure[1:], others.blocks("toml")) {
		sh.write(t, "whippet.toml", strings.ReplaceAll(deploy.blocks("toml")[0]+secure[0]+block, "/etc/whippet", sh.dir))
		_, report, err := config.Load(config.Options{
			File: filepath.Join(sh.dir, "whippet.toml"), ReplicaID: new(0), Environ: strings.Fields(deploy.code("ini")),
		})
		if err != nil || slices.ContainsFunc(report.Notes, func(n config.Note) bool { return n.Level >= slog.LevelWarn }) {
			t.Errorf("%s: %v, %v", block, err, report)
		}
	}
}

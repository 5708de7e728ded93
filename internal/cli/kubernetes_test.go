package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/whippettest"
)

// chartJob runs the commands of the chart's jobs.
type chartJob struct {
	t         *testing.T
	variables map[string]string
	pods      []string
	dnsError  error
	dialer    client.Dialer
}

func newChartJob(t *testing.T, address string, pods ...string) *chartJob {
	return &chartJob{t: t, pods: pods, variables: map[string]string{
		"IGGY_HOME": t.TempDir(), "WHIPPET_KEYRING": "off",
		"WHIPPET_CONNECT": "iggy://" + address, "WHIPPET_USERNAME": "iggy", "WHIPPET_PASSWORD": "iggy",
	}}
}

func (j *chartJob) expect(line string, code int, text string) (output string) {
	j.t.Helper()
	var out bytes.Buffer
	got := Run(j.t.Context(), Process{
		Name: "whippet", Args: strings.Fields(line), Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out,
		Getenv:   func(name string) string { return j.variables[name] },
		ListPods: func() ([]string, error) { return j.pods, j.dnsError },
		Dialer:   j.dialer,
	})
	if got != code || !strings.Contains(out.String(), text) {
		j.t.Fatalf("%s: want exit code %d and %q, got %d:\n%s", line, code, text, got, &out)
	}
	return out.String()
}

// onCluster runs a test in virtual time, with a job that sees a pod for each node.
func onCluster(t *testing.T, nodes int, run func(*testing.T, *whippettest.Cluster, *chartJob)) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		cluster := whippettest.StartCluster(t, nodes)
		job := newChartJob(t, cluster.Nodes()[0].Addr())
		job.dialer = cluster
		for i := range nodes {
			job.pods = append(job.pods, fmt.Sprint("node", i))
		}
		run(t, cluster, job)
	})
}

// expectNodes compares the nodes' states, in the order of their names.
func (j *chartJob) expectNodes(want ...string) {
	j.t.Helper()
	var status struct{ Nodes []struct{ State string } }
	err := json.Unmarshal([]byte(j.expect("cluster status --json", exitOK, "")), &status)
	var got []string
	for _, n := range status.Nodes {
		got = append(got, n.State)
	}
	if err != nil || !slices.Equal(got, want) {
		j.t.Fatalf("the nodes are %q, want %q (%v)", got, want, err)
	}
}

const drainTo = "kubernetes drain --prefix node --service nodes --nodes "

func TestKubernetesDrain(t *testing.T) {
	onCluster(t, 5, func(t *testing.T, cluster *whippettest.Cluster, job *chartJob) {
		job.expect("topic create wide --partitions 4 --replication-factor 4", exitOK, "")
		job.expect(drainTo+"5", exitOK, "no node beyond node4")
		job.expect(drainTo+"3", exitError, "replication factor 4")
		job.expectNodes("active", "active", "active", "active", "active")

		// As after "kubectl apply", which has stopped the pods already. test/deploy/kubernetes drains running nodes.
		job.expect("topic alter-config wide --replication-factor 3", exitOK, "")
		for _, last := range []int{4, 3} {
			cluster.Nodes()[last].Kill()
			job.pods = job.pods[:last]
			job.expect(fmt.Sprint(drainTo, last), exitOK, fmt.Sprint("no node beyond node", last-1))
		}
		job.expectNodes("active", "active", "active")
	})
}

func TestKubernetesRollbackStopsADrain(t *testing.T) {
	onCluster(t, 4, func(t *testing.T, cluster *whippettest.Cluster, job *chartJob) {
		job.expect("topic create orders --partitions 4", exitOK, "")
		cluster.Nodes()[2].Kill() // some replicas can then go nowhere
		job.expect("cluster remove-node node3 --no-wait", exitOK, "")
		job.expect(drainTo+"4", exitOK, "no node beyond node3")
		job.expectNodes("active", "active", "active", "draining")
		job.expect(drainTo+"4 --keep-others", exitOK, "no node beyond node3")
		job.expectNodes("active", "active", "active", "active")
	})
}

func TestKubernetesJobsWithoutCluster(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	job := newChartJob(t, node.Addr())
	node.Stop()
	const once = " --service nodes --tcp-reconnection-max-retries 0"
	const drain, check = "kubernetes drain --prefix node- --nodes 1" + once, "kubernetes check" + once
	job.expect(drain, exitOK, "No pod is running")
	job.expect(check, exitOK, "No pod is running")
	job.expect(drain+" --require-cluster", exitError, "refused")

	job.pods = []string{"node-0"}
	job.expect(drain, exitOK, "No pod is to be deleted")
	job.expect(drain+" --require-cluster", exitError, "refused")
	job.expect(check, exitError, "helm rollback")

	job.pods = []string{"node-0", "node-1"}
	job.expect(drain, exitError, "refused")

	job.pods = nil
	job.dnsError = errors.New("no answer from the DNS server")
	job.expect(drain, exitError, "no answer")
	job.expect(check, exitError, "no answer")
}

func TestKubernetesCheckAndTest(t *testing.T) {
	t.Parallel()
	job := newChartJob(t, whippettest.Start(t).Addr(), "node-0")
	job.expect("kubernetes check --service nodes", exitOK, "All nodes are ready.")
	job.expect("kubernetes test", exitOK, "Wrote a record, and read it back.")
	job.expect("stream list --json", exitOK, "[]")
	job.variables["WHIPPET_PASSWORD"] = "rotated"
	job.expect("kubernetes check --service nodes --limit 1s", exitError, "refuses the Secret's root password")
}

func TestPasswordFromAFile(t *testing.T) {
	t.Parallel()
	job := newChartJob(t, whippettest.Start(t).Addr())
	file := filepath.Join(t.TempDir(), "password")
	job.variables["WHIPPET_PASSWORD"] = ""
	job.variables["WHIPPET_PASSWORD_FILE"] = file
	job.expect("me", exitError, "WHIPPET_PASSWORD_FILE")
	err := os.WriteFile(file, []byte("iggy"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	job.expect("me", exitOK, "")
}

func TestApplyFileIsParsedWithoutACluster(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "apply.toml")
	for text, code := range map[string]int{"[topics.a]\npartitions = 3": exitOK, "[topics.a]\npartition = 3": exitError} {
		err := os.WriteFile(file, []byte(text), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		newChartJob(t, "").expect("kubernetes parse "+file, code, map[int]string{exitOK: "well-formed", exitError: "partition"}[code])
	}
}

func TestCheckConfigReadsTheAWSConfiguration(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:9")
	t.Setenv("AWS_CA_BUNDLE", filepath.Join(dir, "missing.pem"))
	file := filepath.Join(dir, "whippet.toml")
	err := os.WriteFile(file, []byte(`tiered.location = "s3://bucket/prefix"`), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	newChartJob(t, "").expect("server --check-config --config "+file+" --data "+dir, exitError, "missing.pem")
}

func TestCheckConfig(t *testing.T) {
	t.Parallel()
	const member = `cluster.enabled = true
cluster.nodes = [{ name = "a", ip = "127.0.0.1", replica_id = 0, ports = { tcp = 8090, tcp_replica = 9090 } }]
`
	for _, c := range []struct {
		settings, flags string
		code            int
		text            string
	}{
		{"kafka.default_partitions = 3", "--fresh", exitOK, "The configuration is valid."},
		{"kafka.default_partition = 3", "", exitOK, "unknown configuration key"},
		{`kafka.default_partitions = "many"`, "", exitError, "kafka.default_partitions"},
		{`kafka.default_topic_configs = ["retention.ms=7 dais"]`, "", exitError, "7 dais"},
		{`tcp.tls = { enabled = true, cert_file = "missing.crt" }`, "", exitError, "tcp.tls.cert_file"},
		{`node.instance = "a"`, "", exitError, "without cluster.join"},
		{member, "--replica-id 0", exitError, "WHIPPET_ROOT_PASSWORD"},
		{member, "--replica-id 0 --with-default-root-credentials", exitOK, "is valid"},
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, "whippet.toml")
		err := os.WriteFile(file, []byte(c.settings), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		newChartJob(t, "").expect("server --check-config --config "+file+" --data "+dir+" "+c.flags, c.code, c.text)
		if entries, _ := os.ReadDir(dir); len(entries) != 1 {
			t.Errorf("%s: the data directory has %v", c.settings, entries)
		}
	}
}

package objstore_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/testkit/testbin"
	"github.com/whippetmq/whippet/test/interop/objstore/s3server"
)

func whippet(t *testing.T) string {
	executable, err := testbin.Whippet()
	must(t, err)
	return executable
}

// wantRefusal creates a tiered topic with the CLI, by its Kafka name and in a stream. An empty cause expects success.
func wantRefusal(t *testing.T, node *localnode.Node, cause string) {
	t.Helper()
	run := func(line string) (string, error) {
		args := append(strings.Fields(line), "--connect", "iggy://iggy:iggy@"+node.Address())
		out, err := exec.CommandContext(t.Context(), whippet(t), args...).CombinedOutput()
		return string(out), err
	}
	_, err := run("stream create shop")
	must(t, err)
	for _, line := range []string{"topic create orders --tiered", "topic create shop orders 1 --tiered"} {
		out, err := run(line)
		if t.Logf("%s: %s", line, out); (err == nil) != (cause == "") || !strings.Contains(out, cause) {
			t.Errorf("got %v, want %q", err, cause)
		}
	}
}

func TestNodeRefusesABadBucket(t *testing.T) {
	forEachServer(t, func(t *testing.T, server *s3server.Server) {
		try := func(t *testing.T, bucket, cause string) {
			node, err := localnode.Start(t.Context(), localnode.Config{
				Executable: whippet(t), Dir: t.TempDir(), Name: "node", Address: "127.0.0.1:0", HTTP: "127.0.0.1:0",
				Settings: fmt.Sprintf("tiered.location = 's3://%s/p'\nkafka.enabled = false\nquic.enabled = false\nwebsocket.enabled = false", bucket),
			})
			must(t, err)
			defer func() { must(t, node.Stop()) }()
			wantRefusal(t, node, cause)
		}
		try(t, s3server.Bucket, "")
		if !strings.Contains(t.Name(), "/weed") { // SeaweedFS creates a bucket with its first object
			try(t, "missing", "NoSuchBucket")
		}
		t.Run("wrong credentials", func(t *testing.T) {
			t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
			try(t, s3server.Bucket, "signature")
		})
		t.Run("no credentials", func(t *testing.T) {
			t.Setenv("AWS_ACCESS_KEY_ID", "")
			try(t, s3server.Bucket, "no credentials for S3")
		})
		must(t, server.Kill())
		try(t, s3server.Bucket, "connection refused")
	})
}

func TestClusterRefusesSeparateDirectories(t *testing.T) {
	if os.Getenv("WHIPPET_SLOW") == "" {
		t.Skip("WHIPPET_SLOW is not set; test/integration/storage has this case in virtual time")
	}
	dir := t.TempDir()
	cluster, err := localnode.StartCluster(t.Context(), localnode.ClusterConfig{
		Executable: whippet(t), Dir: dir, Nodes: 3, Settings: "tiered.location = 'cold'", // within each data directory
	})
	must(t, err)
	defer func() { must(t, cluster.Stop()) }()
	for i := range cluster.Nodes() {
		must(t, os.Mkdir(filepath.Join(dir, localnode.NodeName(i), "cold"), 0o700))
	}
	wantRefusal(t, cluster.Nodes()[0], "tiered.location is not shared")
}

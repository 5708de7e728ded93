package kubernetes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// applyFile returns the flag that sets the value apply.file.
func applyFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cluster.toml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return "--set-file=apply.file=" + file
}

func TestApplyJob(t *testing.T) {
	t.Parallel()
	const first = `
[topics.invoices]
partitions = 4
replicas = 3
configs = { "retention.ms" = "7d" }

[users.billing]
password_env = "BILLING_PASSWORD"
acls = [{ producer = true, consumer = true, topic = "invoices" }]
`
	r := newRelease(t)
	r.putSecret("passwords", "--from-literal=BILLING_PASSWORD=from-a-secret")
	r.install(quick, applyFile(t, first), "apply.envFrom[0].secretRef.name=passwords") // the job starts before the nodes are ready
	expectAll(t, r.cli("--username", "billing", "--password", "from-a-secret", "topic", "describe", "invoices", "--json"),
		`"partitions_count":4`, `"replication_factor":3`)
	before := r.pods()

	second := strings.NewReplacer("7d", "30d", "producer = true, ", "").Replace(first)
	r.upgrade(applyFile(t, second), "apply.pruneACLs=true")
	r.expectKept(before)
	expectAll(t, r.cli("topic", "describe", "invoices", "--json"), `"name":"retention.ms","value":"2592000000"`)
	if acls := r.cli("acl", "list"); strings.Contains(acls, "WRITE") || !strings.Contains(acls, "READ") {
		t.Errorf("after pruning, the ACLs are:\n%s", acls)
	}

	if _, err := r.tryUpgrade(applyFile(t, strings.Replace(second, "partitions = 4", "partitions = 5", 1))); err == nil {
		t.Fatal("an upgrade with a conflict has succeeded")
	}
	r.awaitLog("job/whippet-apply", "whippet topic add-partitions invoices")

	// The job also runs while the pods restart.
	r.upgrade(applyFile(t, second+"[topics.refunds]\n"), "podAnnotations.restart=now")
	r.cli("topic", "describe", "refunds")
}

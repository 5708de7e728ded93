package kubernetes

import (
	"fmt"
	"strings"
	"testing"
)

func (r *release) awaitClaims(count int) {
	r.t.Helper()
	await(r.t, fmt.Sprint(count, " claims"), func() error {
		claims := strings.Fields(r.get("persistentvolumeclaims", "{.items[*].metadata.name}"))
		if len(claims) != count {
			return fmt.Errorf("the claims are %v", claims)
		}
		return nil
	})
}

func TestScaling(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install(quick)
	founders := r.pods()
	r.checkRecords()
	for _, nodes := range []int{5, 3, 5} {
		r.upgrade(fmt.Sprint("nodes=", nodes))
		r.awaitClaims(nodes)
		r.checkRecords()
	}

	// The cluster cannot shrink below a topic's replication factor, and stays as it is.
	r.cli("topic", "create", "wide", "--replication-factor", "4")
	_, err := r.tryUpgrade("nodes=3")
	if err == nil {
		t.Fatal("a topic with four replicas fits on three nodes")
	}
	expectAll(t, r.kubectl("logs", "job/whippet-drain"), "replication factor 4")
	r.awaitReady()
	r.cli("topic", "delete", "wide")

	// A rollback runs the hooks of a revision that has never seen the added nodes. It leaves their claims, which are then used again.
	r.helm("rollback", "whippet", "1")
	r.awaitReady()
	r.checkRecords()
	r.upgrade("nodes=4")
	r.checkRecords()
	r.expectKept(founders)
}

func TestFailedScaleUpIsRolledBack(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.kubectl("create", "quota", "volumes", "--hard", "persistentvolumeclaims=5")
	r.install(quick)
	r.checkRecords()
	_, err := r.tryUpgrade("nodes=6", "--atomic", "--timeout=90s")
	if err == nil {
		t.Fatal("six nodes have started on five volumes")
	}
	if replicas := r.get("statefulset/whippet", "{.spec.replicas}"); replicas != "3" {
		t.Fatalf("%s replicas after %v", replicas, err)
	}
	r.awaitReady()
	r.checkRecords()
}

// The new pods are a majority of the nodes that the rendered configuration lists, and must not found a second cluster.
func TestGrowthWithoutClusterAccess(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.putCredentials("first")
	r.apply(quick, "existingSecret=own", "nodes=1")
	r.checkRecords()
	first := r.pods()
	for _, nodes := range []int{3, 5, 3, 5} {
		r.apply(quick, "existingSecret=own", fmt.Sprint("nodes=", nodes))
		r.checkRecords()
	}
	r.expectKept(first)
	r.kubectl("rollout", "restart", "statefulset/whippet")
	r.awaitReady()
	r.checkRecords()
}

func TestReinstallationAfterScaling(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install(quick)
	r.upgrade("nodes=4")
	r.checkRecords()
	r.helm("uninstall", "whippet")
	r.kubectl("wait", "--for", "delete", "pods", "--selector", "app.kubernetes.io/name=whippet", "--timeout", "2m")
	r.install(quick, "nodes=4")
	r.checkRecords()
}

func TestLostVolumesAreReplaced(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install(quick)
	r.checkRecords()
	r.kubectl("delete", "persistentvolumeclaim", "data-whippet-0", "--wait=false")
	r.kubectl("delete", "pod", "whippet-0")
	r.awaitReady()
	r.checkRecords()

	// Two volumes are lost at once, and the nodes go on from what the third has.
	r.kubectl("delete", "persistentvolumeclaim", "data-whippet-1", "data-whippet-2", "--wait=false")
	r.kubectl("delete", "pod", "whippet-1", "whippet-2", "--grace-period", "1")
	r.awaitReady()
	r.checkRecords()
}

package controller

import (
	"fmt"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// newZonedRig founds a cluster with one node for each letter of zones. The zones are seeded, as from cluster.nodes, or else reported
// afterwards, as from node.zone.
func newZonedRig(t *testing.T, zones string, seeded bool) *rig {
	r := newRig(t, uint8(len(zones)))
	var seed metadata.SeedNodes
	for id, zone := range zones {
		seed.Nodes = append(seed.Nodes, metadata.Node{ID: uint8(id), Name: fmt.Sprint("n", id), Zone: string(zone)})
	}
	if seeded {
		r.must(Command{metadata.OpSeedNodes, seed.Append(nil)}, nil)
		return r
	}
	r.seed()
	for _, n := range seed.Nodes {
		r.must(Command{metadata.OpUpdateNode, (&metadata.UpdateNode{ID: n.ID, Zone: n.Zone}).Append(nil)}, nil)
	}
	return r
}

// expectVoterZones runs the controller until it is idle, and checks the sorted zones of the metadata voters.
func (r *rig) expectVoterZones(want string) {
	r.t.Helper()
	r.converge()
	var zones []byte
	for _, id := range r.group(metadata.MetadataRef).Members {
		zones = append(zones, r.cat().NodeTable().Node(id).Zone...)
	}
	if slices.Sort(zones); string(zones) != want {
		r.t.Errorf("the voters are in the zones %s, want %s", zones, want)
	}
}

func TestMetadataSurvivesLossOfZone(t *testing.T) {
	for _, tt := range []struct {
		zones            string
		limit            int
		seeded, reported string
	}{
		{"aabc", 0, "abc", "abc"},
		{"aaabc", 0, "abc", "abc"},
		{"aaaabbc", 0, "aabbc", "aabbc"},
		{"aabbc", 0, "aabbc", "aabbc"},
		{"aaabb", 0, "aaabb", "aaabb"}, // no choice of voters survives the loss of either zone
		{"aaaa", 0, "aaaa", "aaa"},
		{"aaabc", 5, "aaabc", "aaabc"},
	} {
		t.Run(fmt.Sprint(tt.zones, tt.limit), func(t *testing.T) {
			for seeded, want := range map[bool]string{true: tt.seeded, false: tt.reported} {
				r := newZonedRig(t, tt.zones, seeded)
				r.policy.MetadataVoters = tt.limit
				r.expectVoterZones(want)
			}
		})
	}
}

func TestVoteReturnsToZoneThatWasDown(t *testing.T) {
	r := newZonedRig(t, "aabc", true)
	r.policy.Balance, r.view.Nodes[3] = false, NodeStatus{}
	r.expectVoterZones("aab")
	r.view.Nodes[3] = NodeStatus{Alive: true}
	r.expectVoterZones("abc")
}

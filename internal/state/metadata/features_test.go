package metadata

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"testing"
)

// releasedFeatures has the features of the released cluster versions that stored data depends on. Never edit a row.
var releasedFeatures = map[uint16][]string{
	6:  {"v6Restorable"},
	8:  {"v8SmallSizeLimits", "v8StrictAccess"},
	9:  {"v9KafkaGroups", "v9KafkaTopics", "v9LeasedSessions", "v9OwnerGenerations", "v9ResourceOptions"},
	10: {"v10Elastic"},
	11: {
		"v11ACLs", "v11AssignedReplicas", "v11ExternalUsers", "v11KafkaNamespaces", "v11LargeStreams",
		"v11Mirrors", "v11Quotas", "v11RisingTerms", "v11ShareGroups", "v11TieredStorage",
		"v11TimeSteps",
	},
	12: {
		"v12CompletedMirrors", "v12LastingRevocations", "v12PinnedRequests", "v12QueueIsolation", "v12RecoveredGroups",
		"v12RememberedSources", "v12RenamedKafkaIDs", "v12StableQueueSettings",
	},
	13: {"v13GuardedRenames"},
	14: {"v14DelayedDelivery", "v14ProtectedImports", "v14RecordedRotations", "v14SinglePassword"},
	15: {"v15ExchangedTopics", "v15GroupACLs", "v15LastingQueues"},
}

// Released nodes have their own copy of these rows. If a feature moved to another version or joined a released one, they would
// disagree with this build about the same entries. The test reads the source so that it also sees new rows.
func TestReleasedVersionsKeepTheirFeatures(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "version_history.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	features := map[uint16][]string{}
	for node := range ast.Preorder(file) {
		row, ok := node.(*ast.ValueSpec)
		if !ok || row.Type == nil || types.ExprString(row.Type) != "Feature" {
			continue
		}
		name, value := row.Names[0].Name, types.ExprString(row.Values[0])
		version, err := strconv.Atoi(value)
		if err != nil || version <= firstVersion || version > int(Newest) {
			t.Fatalf("%s has version %s, want a number from %d to %d", name, value, firstVersion+1, Newest)
		}
		features[uint16(version)] = append(features[uint16(version)], name)
	}
	for version, want := range releasedFeatures {
		if got := slices.Sorted(slices.Values(features[version])); !slices.Equal(got, want) {
			t.Errorf("version %d has the features %v, but was released with %v", version, got, want)
		}
	}
}

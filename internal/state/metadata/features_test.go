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

// releasedFeatures has the cluster versions of 0.1.0 (up to 7), 0.2.0 (up to 10), 0.3.0 (11), 0.4.0 (12), 0.5.0 (13) and 0.6.0 (14).
// Add the versions of each release; never edit a row.
var releasedFeatures = map[uint16][]string{
	5: {"EncryptedBatches"},
	6: {"Restorable"},
	7: {"NamedConsumers"},
	8: {"RewoundOffsets", "SmallSizeLimits", "StrictAccess", "TraceableCredentials"},
	9: {
		"ExternalGroups", "IdempotentProducers", "KafkaGroups", "KafkaTopics", "LeasedSessions", "OwnerGenerations", "PackedRecords",
		"ResourceOptions", "StrictPolls", "TooOldStatus", "TrafficSamples",
	},
	10: {
		"CompactedTopics", "CompressedBatches", "Elastic", "KafkaAdmin", "PinnedKafkaNames", "ProxiedRequests",
		"ServerCompression",
	},
	11: {
		"ACLs", "AnnouncedSettings", "AssignedReplicas", "ConsumerProtocol", "ExternalUsers", "KafkaNamespaces", "LargeStreams",
		"Mirrors", "Quotas", "ReducedSegments", "RelayedLinks", "RisingTerms", "ShareGroups", "TieredStorage", "TimeSteps",
		"Transactions", "WholeKafkaGroups",
	},
	12: {
		"CompletedMirrors", "EmergencySpace", "ImportedObjects", "IsolatedDeliveries", "KafkaTools", "LastingRevocations",
		"LoggedLocks", "NodeConditions", "PinnedRequests", "PlaceholderObjects", "PortableQueues", "QueueIsolation",
		"RecoveredGroups", "RememberedSources", "RenamedKafkaIDs", "RepeatedHandovers", "ReplicaHealth", "ResumablePasses",
		"RetainedProducers", "Scrub", "SkippedCounts", "SpaceClaims", "StableQueueSettings", "TierRepair", "TrackedTransactions",
		"TrimmedCopies",
	},
	13: {"GuardedRenames", "RetainedSchemas", "TokenRevocation"},
	14: {
		"BlockedLag", "DelayedDelivery", "FollowerFetch", "OrderedShutdowns", "ProtectedImports", "RecordedRotations",
		"SchemaContracts", "SinglePassword",
	},
}

// Released nodes have their own copy of these rows. If a feature moved to another version or joined a released one, they would
// disagree with this build about the same entries. The test reads the source so that it also sees new rows.
func TestReleasedVersionsKeepTheirFeatures(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "version.go", nil, parser.SkipObjectResolution)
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

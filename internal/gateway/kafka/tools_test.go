package kafka_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestToolsRecognizeARecentKafka(t *testing.T) {
	c := start(t).dial()
	resp := call[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "kgo", ClientSoftwareVersion: "1"})
	if !slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "metadata.version" && f.MaxVersionLevel == 25
	}) {
		t.Errorf("features: %+v", resp.FinalizedFeatures)
	}
	if guess := kversion.FromApiVersionsResponse(resp).VersionGuess(); !strings.Contains(guess, "v3.") { // Fetch 13 came with 3.1
		t.Errorf("franz-go guesses %q", guess)
	}
	if got := resp.ApiKeys[kmsg.Produce].MaxVersion; got != 12 {
		t.Errorf("franz-go is offered Produce %d", got)
	}
	for _, name := range []string{"Create", "Renew", "Expire", "Describe"} {
		if got := c.errors(probe(name+"DelegationToken", "")); !slices.Equal(got, []int16{kerr.DelegationTokenAuthDisabled.Code}) {
			t.Errorf("%sDelegationToken: %v", name, got)
		}
	}
	quorum := call[*kmsg.DescribeQuorumResponse](c, probe("DescribeQuorum", ""))
	if quorum.ErrorCode != 0 || len(quorum.Topics[0].Partitions[0].CurrentVoters) != 1 {
		t.Errorf("the quorum of a single node: %+v", quorum)
	}
}

func TestReplicasStayInTheOnlyLogDir(t *testing.T) {
	c := start(t).dial()
	c.mustCreate("t", 1)
	alter := func(dir string, partition int32) int16 {
		return call[*kmsg.AlterReplicaLogDirsResponse](c, &kmsg.AlterReplicaLogDirsRequest{Version: 2, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
			{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{partition}}}},
		}}).Topics[0].Partitions[0].ErrorCode
	}
	own := call[*kmsg.DescribeLogDirsResponse](c, &kmsg.DescribeLogDirsRequest{Version: 4}).Dirs[0].Dir
	wantCode(t, "the data directory", alter(own, 0), nil)
	wantCode(t, "another directory", alter(own+"2", 0), kerr.LogDirNotFound)
	wantCode(t, "a missing replica", alter(own, 1), kerr.ReplicaNotAvailable)
}

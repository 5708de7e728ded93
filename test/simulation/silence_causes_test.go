package simulation

import (
	"testing"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/wire"
)

func TestOnlyRelatedFindingsExplainAWait(t *testing.T) {
	about := func(kind diagnosis.Kind, topic string, partition uint32) finding {
		return finding{kind: kind, Affected: wire.Affected{Topic: topic, Partition: &partition}}
	}
	on := func(kind diagnosis.Kind, node, text string) finding {
		return finding{kind: kind, Affected: wire.Affected{Node: node, Text: text}}
	}
	down := func(node string) finding { return on(diagnosis.NodeDown, node, "") }
	says := func(findings ...finding) healthReport { return healthReport{answered: true, findings: findings} }
	offline := about(diagnosis.PartitionOffline, "t", 1)
	for name, c := range map[string]struct {
		reports   []healthReport
		explained bool
	}{
		"healthy":                  {[]healthReport{says()}, false},
		"offline":                  {[]healthReport{says(offline)}, true},
		"another partition":        {[]healthReport{says(about(diagnosis.PartitionOffline, "t", 0))}, false},
		"another topic":            {[]healthReport{says(about(diagnosis.PartitionOffline, "u", 1))}, false},
		"only under-replicated":    {[]healthReport{says(about(diagnosis.UnderReplicated, "t", 1))}, false},
		"blocked reads":            {[]healthReport{says(about(diagnosis.TransactionBlocking, "t", 1))}, false},
		"one replica down":         {[]healthReport{says(down("n1"))}, false},
		"and another node":         {[]healthReport{says(down("n1"), down("n4"))}, false},
		"two replicas stopped":     {[]healthReport{says(down("n1"), on(diagnosis.NodeProblem, "n2", "n2: the disk is full"))}, true},
		"a harmless problem":       {[]healthReport{says(down("n1"), on(diagnosis.NodeProblem, "n2", "n2: a certificate"))}, false},
		"merely not ready":         {[]healthReport{says(down("n1"), on(diagnosis.NodeNotReady, "n2", ""))}, false},
		"one node stays silent":    {[]healthReport{says(offline), says()}, false},
		"one node does not answer": {[]healthReport{says(offline), {}}, true},
		"all probes fail":          {[]healthReport{{probeFails: true}, {probeFails: true}}, true},
		"a probe succeeds":         {[]healthReport{{probeFails: true}, {}}, false},
	} {
		silent := findSilence(c.reports, need{kind: needsSend, topic: "t", partition: 1}, []string{"n1", "n2", "n3"})
		if (silent == "") != c.explained {
			t.Errorf("%s: got the silence %q, want explained = %t", name, silent, c.explained)
		}
	}
}

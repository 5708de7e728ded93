package kafkadiff

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// theme is a set of operations that affect each other. Its steps are templates: a parameter that one lists is drawn evenly from those
// values. In the mix, other parameters sometimes depart from their defaults.
type theme struct {
	name       string
	start, end sequence
	mix        map[step]int // with weights
}

var themes = []theme{
	{
		name: "topics", start: sequence{"CreateTopics"}, end: sequence{"Metadata", "DescribeConfigs", "Fetch", "OffsetFetch"},
		mix: map[step]int{
			"CreateTopics topic=a|a|a|b|b|bad!": 6, "DeleteTopics": 2, "CreatePartitions": 2, "Metadata": 2, "DescribeTopicPartitions": 1,
			"AlterConfigs": 2, "IncrementalAlterConfigs": 6, "DescribeConfigs": 4, "DescribeLogDirs": 1, "Produce": 4, "Fetch": 2,
			"ListOffsets": 1, "OffsetCommit": 2, "OffsetFetch": 2, "Resend": 2,
		},
	},
	{
		name: "records", start: sequence{"CreateTopics", "InitProducerId producer=i"}, end: sequence{"Fetch", "DescribeProducers"},
		mix: map[step]int{
			"Produce": 5, "Produce producer=i": 8, "InitProducerId producer=i": 1, "BumpEpoch": 1, "Fetch": 6, "ListOffsets": 2,
			"ListOffsets time=-3|-2|5|10|40|2000": 4, "DeleteRecords": 2, "OffsetForLeaderEpoch": 1, "DescribeProducers": 1, "Resend": 2,
		},
	},
	transactionTheme("transactions-1", "p"), transactionTheme("transactions-2", "q|q|q|p"),
	{
		name: "classic", start: sequence{"CreateTopics", "InitProducerId", "JoinGroup member=c|s|s"},
		end: sequence{"DescribeGroups", "OffsetFetch"},
		mix: map[step]int{
			"JoinGroup member=c|d|s": 7, "SyncGroup member=c|d|s": 5, "Heartbeat member=c|d|s": 3, "LeaveGroup member=c|d|s": 2,
			"OffsetCommit member=c|d|s|none": 4, "TxnOffsetCommit member=c|s|s|none": 4, "EndTxn age=0": 1, "OffsetFetch": 2, "OffsetDelete": 1,
			"DescribeGroups": 2, "ListGroups": 1, "DeleteGroups": 1, "Resend": 1,
		},
	},
	{
		// With two members and two partitions, all balanced assignments are equivalent.
		name: "consumer", start: sequence{"CreateTopics", "CreateTopics topic=b", "InitProducerId", "ConsumerJoin member=x|y"},
		end: sequence{"ConsumerGroupDescribe", "OffsetFetch"},
		mix: map[step]int{
			"ConsumerJoin member=x|y": 4, "ConsumerHeartbeat member=x|y": 10, "ConsumerLeave member=x|y": 2, "ConsumerGroupDescribe": 3,
			"OffsetCommit member=x|y|none age=0": 3, "TxnOffsetCommit member=x|y|y|none age=0": 3, "EndTxn age=0": 1, "OffsetDelete": 1,
			"OffsetFetch member=x|y|none": 2, "ListGroups": 1, "DeleteGroups": 1,
		},
	},
	{
		name: "mixed", start: sequence{"CreateTopics"}, end: sequence{"ConsumerGroupDescribe", "DescribeGroups", "OffsetFetch"},
		mix: map[step]int{
			"JoinGroup as=self age=0 topic=a sync=yes": 5, "Heartbeat age=0": 3, "LeaveGroup age=0": 1, "ConsumerJoin topic=a": 3,
			"ConsumerHeartbeat topic=same age=0": 5, "ConsumerLeave": 1, "OffsetCommit member=c|x|none age=0": 3, "ConsumerGroupDescribe": 2,
			"DescribeGroups": 1, "ListGroups": 1, "DeleteGroups": 1,
		},
	},
	{
		name: "share",
		start: sequence{
			"CreateTopics partitions=1", "Produce minutes=1200|10", "Produce", "ShareConfig start=earliest|latest|by_duration:PT1H", "ShareFetch",
		},
		end: sequence{"ShareFetch", "ShareGroupDescribe"},
		mix: map[step]int{
			"Produce topic=a partition=0 flaw=none": 6, "ShareFetch member=v|w": 9, "ShareAcknowledge member=v|w": 8, "ShareLeave member=v|w": 3,
			"ShareHeartbeat member=v|w": 1, "ShareGroupDescribe": 1, "DescribeShareGroupOffsets": 2, "AlterShareGroupOffsets": 1,
			"ListGroups": 1, "OffsetCommit": 1,
		},
	},
	{
		name: "acls", start: sequence{"CreateTopics", "InitProducerId", "OffsetCommit"}, end: sequence{"DescribeAcls", "Fetch", "OffsetFetch"},
		mix: map[step]int{
			"CreateAcls resource=topic|topic|group|transactional_id operation=all|all|read|write|describe|delete|alter|alter_configs|create": 8,
			"DeleteAcls": 1, "DescribeAcls": 2, "Produce user=alice producer=none|p flaw=none sequence=next": 3, "Fetch user=alice": 1,
			"Metadata user=alice": 2, "ListOffsets user=alice": 1, "CreateTopics user=alice": 1, "DeleteTopics user=alice topic=b": 1,
			"CreatePartitions user=alice": 1, "DeleteRecords user=alice": 1, "DescribeConfigs user=alice": 1, "OffsetCommit user=alice": 1,
			"IncrementalAlterConfigs user=alice": 1, "OffsetFetch user=alice": 1, "OffsetDelete user=alice": 1, "DescribeGroups user=alice": 1,
			"ListGroups user=alice": 1, "DeleteGroups user=alice": 1, "InitProducerId user=alice": 1, "TxnOffsetCommit user=alice": 1,
			"EndTxn user=alice": 1, "DescribeTransactions user=alice": 1, "ListTransactions user=alice": 1,
		},
	},
}

func transactionTheme(name string, producers step) theme {
	by := " producer=" + producers
	return theme{
		name: name, start: sequence{"CreateTopics", "InitProducerId", "InitProducerId producer=q"},
		end: sequence{"EndTxn age=9" + by, "Fetch isolation=1", "OffsetFetch", "ListTransactions"},
		mix: map[step]int{
			"InitProducerId" + by: 4, "Produce flaw=none" + by: 9, "EndTxn" + by: 6, "TxnOffsetCommit" + by: 3, "DescribeTransactions" + by: 2,
			"Produce": 1, "Fetch isolation=0|1|1": 3, "ListOffsets isolation=0|1 time=-1|-1|30": 2, "OffsetFetch": 2, "OffsetCommit": 1,
			"DescribeProducers": 1, "ListTransactions": 1, "Resend": 3,
		},
	}
}

const (
	mixedSteps = 50
	// unusual is the probability that a parameter departs from its default.
	unusual = 0.2
)

func themeOf(seed uint64) theme { return themes[seed%uint64(len(themes))] }

// generate returns the sequence of a seed. Half of the sequences have restarts.
func generate(seed uint64, restarts int) (q sequence) {
	r, t := rand.New(rand.NewPCG(seed, 0)), themeOf(seed)
	var templates sequence
	for _, template := range slices.Sorted(maps.Keys(t.mix)) {
		templates = append(templates, slices.Repeat(sequence{template}, t.mix[template])...)
	}
	for _, template := range t.start {
		q = append(q, instantiate(r, template, 0))
	}
	for range mixedSteps {
		q = append(q, instantiate(r, choose(r, templates), unusual))
	}
	for _, template := range t.end {
		q = append(q, instantiate(r, template, 0))
	}
	for range restarts * r.IntN(2) {
		q = slices.Insert(q, len(t.start)+r.IntN(mixedSteps), restart)
	}
	return q
}

func instantiate(r *rand.Rand, template step, departure float64) step {
	words, params, given := []string{template.op()}, paramsOf(template.op()), template.args()
	for _, name := range slices.Sorted(maps.Keys(params)) {
		usual, others := params[name][0], params[name][1:]
		value := usual
		if given[name] != nil {
			value = choose(r, given[name])
		} else if len(others) > 0 && r.Float64() < departure*min(float64(len(others)+1)/4, 4) { // more values need more draws
			value = choose(r, others)
		}
		if value != usual {
			words = append(words, name+"="+value)
		}
	}
	return step(strings.Join(words, " "))
}

func choose[T any](r *rand.Rand, values []T) T { return values[r.IntN(len(values))] }

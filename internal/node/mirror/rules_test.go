package mirror

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

func TestContinuation(t *testing.T) {
	for name, c := range map[string]struct {
		epoch    int32
		end      int64
		epochEnd source.Offset
		stops    bool
	}{
		"equal":                       {3, 10, source.Offset{At: 10, Epoch: 3}, false},
		"longer":                      {3, 20, source.Offset{At: 15, Epoch: 3}, false},
		"shorter":                     {3, 9, source.Offset{At: 9, Epoch: 3}, true},
		"truncated and refilled":      {3, 20, source.Offset{At: 9, Epoch: 3}, true},
		"a longer older epoch":        {3, 20, source.Offset{At: 15, Epoch: 2}, true},
		"the source knows no epochs":  {3, 20, source.Offset{At: -1, Epoch: -1}, false},
		"no stored epoch":             {-1, 10, source.Offset{}, false},
		"no stored epoch and shorter": {-1, 9, source.Offset{}, true},
	} {
		err := checkContinuation(store.MirrorPosition{End: 10, Epoch: c.epoch}, source.Offset{At: c.end}, c.epochEnd)
		if errors.As(err, new(stopReason)) != c.stops {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestOlderLeaderStopsOnlyATopicWithoutID(t *testing.T) {
	local, leader := store.MirrorPosition{End: 10, Epoch: 3}, &kmsg.MetadataResponseTopicPartition{LeaderEpoch: 2}
	if err := checkLeader(&metadata.TopicMirror{}, local, leader); !errors.As(err, new(stopReason)) {
		t.Errorf("without an id: %v", err)
	}
	if err := checkLeader(&metadata.TopicMirror{SourceID: [16]byte{1}}, local, leader); err == nil || errors.As(err, new(stopReason)) {
		t.Errorf("with an id: %v", err)
	}
}

func TestForwardedBatchesAreToldFromDirectOnes(t *testing.T) {
	now, ours, theirs := time.Now(), span{5, 8}, span{8, 9}
	for name, c := range map[string]struct {
		before, after []span // the source's reply
		direct        bool
	}{
		"fetched before the reply": {[]span{ours}, nil, false},
		"fetched after the reply":  {nil, []span{ours}, false},
		"both before":              {[]span{ours, theirs}, nil, true},
		"another one after":        {nil, []span{ours, theirs}, true},
		"another one before":       {[]span{{4, 5}}, []span{ours}, true},
	} {
		w, next := writers{inFlight: true}, uint64(0)
		for _, batch := range c.before {
			w.fetched(batch, now)
			next = batch.next
		}
		w.answered(ours, next, now)
		for _, batch := range c.after {
			w.fetched(batch, now)
		}
		if w.direct != c.direct {
			t.Errorf("%s: direct is %v", name, w.direct)
		}
	}
}

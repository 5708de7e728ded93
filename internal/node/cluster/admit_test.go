package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestCheckCompatible(t *testing.T) {
	t.Parallel()
	endpoints := metadata.Endpoints{Ports: metadata.Ports{Kafka: 9092}, Kafka: []metadata.KafkaEndpoint{{Listener: "outside"}}}
	member := &Local{Self: metadata.Node{Name: "a", Endpoints: endpoints}, Encryption: Encryption{true, []string{"new", "old"}}}
	for want, change := range map[string]func(*joinRequest, *metadata.Endpoints){
		"":                        func(r *joinRequest, _ *metadata.Endpoints) { r.Encryption.Keys = []string{"old", "new", "next"} },
		"upgrade this node":       func(r *joinRequest, _ *metadata.Endpoints) { r.Version = 10 },
		"key old of a is missing": func(r *joinRequest, _ *metadata.Endpoints) { r.Encryption.Keys = []string{"new"} },
		"encrypt with key next":   func(r *joinRequest, _ *metadata.Endpoints) { r.Encryption.Keys = []string{"next", "new", "old"} },
		"kafka.address":           func(_ *joinRequest, e *metadata.Endpoints) { e.Ports.Kafka = 0 },
		`listener "outside"`:      func(_ *joinRequest, e *metadata.Endpoints) { e.Kafka = nil },
	} {
		request, e := &joinRequest{Version: 11, Encryption: member.Encryption}, endpoints
		change(request, &e)
		if got := checkCompatible(member, 11, request, &e); (got == nil) != (want == "") || got != nil && !strings.Contains(got.Reason, want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
}

func TestNameIsReservedForOneProcess(t *testing.T) {
	t.Parallel()
	var a admissions
	first, second, now := wire.U128{Lo: 1}, wire.U128{Lo: 2}, time.Now()
	if !a.reserve("n", first, now) || !a.reserve("m", second, now) {
		t.Error("a free name was refused")
	}
	if !a.reserve("n", first, now) {
		t.Error("a retry was refused")
	}
	if a.reserve("n", second, now) || !a.reserve("n", second, now.Add(reservationTime)) {
		t.Error("the reservation does not hold, or does not expire")
	}
}

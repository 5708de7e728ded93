package groupcmd

import (
	"context"
	"maps"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestUnmeasuredLagTimeIsUnknown(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		groups := []wire.KafkaGroupDetails{
			{Name: "idle"}, {Name: "offline", Lag: wire.UnknownOffset}, {Name: "late", Lag: 1}, {Name: "hung", Lag: 2},
			{Name: "failing", Lag: 3}, {Name: "largest", Lag: 4},
		}
		got := kafkaLagTimes(t.Context(), groups, func(ctx context.Context, name string) (*wire.KafkaGroupDetails, error) {
			switch name {
			case "hung":
				<-ctx.Done()
				return nil, ctx.Err()
			case "failing":
				return &wire.KafkaGroupDetails{Lag: wire.UnknownOffset}, nil
			}
			return &wire.KafkaGroupDetails{Offsets: []wire.KafkaGroupOffset{{Waiting: 9e6}, {Waiting: 2e6}}}, nil
		})
		if want := map[string]string{"idle": "0s", "largest": "9s"}; !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

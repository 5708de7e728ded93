package cli

import (
	"context"
	"maps"
	"testing"
	"time"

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

func TestDropNotesFollowTheQueueSettings(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var notes dropNotes
		for _, c := range []struct {
			limit, deadLetters string
			err                error
			want               string
		}{
			{err: wire.ErrUnauthorized},
			{limit: "3"},
			{limit: "2", want: droppedNote},
			{err: wire.ErrTransientNotAccepted, want: droppedNote},
			{limit: "2", deadLetters: "dead"},
		} {
			configs := map[string]string{wire.QueueMaxDeliveries: c.limit, wire.QueueDeadLetterTopic: c.deadLetters}
			notes.status = func(context.Context) (*wire.QueueStatus, error) { return &wire.QueueStatus{Configs: configs}, c.err }
			if got := notes.note(t.Context(), 2, false); got != c.want {
				t.Errorf("%+v: got %q", c, got)
			}
			time.Sleep(queueConfigsAge)
		}
	})
}

package command

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

type futureCommand struct{ wire.Ping }

func (*futureCommand) Code() wire.Code { return 9999 }

func TestUnclassifiedCommandIsNotRepeated(t *testing.T) {
	for _, q := range []wire.Request{&futureCommand{}, &wire.ControlMirror{Action: "future"}, &wire.SeekKafkaGroup{To: 200}} {
		if effect := EffectOf(q); effect != Once || effect.Repeatable() {
			t.Errorf("%T has the effect %d", q, effect)
		}
	}
}

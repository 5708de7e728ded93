package kafka

import (
	"math"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestEveryTranslatedErrorHasAMessage(t *testing.T) {
	unknown := wire.ErrorCode(math.MaxUint16).Text()
	for _, e := range errorCodes {
		if _, message := describeError(e.err); strings.Contains(*message, unknown) {
			t.Errorf("%v is sent as %q", e.err, *message)
		}
	}
}

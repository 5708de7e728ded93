package advice

import (
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// memoryAdvice changes the limit of a running node.
func memoryAdvice(changed int64, text string) adviceCase {
	const original = 1 << 30
	var limit atomic.Int64 // the remedies of a case run in turn
	restart := func(o *operator) {
		o.Stop(1)
		o.restart(1)
	}
	return adviceCase{diagnosis.MemoryLimitChanged, text, 1, func(o *operator) {
		limit.Store(original)
		o.Option = func(int) fleet.Option {
			return func(s *fleet.Setup) {
				s.Memory = limit.Load()
				s.MemoryLimit = limit.Load
			}
		}
		restart(o)
		limit.Store(changed)
	}, remedies{"Restart the node": restart, "restore its former limit": func(*operator) { limit.Store(original) }}}
}

package harness

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// Refusal starts one node that is expected to end by itself before it serves, and gives what it wrote. The node must not
// run.
func (n *Node) Refusal(ctx context.Context, limit time.Duration) (string, error) {
	from := n.LogEnd()
	if err := n.Start(); err != nil {
		return "", err
	}
	err := Until(ctx, limit, n.Name+" to refuse to run", func(context.Context) error {
		if n.Running() {
			return ErrNotYet
		}
		return nil
	})
	n.mu.Lock()
	died := n.died
	n.died = nil
	n.mu.Unlock()
	if err != nil {
		return "", errors.Join(err, n.Kill())
	}
	text := n.Log()[from:]
	if errors.Is(died, localnode.ErrExited) {
		return text, fmt.Errorf("%s ended with exit code 0 in %s", n.Name, filepath.Base(n.log))
	}
	return text, nil
}

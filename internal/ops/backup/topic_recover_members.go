package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A running Kafka consumer keeps its position in memory, and would continue there although the records have moved. It would then repeat
// records, or skip those of the backup, and commit that. So the switch needs the topic's groups to be empty, as a seek does.

// ErrRunningGroups means that a recovery has stopped before the exchange. The live topic is unchanged, and a new plan continues.
var ErrRunningGroups = errors.New("groups still have members")

// runningGroups names the Kafka groups that have members, and read the live topic.
func (r *Recovery) runningGroups(ctx context.Context) (names []string, _ error) {
	groups, err := r.client.KafkaGroups(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the groups: %w", err)
	}
	for _, g := range groups {
		if g.MembersCount > 0 && slices.Contains(g.Topics, r.Topic) {
			names = append(names, g.Name)
		}
	}
	return names, nil
}

func (r *Recovery) warnOfRunningGroups(ctx context.Context) error {
	names, err := r.runningGroups(ctx)
	if len(names) > 0 {
		r.warn("the last step needs the consumers of these groups to be stopped: %s", strings.Join(names, ", "))
	}
	return err
}

func (r *Recovery) checkGroupsStopped(ctx context.Context) error {
	names, err := r.runningGroups(ctx)
	if len(names) > 0 {
		return fmt.Errorf("%w: %s", ErrRunningGroups, strings.Join(names, ", "))
	}
	return err
}

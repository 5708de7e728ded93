package diagnosis

import (
	"fmt"
	"slices"
	"time"
)

const (
	// A node keeps crashing after minCrashes within crashWindow. The alert WhippetCrashLoop and the metric's help repeat both.
	minCrashes  = 3
	crashWindow = 30 * time.Minute
)

// Crashes are the times at which a node started after a run that had not shut down gracefully, oldest first.
type Crashes []time.Time

// Recent returns those that count. A later time is from a clock that was ahead, and would count for too long.
func (c Crashes) Recent(now time.Time) Crashes {
	return slices.DeleteFunc(slices.Clone(c), func(at time.Time) bool { return now.Sub(at).Abs() >= crashWindow })
}

// Findings warns of a node that keeps crashing.
func (c Crashes) Findings(now time.Time, node string) []Finding {
	recent := c.Recent(now)
	if len(recent) < minCrashes {
		return nil
	}
	return []Finding{nodeFinding(NodeCrashing, node, recent[0],
		fmt.Sprintf("%s has crashed or been killed %d times in the last %s.", node, len(recent), roughly(crashWindow)),
		advise("Look for a panic in the node's output. Without one, check its memory limit, its liveness probe and its time to shut down."))}
}

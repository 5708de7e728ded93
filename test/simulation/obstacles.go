package simulation

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
)

// obstacleLimit is how long a blocked action may take to say so, and the actions behind it to finish. A move is stalled after a minute.
const obstacleLimit = 4 * time.Minute

// namedPartition matches the partition in an obstacle.
var namedPartition = regexp.MustCompile(`partition (\d+) of (\w+)/(\w+)`)

// checkObstacles waits until every action has finished or names an obstacle that the model confirms. It must precede the remedies that
// end blocked actions.
func (w *world) checkObstacles() {
	why := w.awaitView(obstacleLimit, func(v *view) string {
		var down []string
		for name := range v.nodes {
			switch n := w.member(name); {
			case n == nil:
				down = append(down, name)
			case !n.running() || strings.HasPrefix(v.conditions[name], "metadata"):
				return "" // this node needs a remedy first, or the cluster does not recover
			}
		}
		pending := w.pendingActions(v, down)
		why := w.history.Unexplained(pending, down)
		if why == "" && len(pending) > 0 {
			w.rec.saw(obstacleConfirmed)
		}
		return why
	})
	if why != "" && w.hasMetadataLeader() {
		w.fail(model.ActionsEnd, "%s", why)
	}
}

// pendingActions lists the unfinished actions of a view, once for each group that they wait for.
func (w *world) pendingActions(v *view, down []string) (pending []model.Pending) {
	active := 0
	for name, n := range v.nodes {
		if n.State == "active" && !slices.Contains(down, name) {
			active++
		}
	}
	add := func(action string, group model.Partition, reported bool) {
		placed := v.placements[group]
		pending = append(pending, model.Pending{
			Action: action, Group: group, Replicas: placed.Replicas, Adding: placed.Adding, Homeless: active < v.factors[group.Topic],
			Reported: reported,
		})
	}
	for _, m := range v.moves {
		action := fmt.Sprintf("the move from %v to %v, at the step %q,", m.From, m.To, m.Step)
		switch {
		case m.Kind == "metadata":
			add(action, model.Metadata, m.Stalled)
		case m.Kind == "coordinator":
			add(action, model.Coordinators, m.Stalled)
		case w.topic(m.Topic) != nil:
			add(action, model.Partition{Topic: m.Topic, ID: m.Partition}, m.Stalled)
		}
	}
	for name, n := range v.nodes {
		if n.State != "draining" {
			continue
		}
		action, before := fmt.Sprintf("the removal of %s, with the obstacle %q,", name, n.Obstacle), len(pending)
		for p, placed := range v.placements {
			if slices.Contains(placed.Replicas, name) {
				add(action, p, n.Obstacle != "")
			}
		}
		if group, known := w.blamedGroup(n.Obstacle); known && (n.Obstacle != "" || len(pending) == before) {
			add(action, group, n.Obstacle != "")
		}
	}
	for p, placed := range v.placements {
		if len(placed.Adding)+len(placed.Removing) == 0 && len(placed.Replicas) != min(v.factors[p.Topic], active) && len(down) == 0 &&
			active == len(v.nodes) {
			add(fmt.Sprint("the change of the factor to ", v.factors[p.Topic]), p, true) // the status shows a partition without a primary
		}
	}
	return pending
}

// blamedGroup returns the group that an obstacle names, and false if the model does not track it.
func (w *world) blamedGroup(obstacle string) (model.Partition, bool) {
	if m := namedPartition.FindStringSubmatch(obstacle); m != nil {
		id, _ := strconv.ParseUint(m[1], 10, 32) // the pattern has only digits
		return model.Partition{Topic: m[3], ID: uint32(id)}, w.topic(m[3]) != nil
	}
	if strings.Contains(obstacle, "coordinator") {
		return model.Coordinators, true
	}
	return model.Metadata, true
}

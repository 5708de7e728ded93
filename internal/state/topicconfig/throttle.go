package topicconfig

import (
	"regexp"
	"strings"
)

// allReplicas stands for a list of throttled replicas that is too long to store. Tools list each replica that they move.
const allReplicas = "*"

var throttledReplica = regexp.MustCompile(`^\s*(\d+:\d+|\*)?\s*$`)

func isThrottle(name string) bool { return strings.HasSuffix(name, ".throttled.replicas") }

func checkThrottle(name, value string) error {
	for item := range strings.SplitSeq(value, ",") {
		if !throttledReplica.MatchString(item) {
			return invalid("invalid value %.100q for %s: expected * or a list of PARTITION:BROKER", value, name)
		}
	}
	return nil
}

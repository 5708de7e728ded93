package sim

import (
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/replica"
)

// freedSpace tracks the replicas of a node that deleted their image to make space for a snapshot on a full disk, and have not installed
// one since. After a restart such a replica finds its compacted messages missing, and resynchronizes.
type freedSpace struct {
	full   bool
	groups []replica.GroupID
}

// observe takes a message of the node's log.
func (f *freedSpace) observe(message string, group replica.GroupID) {
	switch {
	case strings.HasPrefix(message, "disk is full"):
		f.full = true
	case message == "disk space is available again":
		f.full = false
	case message == "downloading snapshot" && f.full && !slices.Contains(f.groups, group):
		f.groups = append(f.groups, group)
	case message == "snapshot installed":
		f.groups = slices.DeleteFunc(f.groups, func(g replica.GroupID) bool { return g == group })
	}
}

// explains reports whether the node itself has deleted the files that an error misses.
func (f *freedSpace) explains(text string, group replica.GroupID) bool {
	return strings.Contains(text, "compacted messages below") && slices.Contains(f.groups, group)
}

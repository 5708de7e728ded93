package bench

import "strings"

// label returns the text that people read for a row. The row's own name cannot be reworded: it identifies the row in JSON, and matches
// it with the rows of older builds in a comparison.
func label(name string) string { return rewording.Replace(name) }

var rewording = strings.NewReplacer(
	"their orderly stop", "graceful shutdown with these partitions",
	"until the last of each topic takes a message", "until every 1,000th partition accepts a send",
	"until each has taken one", "until every partition has accepted a send",
	"by one with rights for", "as a user with permissions on",
	"÷ by root", "÷ as root",
	"death of one of", "failure of one of",
	"members to all its partitions read again", "members until its partitions are consumed again",
	"longest rest of a partition that did not move", "longest pause of a partition that was not reassigned",
	"4 single consumers", "4 standalone consumers",
	"sent to handed to a consumer that waits", "send to delivery, waiting consumer",
	"appended to handed", "append to delivery",
	"clients that only ask", "idle polling clients",
	"polls of those", "poll rate of the idle clients",
	IggyClient, "Iggy client",
)

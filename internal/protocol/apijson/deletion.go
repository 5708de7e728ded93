package apijson

import (
	"fmt"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// Deletion says what a change of limits would delete; see [wire.Deletion].
type Deletion struct {
	Stored   uint64 `json:"stored_records"`
	Records  uint64 `json:"records"`
	Bytes    uint64 `json:"bytes"`
	Later    uint64 `json:"later_records"`
	Emptied  uint32 `json:"emptied_partitions"`
	Unknown  uint32 `json:"unknown_partitions"`
	Compacts bool   `json:"compacts"`
	// Summary is what the CLI and the console show. It is empty only if the change is known to delete nothing.
	Summary string `json:"summary"`
}

// DeletionOf converts the reply to a preview.
func DeletionOf(d *wire.Deletion, formatSize func(uint64) string) Deletion {
	count := func(n uint64, noun string) string {
		if n != 1 {
			noun += "s"
		}
		return fmt.Sprint(n, " ", noun)
	}
	var sentences []string
	say := func(applies bool, format string, args ...any) {
		if applies {
			sentences = append(sentences, fmt.Sprintf(format, args...))
		}
	}
	say(d.Records > 0 && d.Unknown == 0, "This deletes %d of %s (%s).", d.Records, count(d.Stored, "record"), formatSize(d.Bytes))
	say(d.Records > 0 && d.Unknown > 0, "This deletes at least %s (%s).", count(d.Records, "record"), formatSize(d.Bytes))
	say(d.Later > 0, "%s beyond the limit will be deleted later, when the whole segment is due and no consumer or transaction holds it.",
		count(d.Later, "record"))
	say(d.Emptied > 0, "The size limit empties %s, including the newest records, because segments are deleted whole.",
		count(uint64(d.Emptied), "partition"))
	say(d.Compacts, "Compaction deletes tombstones and all but the newest record of each key; how many is unknown.")
	say(d.Unknown > 0, "The amount is unknown in %s whose leader is unreachable; it may be all records.",
		count(uint64(d.Unknown), "partition"))
	return Deletion{d.Stored, d.Records, d.Bytes, d.Later, d.Emptied, d.Unknown, d.Compacts, strings.Join(sentences, " ")}
}

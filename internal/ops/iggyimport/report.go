package iggyimport

import "fmt"

// Outcome is what happens to an item that is not simply copied.
type Outcome string

// The outcomes.
const (
	Excluded      Outcome = "excluded"       // by the operator
	NotExportable Outcome = "not exportable" // Iggy does not reveal it, or Whippet has no equivalent
	Kept          Outcome = "kept"           // the target's state differs, and stays
	Adjusted      Outcome = "adjusted"       // copied with a difference
	Connected     Outcome = "connected"      // a client of the source, at the start of a final run
	Warning       Outcome = "warning"        // a final run may refuse it
)

// Note describes such an item.
type Note struct {
	Outcome Outcome `json:"outcome"`
	Item    string  `json:"item"`
	Detail  string  `json:"detail,omitempty"`
}

type notes []Note

func (n *notes) add(outcome Outcome, item, format string, args ...any) {
	*n = append(*n, Note{outcome, item, fmt.Sprintf(format, args...)})
}

// Progress counts the work of one run.
type Progress struct {
	Messages  uint64 `json:"copied_messages"`
	Bytes     uint64 `json:"copied_bytes"`
	Remaining uint64 `json:"remaining_messages"` // an upper bound, since it can include gaps
}

// Report is the result of a run. Its counts are those of the inventory, without the excluded items.
type Report struct {
	SourceVersion string `json:"source_version"`
	Streams       int    `json:"streams_count"`
	Topics        int    `json:"topics_count"`
	Partitions    int    `json:"partitions_count"`
	Groups        int    `json:"groups_count"`
	Offsets       int    `json:"offsets_count"`
	Users         int    `json:"users_count"`
	Progress
	DryRun bool   `json:"dry_run"`
	Final  bool   `json:"final"`
	Notes  []Note `json:"notes"`
}

func (r *run) report() *Report {
	inv := r.inventory
	report := &Report{
		SourceVersion: r.sourceVersion, Streams: len(inv.streams), Topics: len(inv.topics), Partitions: len(inv.partitions),
		Users: len(inv.users), Progress: r.progress, DryRun: r.DryRun, Final: r.Final, Notes: append(inv.notes, r.plan.notes...),
	}
	for _, t := range inv.topics {
		report.Groups += len(t.groups)
	}
	for _, p := range inv.partitions {
		report.Offsets += len(p.offsets)
		report.Notes = append(report.Notes, r.copies[p.Partition].notes...)
	}
	return report
}

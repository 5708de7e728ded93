package partition

// Feature is a record or a format that an older release cannot read: see Config.Supports.
type Feature uint8

// The features that a primary asks for by itself.
const (
	TimeSteps         Feature = iota // the record of stepBack
	RetainedProducers                // the record that lets the producer tables grow
	Gaps                             // gap records
	AnnouncedGaps                    // the record of a gap that is due, and checkpoints that list gaps
	OffsetWriteRows                  // the identities of forOffsetWrites
)

func (p *Replica) supports(f Feature) bool { return p.cfg.Supports != nil && p.cfg.Supports(f) }

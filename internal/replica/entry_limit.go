package replica

// Carrier is a Request whose entry holds data that is in the log already. Config.MaxBatchBytes, which may have been lowered since, does not
// apply to it.
type Carrier interface {
	// Carries marks the type.
	Carries()
}

// MaxBatchBytes returns Config.MaxBatchBytes, or its default.
func (h *Host) MaxBatchBytes() int { return h.cfg.MaxBatchBytes }

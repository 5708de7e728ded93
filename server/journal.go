package server

// journalVersion is the cluster version from which a node may use a journal. Before it, the node may be rolled back to a release that
// cannot replay one.
const journalVersion = 10

// journalAllowed is first called after writes to partitions, which start after the metadata.
func (s *Server) journalAllowed() bool { return s.machine.Catalog().Version() >= journalVersion }

package server

import "github.com/whippetmq/whippet/internal/state/metadata"

// journalAllowed is first called after writes to partitions, which start after the metadata.
func (s *Server) journalAllowed() bool { return s.machine.Catalog().Supports(metadata.Journal) }

package server

import (
	"fmt"
	"io"

	"github.com/whippetmq/whippet/internal/auth/audit"
)

// openAudit starts the audit log, if one is configured. A file that is not nil replaces the configured one.
func (s *Server) openAudit(file io.WriteCloser) (err error) {
	c := s.cfg
	if c.Audit.File == "" {
		return nil
	}
	path := inDataDir(c, c.Audit.File)
	if file == nil {
		if file, err = openRotating(path, int64(c.Audit.MaxFileSize), int64(c.Audit.MaxTotalSize), 0); err != nil {
			return fmt.Errorf("open the audit log (audit.file): %w", err)
		}
	}
	cfg := audit.Config{File: file, Node: s.mesh.Name(s.self), Logger: s.log}
	for _, name := range c.Audit.Events {
		cfg.Kinds = append(cfg.Kinds, audit.Kind(name))
	}
	s.audit = audit.Start(cfg)
	return nil
}

package admin

import "fmt"

// healthWarnings lists the risks that an operator may have chosen, and that therefore leave the cluster healthy.
func (s *Service) healthWarnings() (warnings []string) {
	if voters := s.cfg.Store.Metadata().Voters(); len(voters) == 2 {
		warnings = append(warnings, fmt.Sprintf("both %s and %s are needed: the metadata has two voters, and loses its quorum if either stops. "+
			"Three nodes tolerate one failure.", s.cfg.Peers.Name(voters[0]), s.cfg.Peers.Name(voters[1])))
	}
	return warnings
}

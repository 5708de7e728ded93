package broker

// Stranded is [route.Router.Stranded]. A gateway then closes a connection after a transient error, if its client would otherwise keep
// retrying here.
func (b *Broker) Stranded() bool { return b.cfg.Router.Stranded() }

// CutOff reports whether the other nodes may have a metadata quorum without this one, which cannot reach them or whose disk hangs.
func (b *Broker) CutOff() bool { return b.meta.CutOff() }

// SeesQuorum reports whether this node hears from a majority of the metadata's voters. Otherwise its view of who is alive says more about
// itself than about the others.
func (b *Broker) SeesQuorum() bool { return !b.meta.QuorumLost() }

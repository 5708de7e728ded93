package broker

// ReplicaID returns the replica ID of the node with a name, or 255 if there is none.
func (b *Broker) ReplicaID(name string) uint8 { return uint8(b.cfg.Peers.Find(name) - 1) }

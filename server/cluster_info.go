package server

import (
	"net"
	"net/netip"
	"strconv"

	"github.com/whippetmq/whippet/wire"
)

// kafkaListeners returns the addresses that each node advertises to a Kafka client, by replica ID.
func (s *Server) kafkaListeners(client netip.Addr) map[uint8][]wire.KafkaListener {
	ports := s.ports.kafka
	if s.cfg.Cluster.Enabled && s.ports.kafkaAddress() == "" { // other nodes may have a main listener
		ports = append([]kafkaPort{{}}, ports...)
	}
	all := map[uint8][]wire.KafkaListener{}
	for _, p := range ports {
		for _, n := range s.kafkaNodes(p, client) {
			address := net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port)))
			all[uint8(n.ID)] = append(all[uint8(n.ID)], wire.KafkaListener{Name: p.config.Name, Address: address})
		}
	}
	return all
}

// registryURL returns where the built-in schema registry listens, or "".
func (s *Server) registryURL() string {
	switch {
	case s.ports.registry == nil:
		return ""
	case s.cfg.HTTP.TLS.Enabled:
		return "https://" + s.ports.registry.Addr().String()
	}
	return "http://" + s.ports.registry.Addr().String()
}

// settings returns the effective configuration, without secrets.
func (s *Server) settings() (all []wire.NodeSetting) {
	for _, k := range s.cfg.Settings() {
		all = append(all, wire.NodeSetting{Key: k.Key, Value: k.Value, Source: k.Origin.Source})
	}
	return all
}

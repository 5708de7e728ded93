package config

import (
	"net/netip"
	"strings"
)

// Networks is a set of addresses. Each entry is a network such as 10.0.0.0/8, which a leading "!" excludes. The longest prefix wins.
type Networks []string

// Contains reports whether the set has an address. Invalid entries match nothing.
func (n Networks) Contains(address netip.Addr) (contains bool) {
	address = address.Unmap().WithZone("")
	longest := -1
	for _, entry := range n {
		network, excluded, err := parseNetwork(entry)
		if err == nil && network.Contains(address) && network.Bits() >= longest {
			longest = network.Bits()
			contains = !excluded
		}
	}
	return contains
}

func parseNetwork(entry string) (network netip.Prefix, excluded bool, err error) {
	text, excluded := strings.CutPrefix(entry, "!")
	network, err = netip.ParsePrefix(text)
	return network, excluded, err
}

func networks(path string, field func(*Config) *Networks) key {
	parse := func(v any) (Networks, error) {
		entries, err := toList(v)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			_, _, err = parseNetwork(entry)
			if err != nil {
				return nil, err
			}
		}
		return entries, nil
	}
	show := func(n Networks) any { return append([]string{}, n...) }
	return row(path, "a list of networks such as 10.0.0.0/8, or !10.244.0.0/16 to exclude one", parse, show, field)
}

package main

import (
	"fmt"
	"slices"
	"strings"
)

// caching lists the systems that acknowledge records before they flush them. It is the value of a flag.
type caching []string

// cachingByDefault leaves every system its default.
var cachingByDefault = caching{"kafka", "iggy"}

func (c *caching) String() string { return strings.Join(*c, ",") }

func (c *caching) Set(list string) error {
	known := []string{"whippet", "before", "kafka", "iggy"}
	*c = splitList(list)
	for _, name := range *c {
		if !slices.Contains(known, name) {
			return fmt.Errorf("unknown system %q (known: %s)", name, strings.Join(known, ", "))
		}
	}
	return nil
}

func (c caching) has(system string) bool { return slices.Contains(c, system) }

const whippetCaching = "cluster.default_write_caching = true\n"

// whippetSettings is for "whippet" or "before".
func (c caching) whippetSettings(build string) string {
	if c.has(build) {
		return whippetCaching
	}
	return ""
}

// kafkaSettings applies to all topics, also to those of the coordinators.
func (c caching) kafkaSettings() string {
	if c.has("kafka") {
		return ""
	}
	return "log.flush.interval.messages=1\n"
}

// iggyDurability is what Iggy's client asks of a system.
func (c caching) iggyDurability(system string) string {
	if c.has(system) {
		return "replicated"
	}
	return "persisted"
}

// Package source reads from an Apache Iggy server of protocol 0.11 or 0.12, over TCP.
//
// Apart from its login and logout, it sends only commands that change nothing: it joins no group and commits no offset. In a cluster it
// reads the metadata from its leader and each partition from its primary, because Iggy's followers answer from their own, older state.
package source

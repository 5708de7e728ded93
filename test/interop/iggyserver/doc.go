// Package iggyserver imports from a real server of Apache Iggy 0.10, and compares both sides through their HTTP APIs. Run it with
// "make interop-import IGGY_SERVER=FILE", where FILE is an iggy-server binary. The test starts it on loopback, with an empty directory.
package iggyserver

// Package v012 encodes and decodes what protocol 0.12 (Apache Iggy 0.10) changes from protocol 0.11, on the server's side. It has no
// state and does no I/O. Bodies that are the same in both generations are left to package wire.
//
// Decoders never panic, and allocate in proportion to their input. Their errors carry the code to answer with (wire.StatusOf).
package v012

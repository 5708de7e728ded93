// Package command defines the requests, results and error codes that the broker serves in addition to those of the public package wire.
//
// The types have no encoding and belong to no protocol generation. A gateway decodes its frames or HTTP requests into them.
package command

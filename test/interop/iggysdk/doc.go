// Package iggysdk runs Iggy's SDKs for Go, Node.js and Java through failovers on three nodes, and runs their own test suites against one
// node. Use "make interop-go", "make interop-node IGGY=PATH" and "make interop-java IGGY=PATH".
//
// The directory programs has one application for each SDK, with the same interface:
//
//	application produce ADDRESS TOPIC    sends each input line "PARTITION PAYLOAD", and then prints "acknowledged PAYLOAD"
//	application consume ADDRESS TOPIC    joins the group "billing" with automatic commits, and prints "delivered PAYLOAD"
//
// An application uses the stream "shop" and the SDK's default settings. It prints "ready" when it has connected, and exits when its input
// closes. If a send times out, it prints "retrying PAYLOAD", and resolves or repeats the send once. Any other error of the SDK ends it
// with a nonzero status.
package iggysdk

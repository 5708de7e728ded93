// Package schemas is the state of the schema registry: it replays the registry's topic, answers queries, and plans the records of a change.
//
// A [State] is immutable, so a slow compatibility check delays neither a replay nor a look-up. Replay compiles and checks nothing, because
// the log may be the compacted topic of another registry. Functions with a context compile schemas, and stop between two when it ends.
package schemas

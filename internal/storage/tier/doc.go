// Package tier names, reads and verifies the objects of tiered storage. A cluster keeps everything under its own prefix:
//
//	<cluster>/store-<id>                                              the marker, see [Bucket]
//	<cluster>/claims/<token>                                          shows which clusters use the prefix
//	<cluster>/probes/<node>                                           written by a node that tests its access
//	<cluster>/data/<group>/<generation>-<epoch>/<base>-<next>-<sum>   a sealed segment and its footer
//
// A name contains the object's checksum, so it never has two contents, and a late or repeated upload is harmless. An object is deleted
// only when it is below its partition's [Floor]. Floors only rise, so a late deletion is harmless too.
//
// [Prepare] turns a segment into an object. A [Log] reads the objects of a partition through the node's [Cache].
package tier

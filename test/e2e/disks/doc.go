// Package disks cuts the power of real ext4 and XFS file systems under a mixed load, and checks the result against a ledger of what the
// clients were told. "make test-disks" runs it.
//
// Each node has a file system in an image file, and a boot id of its own. A power failure freezes the process, shuts the file system down
// without a flush, mounts it again, and changes the boot id. The tests need root, and mount only the images that they have made, in a
// private mount namespace.
//
// Only a restore of snapshots may take an acknowledged commit of a group, or an acknowledged record of a default topic. A topic with
// write.caching may also lose its last seconds when a majority loses power. No offset is ever used twice.
package disks

// Package memory limits the memory that in-flight requests use on a node. Each stage at which their bytes wait has an account, a budget
// that is sized from the memory of the process. Accounts are independent: when one is full, for example because of a partition without a
// primary or consumers that do not read, only the requests that need it are delayed.
package memory

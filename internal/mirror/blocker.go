package mirror

// blocker is an item of the source's inventory that a promotion would leave behind, or an application that it would harm.
type blocker struct {
	topic  string // the Kafka name of the mirror topic that it blocks; "" = every topic
	reason string // names the item and the remedy
	// forcible means that the operator may accept the consequence with --force.
	forcible bool
}

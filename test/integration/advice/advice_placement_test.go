package advice

import ()

// placementAdvice has the moves and drains that make no progress.
func placementAdvice() []adviceCase {
	return []adviceCase{
		{noFinding, "a move to a node that cannot write", 3, func(o *operator) {
			o.createOn(2)
			o.Must(o.sendLarge("orders"))
			o.undo = o.Fill(3, "streams")
			o.whippet("partition move orders 0 n2 n3 --no-wait")
		}, remedies{
			"WhippetMoveStalled: `catch up`: the destination is down or its disk is full": func(o *operator) {
				o.inspect("cluster moves", "catch up")
				o.undo()
			},
			"WhippetMoveStalled: abandons the move": func(o *operator) {
				o.run("cluster moves cancel", "TOPIC", "orders", "PARTITION", "0")
				o.await("the end of the alert", func() bool { return !o.monitor.isActive("WhippetMoveStalled") })
				o.undo()
			},
		}},
		{noFinding, "a drain that is blocked", 3, func(o *operator) {
			o.createOn(3)
			o.Must(o.sendLarge("orders"))
			o.Stop(2)
			o.whippet("cluster remove-node n3 --no-wait")
		}, remedies{"WhippetNodeInTransition: prints what blocks it": func(o *operator) {
			line := o.printedWith("cluster remove-node", "NAME", "n3")
			o.expectOutput(line+" --limit 5s", "await quorum")
			o.whippet(line + " --undo")
			o.Restart(2)
		}}},
	}
}

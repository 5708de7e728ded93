package advice

import (
	"context"
	"errors"
	"strings"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
)

// tierAdvice has the problems of tiered storage.
func tierAdvice() []adviceCase {
	return []adviceCase{
		{diagnosis.Tiering, "Uploads of archive", 1, func(o *operator) {
			o.uploadArchive()
			o.objects.Shared.SetFaults(simstore.Faults{Down: true})
			for range 2 {
				o.Must(o.sendLarge("archive"))
			}
		}, remedies{"shows the cause": func(o *operator) {
			o.runbook("WhippetTieredUploadsStalled").inspect("tier status", "simulated store failure")
			o.inspect("tier status", "simulated store failure")
			o.objects.Shared.SetFaults(simstore.Faults{})
		}}},
		{diagnosis.Tiering, "has claimed the object store", 1, func(o *operator) {
			o.uploadArchive()
			o.Disks[copyMachine] = o.Disks[1].KillClone()
			o.Start(copyMachine)
		}, remedies{
			"Stop the copy": func(o *operator) {
				o.Stop(copyMachine)
				o.run("tier claim")
			},
			"WhippetTieredForeignClaim: Shut the copy down for good": func(o *operator) {
				o.Stop(copyMachine)
				o.run("tier claim")
			},
		}},
		{diagnosis.Tiering, "Maintenance of the object store is failing", 1, forbidAllButData, remedies{
			"Check the store, and the nodes' access to it": func(o *operator) {
				o.runbook("WhippetTieredCollectionFailing", "Check the bucket policy").inspect("tier status", "access denied")
				o.objects.Shared.SetFaults(simstore.Faults{})
			},
		}},
		{diagnosis.NodeProblem, "n3: cannot use the object store", 3, func(o *operator) {
			o.uploadArchive()
			link := simstore.NewLink(o.objects.Shared)
			link.SetFaults(simstore.Faults{Down: true})
			o.undo = func() { link.SetFaults(simstore.Faults{}) }
			o.objects.Others[3] = link
			o.Stop(3)
			o.Restart(3)
		}, remedies{"check its credentials, network and volume": func(o *operator) { o.undo() }}},
		{diagnosis.NodeProblem, "missing, corrupt or archived objects (1)", 1, loseOffloadedObject, remedies{
			"tier verify": func(o *operator) {
				o.inspect("tier verify", "missing")
				o.undo()
				o.run("tier verify")
			},
			"WhippetTieredObjectsMissing: tiered-storage.md#lost-objects": func(o *operator) {
				o.inspect("tier verify", "missing")
				o.whippet("tier verify archive --give-up all")
				o.expectOutput("topic consume archive --num 1 --format %o", "^1")
			},
		}},
	}
}

func (o *operator) uploadArchive() (objects []string) {
	o.Must(o.objects.CreateTiered(o.Admin, "archive"))
	return o.objects.Upload(o.Admin, "archive")
}

// forbidAllButData stands for a bucket policy that lets only uploads succeed.
func forbidAllButData(o *operator) {
	o.uploadArchive()
	o.objects.Shared.SetFaults(simstore.Faults{Before: func(_ context.Context, op simstore.Op, name string) error {
		if op == simstore.Get || strings.Contains(name, "/data/") {
			return nil
		}
		return errors.New("access denied")
	}})
	o.whippet("topic create changed") // needs a new recovery point
}

// loseOffloadedObject restores the object in undo.
func loseOffloadedObject(o *operator) {
	name := o.uploadArchive()[0]
	segments := len(o.Glob(1, fleet.SegmentPattern))
	o.whippet("topic alter-config archive --set local.retention.bytes=1")
	o.await("the offload", func() bool { return len(o.Glob(1, fleet.SegmentPattern)) < segments })
	content := o.objects.Shared.Lose(name)
	o.undo = func() { o.objects.Shared.Restore(name, content) }
	o.try("topic consume archive --num 1")
}

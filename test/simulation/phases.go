package simulation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	warmUpTime  = 3 * time.Second
	troubleTime = 20 * time.Second
	// calmLimit is how long the second phase waits for the nodes to recover from the faults that have ended.
	calmLimit = 30 * time.Second
	// Stalls are measured for adaptTime and steadyTime. In the first, only the routing Go client must meet the bound.
	adaptTime, steadyTime = 8 * time.Second, 6 * time.Second
	// remedyAfter is how long the operator watches a cluster that does not recover, before each round of remedies.
	remedyAfter = 30 * time.Second
	// recoveryLimit is how long anything may take once all faults have ended.
	recoveryLimit = 10 * time.Minute
	// resumeLimit is how long the clients may then take to succeed again. It exceeds timeoutLimit plus outcomeLimit.
	resumeLimit = 2 * time.Minute
)

// run executes the plan. Once an invariant is violated, the phases only end what is running.
func (w *world) run() {
	stopClock := w.publishTime()
	defer stopClock()
	clients, stopClients := context.WithCancel(w.ctx)
	defer stopClients()
	w.clients.Go(func() { w.observe(clients) })
	w.clients.Go(func() { w.watchSilence(clients) })

	if w.mirror != nil {
		w.startSource()
	}
	w.setUp(clients)
	if w.plan.Queue != nil {
		w.clients.Go(func() { w.compareCheckpoints(clients) })
	}
	if w.plan.Cluster.Version != 0 {
		w.phase("1: upgrade", w.runUpgrade)
	}
	w.phase("1: steps", w.runSteps)
	w.phase("2: liveness", w.measureStalls)
	close(w.livenessOver)
	w.phase("3: recovery", w.recoverCluster)
	if w.mirror != nil {
		w.phase("3: promotion", w.finishMirror)
	}
	w.endClients(stopClients)
	if w.history.HasTransactions() {
		w.phase("4: open transactions", w.awaitTransactions)
	}
	if w.plan.Queue != nil {
		w.phase("4: queue", w.drainQueue)
	}
	if w.bucket != nil {
		w.phase("4: offloading", w.finishTiering)
	}
	w.phase("4: scrub", w.scrubEverything)
	w.phase("4: final reads", func() { w.despiteStoreCut(w.readEverything) })
	if w.registry != nil {
		w.phase("4: schemas", w.readAllSchemas)
	}
	if w.bucket != nil {
		w.phase("4: rebuild", w.verifyRebuild)
	}
	if w.ctx.Err() == nil {
		w.history.DeadLettersRead()
	}
	w.rec.violated(w.history.Check())
	w.rec.setExcused(w.history.Tally())
	if w.mirror != nil {
		w.phase("4: mirror", w.checkMirror)
		w.mirror.source.Close()
	}
	w.phase("4: audit logs", w.checkAuditLogs)
	if w.bucket != nil && w.bucket.objectLoss.Load() != nil {
		w.phase("4: lost object", w.bucket.objectLoss.Load().giveUpLostObject)
	}
	w.phase("4: quiet", w.awaitQuiet)
	if w.plan.Incident != "" {
		w.phase("4: incident", w.runIncident)
	}
	if w.plan.Backfill != nil {
		w.phase("4: backfill", w.overloadLinks)
	}
	if w.plan.DiskRemedy != "" {
		w.phase("4: full disks", w.recoverFromFullDisks)
	}
	if w.plan.TableBurst != nil {
		w.phase("4: table burst", w.rewriteTable)
	}
	if w.plan.Queue != nil && w.plan.Queue.Year {
		w.phase("4: year", w.passYear)
	}
	if w.plan.CreationBurst { // it may leave no memory for further topics
		w.phase("4: creation burst", w.overfillSmallNode)
	}
	w.phase("4: deletion", w.deleteEverything)
	if w.bucket != nil {
		w.phase("4: garbage collection", w.awaitEmptyBucket)
	}
	w.stopNodes()
	w.cancel()
	time.Sleep(time.Minute) // the network delivers its last packets
}

// endClients waits for the steps, stops the workloads, and runs the checks that rows have deferred.
func (w *world) endClients(stop context.CancelFunc) {
	w.steps.Wait()
	w.lastingSteps.Wait()
	stop()
	w.within(time.Minute, model.ClientsRecover, "closing the clients", w.clients.Wait)
	w.unmet.clear()
	for _, check := range w.finally {
		check()
	}
}

func (w *world) stopNodes() {
	for _, n := range w.nodes {
		n.stop()
	}
	w.within(time.Minute, model.ResourcesReturn, "the exit of all processes", w.processes.Wait)
}

func (w *world) phase(name string, run func()) {
	if w.ctx.Err() == nil {
		w.log("phase", "%s", name)
		run()
	}
}

// publishTime shows the virtual time to the watchdog outside the bubble.
func (w *world) publishTime() (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		for sleep(ctx, 500*time.Millisecond) {
			w.rec.elapsed.Store(int64(w.now()))
		}
	}()
	return stop
}

// setUp builds the cluster, starts the clients, and lets them write messages that reach the disks of all replicas.
func (w *world) setUp(clients context.Context) {
	skew := w.plan.Cluster.Skew.duration()
	if skew != 0 {
		defer w.history.ClockWrong(skew)()
	}
	if w.buildCluster(); w.ctx.Err() != nil {
		return
	}
	w.startWorkloads(clients)
	sleep(w.ctx, warmUpTime)
	for _, n := range w.members() {
		n.skew.Store(0)
	}
	w.settleBefore(w.now() - time.Second/2)
	sleep(w.ctx, time.Second/2) // the nodes notice that their clocks were corrected
}

// buildCluster starts the nodes and creates the topics.
func (w *world) buildCluster() {
	for range w.plan.Cluster.Nodes {
		w.addNode(w.plan.Cluster.Skew.duration())
	}
	ready := func() {
		if why := w.awaitRecovery(time.Minute); why != "" {
			w.fail(model.ActionsEnd, "the new cluster does not become ready: %s", why)
		}
	}
	ready()
	for _, t := range w.topics {
		w.create(t)
	}
	if w.plan.Queue != nil {
		w.setUpQueue()
	}
	if w.mirror != nil {
		w.setUpMirror()
	}
	if w.registry != nil {
		w.setUpRegistry()
	}
	ready()
}

func (w *world) runSteps() {
	for _, s := range w.plan.Steps {
		w.schedule(s)
	}
	sleep(w.ctx, troubleTime)
	close(w.troubleOver)
}

// measureStalls lets the cluster calm down around the faults that stay, or starts the plan's outage. Every partition that still has a
// quorum must then serve its clients within the stall bound.
func (w *world) measureStalls() {
	lasting := 0
	w.waiting.Store(true)
	why := w.awaitView(calmLimit, func(v *view) (why string) {
		lasting, why = w.calm(v)
		return why
	})
	w.waiting.Store(false)
	if why != "" {
		w.log("phase", "stalls are not measured: %s", why)
		return
	}
	sleep(w.ctx, adaptTime) // the clients end the calls and the pauses that earlier faults have caused
	before := w.view.Load()
	if lasting == 0 && w.plan.Outage != nil {
		if isMaintenanceRow(w.plan.Outage.Row) {
			w.newStep(*w.plan.Outage).execute(nil)
			return
		}
		w.lastingSteps.Go(func() { w.newStep(*w.plan.Outage).execute(nil) })
		sleep(w.ctx, time.Millisecond)
	}
	healthy, began := w.healthyPartitions(before), w.now()
	if len(healthy) == 0 || before.at < began-5*time.Second {
		return
	}
	w.log("phase", "these partitions have a quorum: %v", healthy)
	w.measuring.Store(true)
	defer w.measuring.Store(false)
	sleep(w.ctx, adaptTime)
	w.steady.Store(true)
	sleep(w.ctx, steadyTime)
	w.steady.Store(false)
	// A removal or a move may have changed the quorums meanwhile.
	after := w.healthyPartitions(w.view.Load())
	healthy = slices.DeleteFunc(healthy, func(p model.Partition) bool { return !slices.Contains(after, p) })
	if len(healthy) > 0 && w.ctx.Err() == nil {
		w.history.Healthy(began, healthy)
		if w.rec.saw(stallsMeasured); len(healthy) < len(w.partitions())+len(w.mirrorPartitions()) {
			w.rec.saw(besideDeadPartition)
		}
	}
}

// calm counts the steps that stay, and returns why the cluster has not settled around them yet.
func (w *world) calm(v *view) (lasting int, why string) {
	w.mu.Lock()
	active := slices.Clone(w.active)
	w.mu.Unlock()
	if i := slices.IndexFunc(active, func(s *step) bool { return !s.Stays }); i >= 0 {
		return 0, active[i].Row + " has not ended"
	}
	for _, n := range w.members() {
		if len(active) == 0 && !n.running() || n.reachable() && v.leader == "" {
			return 0, n.name + " is not running, or there is no metadata leader"
		}
	}
	return len(active), ""
}

// recoverCluster waits for the healed cluster, and follows its advice if it does not recover by itself. Then every client
// must continue.
func (w *world) recoverCluster() {
	w.waiting.Store(true)
	for deadline := w.now() + recoveryLimit; ; {
		why := w.awaitRecovery(remedyAfter)
		unreadable := ""
		if w.hasMetadataLeader() {
			unreadable = w.findUnreadable()
		}
		why = cmp.Or(why, unreadable)
		if why == "" || w.ctx.Err() != nil {
			break
		}
		if w.log("phase", "not recovered: %s", why); w.now() > deadline {
			w.fail(model.ActionsEnd, "the cluster does not recover, and no advice has helped: %s; %v", why, w.health())
			return
		}
		w.applyRemedies()
	}
	w.waiting.Store(false)
	recovered := w.now()
	w.recovered.Store(int64(recovered))
	awaitClients := func() string { return w.await(resumeLimit, func() string { return w.stuckClient(recovered) }) }
	why := awaitClients()
	if why != "" && w.trimLostAborts() { // health names them once a read has failed, which may be only that of a Kafka consumer
		why = awaitClients()
	}
	if why != "" {
		w.fail(model.ClientsRecover, "%s", why)
	}
}

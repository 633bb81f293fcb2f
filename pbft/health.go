package pbft

// Health has the outcome of each health check: nil if it passes, and otherwise the reason. If Running, Loop or Log
// fails, the replica needs a restart. If all pass, it is ready: it can serve clients, and the next replica may be
// restarted. Package admin serves the checks over HTTP, and docs/status.md has their limits.
type Health struct {
	Running    error // the replica has not stopped, except for the restart after a state transfer
	Loop       error // the protocol loop is not stuck
	Log        error // no write to the log is stuck
	Quorum     error // members that form a quorum have answered in the last seconds
	CaughtUp   error // the replica has executed what its peers have decided
	Progress   error // it executes blocks, or has nothing to do
	NonLearner error // it is not a learner with voting power, which counts as a failed member
	Voting     error // it has no vote, or votes fully, which takes up to a term after a crash or a state transfer, and needs the others' Config.Again
	Reachable  error // its own address has led to it, if its transport has a method like tcp.Endpoint.Reachable
	Files      error // no file of its log or its state has been deleted or replaced
}

// Health runs the health checks. It is cheap, and never waits for the protocol, the disk or the application.
func (r *Replica) Health() Health { return Health(r.engine.Health()) }

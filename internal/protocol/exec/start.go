package exec

import (
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// ForCore tells a core that starts from log where execution stands. The core's copy of the session table has no
// replies.
func (x *Executor) ForCore(log *core.Restored) (err error) {
	cfg := x.table.Config()
	cfg.Replies = false
	log.Executed = core.Executed{Seq: x.point.Seq}
	log.Sessions, err = session.Restore(cfg, x.table.AppendSnapshot(nil))
	return err
}

// Diverged returns an error if executing the log again has led to another state than a stable checkpoint, which may be
// nil. The application is then not deterministic, or not the one that wrote the log, and the replica must not vote
// (spec C2). It is no error if the application was corrected since, in the recovery generation again (spec C6).
func Diverged(e core.Executed, stable *message.CheckpointCert, again uint64) error {
	if stable == nil || core.Confirms(&stable.CheckpointBody, e.State, e.Clients, again) {
		return nil
	}
	own := stable.CheckpointBody
	own.State, own.Clients = e.State, e.Clients
	return &core.DivergedError{Seq: e.Seq, Own: own, Stable: stable.CheckpointBody}
}

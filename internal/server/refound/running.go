package refound

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// An organization that has lost its disk has no log that shows newer blocks, so the command also asks the old members.
// Silence counts as stopped, because their machines may be gone. A quorum and f+1 members each include a correct one, so
// faulty members cannot prevent a restore.
//
// Other organizations may already run the new cluster, with the old keys and addresses. Only a member is greeted with the
// cluster id that shows this, so the command needs the replica's key.

// patience is how long a silent member is waited for.
const patience = 3 * time.Second

// checkStopped refuses to found a cluster beside one that still serves, or that has newer blocks (spec K5).
func (p *plan) checkStopped() error {
	if p.Settings.Key == "" {
		return nil
	}
	old := *p.Old
	executed, err := p.askMembers(&old)
	if err != nil {
		return fmt.Errorf("ask the old members: %w", err)
	}
	members := old.Epochs.Members()
	var running, ahead uint64
	for _, m := range members.List() {
		if block, runs := executed[m.Key]; runs {
			running += m.Power
			if block > p.backup.Last.Seq {
				ahead += m.Power
			}
		}
	}
	if running < members.Quorums().Quorum() && ahead < members.Quorums().Weak() {
		return nil
	}
	text := fmt.Sprintf("old members are still running, with a voting power of %d, of which %d has blocks after the backup", running, ahead)
	if p.DropNewer {
		p.warn("%s; stop them, because --drop-newer-blocks gives up all that they acknowledge", text)
		return nil
	}
	return fmt.Errorf("%s, so acknowledged operations may be lost. While a quorum has its logs, see 'twothirds member successor --help'. "+
		"Otherwise stop all old replicas and save a backup from their logs, or give their newer operations up with --drop-newer-blocks", text)
}

// askMembers returns the last block of each member that runs in a cluster, or 0 if the member does not admit the key.
func (p *plan) askMembers(old *setup.Cluster) (map[transport.Peer]message.Seq, error) {
	key, err := crypto.LoadKey(string(p.Settings.Key))
	if err := errors.Join(err, old.Learn(p.history.Certs())); err != nil {
		return nil, err
	}
	links, err := setup.TCP(key, old.Override(nil)).Connect(nil)
	if err != nil {
		return nil, err
	}
	defer links.Close()
	executed := make(map[transport.Peer]message.Seq)
	foreign := make(map[transport.Peer]bool)
	questions := func(transport.Peer) []message.Message {
		return []message.Message{&message.FetchEpoch{Epoch: old.Epochs.Epoch()}}
	}
	take := func(from transport.Peer, m message.Message) {
		switch m := m.(type) {
		case *message.Hello:
			foreign[from] = m.Cluster != old.Epochs.Cluster()
		case *message.EpochStatus:
			if _, err := old.Follow(m); err == nil && m.Answer {
				executed[from] = m.Executed
			}
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for waiting := true; waiting && err == nil && ctx.Err() == nil; {
		err = old.Poll(ctx, links, p.key, questions, take)
		waiting = false
		for peer := range old.Members {
			link, _ := links.Link(peer)
			if errors.Is(link.LastErr, transport.ReasonNotAdmitted) {
				executed[peer] = 0
			}
			_, runs := executed[peer]
			settled := runs || peer == p.key || !link.Connected && link.LastErr != nil
			waiting = waiting || !settled
		}
	}
	maps.DeleteFunc(executed, func(peer transport.Peer, _ message.Seq) bool { return foreign[peer] })
	return executed, err
}

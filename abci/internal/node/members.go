package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// follower makes the engine's voters follow the application's validators. A change of members needs the signatures of a
// quorum (spec G1). Each voter derives the same change from the replicated state and orders its signature, and any
// replica that has seen a quorum of them submits the change.
//
// The signatures are not replicated state. A restart loses them, so voters repeat theirs until the epoch ends.
type follower struct {
	cfg Config

	mu         sync.Mutex
	signatures map[message.PublicKey][]byte // the last one of each voter
	differ     error

	signed    message.Digest // the members to which this replica's last signature leads
	signedAt  time.Time
	retryAt   time.Time // of the next submission
	submitErr error     // of the last one
}

const (
	followEvery = 250 * time.Millisecond
	repeatAfter = 5 * time.Second
	// changeTimeout bounds one attempt to order a signature or a change.
	changeTimeout = 30 * time.Second
)

func (f *follower) collect(voter message.PublicKey, sig []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.signatures == nil {
		f.signatures = make(map[message.PublicKey][]byte)
	}
	f.signatures[voter] = sig
}

// difference returns how the voters differ from the validators, or nil.
func (f *follower) difference() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.differ
}

// run follows the validators until ctx ends. It does nothing while the replica is behind, so that it never signs for
// validators that have been replaced.
func (f *follower) run(ctx context.Context, r *pbft.Replica, view func() *chain.View, behind func() error) {
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if behind() == nil {
			f.note(f.step(ctx, r, view()))
		}
	}
}

func (f *follower) note(differ error) {
	f.mu.Lock()
	before := f.differ
	f.differ = differ
	f.mu.Unlock()
	switch {
	case fmt.Sprint(before) == fmt.Sprint(differ):
	case differ != nil:
		f.cfg.Logger.Warn("the voters differ from the application's validators", "reason", differ)
	default:
		f.cfg.Logger.Info("the voters are the application's validators")
	}
}

var (
	errSmall   = errors.New("only the powers differ; the voters follow once 1% of the total power has moved, and at most once a minute")
	errPending = errors.New("a change of members is in progress")
)

// step does what is due, and returns how the voters differ from the validators.
func (f *follower) step(ctx context.Context, r *pbft.Replica, view *chain.View) error {
	members := r.Members()
	if view.Voters.Are(members.List()) {
		if f.submitErr = nil; view.Current.Are(members.List()) {
			return nil
		}
		return errSmall
	}
	next, err := follow(members, view.Voters)
	if err != nil {
		return err
	}
	cluster, _, err := f.cfg.Cluster.Cluster()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if err := f.sign(ctx, r, cluster, members, next); err != nil {
		return fmt.Errorf("this replica cannot order its signature for the change of members: %w", err)
	}
	change := f.gather(cluster, members, next)
	if _, incomplete := r.Door().Change(change); incomplete == nil && !time.Now().Before(f.retryAt) {
		f.note(errPending)
		if f.submitErr = f.cfg.Reconfigure(ctx, r, change); f.submitErr != nil {
			f.retryAt = time.Now().Add(repeatAfter)
		}
	}
	if f.submitErr != nil {
		return fmt.Errorf("the change of members has not taken effect: %w", f.submitErr)
	}
	return errPending
}

// follow returns the next members, which have the powers of the validators. If a validator is not a member, nothing
// changes: the others would hold a larger share of the power than the application has given them.
func follow(members *message.Members, validators *chain.Validators) (*message.Members, error) {
	var missing []string
	for _, v := range validators.List() {
		if members.IndexOfKey(v.Key) < 0 {
			missing = append(missing, crypto.FormatPublic(v.Key))
		}
	}
	if missing != nil {
		return nil, fmt.Errorf("the validators %s are not members; add them as observers with 'twothirds member add'", strings.Join(missing, ", "))
	}
	list := members.List()
	for i := range list {
		list[i].Power = uint64(validators.Power(list[i].Key))
	}
	next, err := message.NewMembers(members.Epoch()+1, list)
	if err != nil {
		return nil, fmt.Errorf("the validators' powers cannot be those of members: %w", err)
	}
	return next, nil
}

// sign orders this replica's signature, if it is a voter and has not done so recently.
func (f *follower) sign(ctx context.Context, r *pbft.Replica, cluster message.Digest, members, next *message.Members) error {
	i := members.IndexOfKey(f.cfg.Key.Public())
	if i < 0 || members.At(i).Power == 0 || f.signed == next.Digest() && time.Since(f.signedAt) < repeatAfter {
		return nil
	}
	change := &message.Change{From: members.Digest(), To: next.List()}
	if err := change.Sign(cluster, members.At(i).ID, f.cfg.Key); err != nil {
		return err
	}
	if _, err := r.Submit(ctx, chain.Signature(change.Votes[0].Sig)); err != nil {
		return err
	}
	f.signed, f.signedAt = next.Digest(), time.Now()
	return nil
}

// gather returns the change with the valid signatures that this replica has seen.
func (f *follower) gather(cluster message.Digest, members, next *message.Members) *message.Change {
	f.mu.Lock()
	maps.DeleteFunc(f.signatures, func(key message.PublicKey, _ []byte) bool { return members.IndexOfKey(key) < 0 })
	signatures := maps.Clone(f.signatures)
	f.mu.Unlock()
	change := &message.Change{From: members.Digest(), To: next.List()}
	for _, m := range members.List() { // sorted by id, as votes must be
		if sig := signatures[m.Key]; sig != nil && m.Power > 0 {
			if change.Votes = append(change.Votes, message.CertVote{Signer: m.ID, Sig: sig}); !change.SignedBy(cluster, m, crypto.Ed25519{}) {
				change.Votes = slices.Delete(change.Votes, len(change.Votes)-1, len(change.Votes))
			}
		}
	}
	return change
}

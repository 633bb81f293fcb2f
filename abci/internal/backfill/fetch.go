package backfill

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
	"github.com/twothirds-bft/twothirds/storage"
)

// In a round, each peer gets the same time to deliver what it can, so a slow peer wastes only its own share.
const (
	shareMin      = 8 * time.Second
	shareMax      = 128 * time.Second // the largest height then needs 256 KiB/s
	shareGrowth   = 4                 // from one round to the next
	answerTimeout = 10 * time.Second
	roundPause    = time.Second
	busyPause     = 10 * time.Millisecond
	roundsInVain  = 3 // after so many in a row the download fails
)

var (
	errSilent = errors.New("it does not answer")
	errSlow   = errors.New("it is too slow")
)

// Client is the part of client.Client that a Fetcher uses.
type Client interface {
	Members() *message.Members
	ReadStale(context.Context, []byte, client.Stale) ([]byte, error)
	Close() error
}

// Fetcher downloads heights from the other members. All fields are required.
type Fetcher struct {
	Context context.Context // ends when the replica stops
	Genesis *chain.Genesis
	Key     crypto.Signer // the member's
	Files   func() storage.Files
	Logger  *slog.Logger
	// Dial returns a new client of the cluster, and its key.
	Dial func() (Client, message.PublicKey, error)
}

// Fetch implements chain.Peers. It yields nothing until it has verified all the heights.
func (f *Fetcher) Fetch(first, last int64, hash []byte) iter.Seq2[*journal.Height, error] {
	return func(yield func(*journal.Height, error) bool) {
		file, err := f.Files().OpenWritable(spoolFile)
		if err != nil {
			yield(nil, err)
			return
		}
		d := &download{Fetcher: f, spool: spool{genesis: f.Genesis, file: file, first: first, next: last, hash: hash}}
		for err = d.run(); err == nil && d.next < last; {
			var h *journal.Height
			if h, err = d.pop(); err == nil && !yield(h, nil) {
				_ = file.Close() // the next start uses what is valid
				return
			}
		}
		if err = errors.Join(err, file.Close()); err == nil {
			err = f.Files().RemoveFile(spoolFile)
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

// download is one call of Fetch.
type download struct {
	*Fetcher
	spool

	members *message.Members // the newest that a client has learned of
}

// run fills the spool. It does not give up while f+1 peers are silent, because this replica may be cut off. If all have
// refused, it gives up at once, because the snapshot becomes useless when the peers compact the blocks after it.
func (d *download) run() error {
	for !d.complete() && d.Context.Err() == nil && d.reuse() {
	}
	for share, inVain := shareMin, 0; !d.complete(); share = min(shareGrowth*share, shareMax) {
		before := d.next
		d.Logger.Info("fetching heights from the peers", "from", d.first, "to", d.next)
		r, err := d.round(share)
		if err != nil {
			return err
		}
		if d.next < before {
			inVain = 0
			continue
		}
		causes := strings.Join(r.causes, "; ")
		inVain++
		if r.silent.HasWeak() {
			inVain = 0
		} else if inVain == roundsInVain || !r.open {
			return fmt.Errorf("%w %d to %d (%s)", chain.ErrNoPeer, d.first, d.next, causes)
		}
		d.Logger.Warn("no peer has delivered heights, trying again; a replica with an empty application does not need them", "causes", causes)
		time.Sleep(roundPause)
	}
	return nil
}

// report says why the peers have stopped delivering in a round.
type report struct {
	causes []string
	silent *quorum.Set
	open   bool // some peer has not given a final answer, or has not been asked
}

// round asks each peer.
func (d *download) round(share time.Duration) (*report, error) {
	if err := d.connected(func(*link) {}); err != nil { // to learn the members
		return nil, err
	}
	members := d.members
	r, self := &report{silent: quorum.NewSet(members.Quorums())}, members.IndexOfKey(d.Key.Public())
	for k := range members.Len() {
		i := (self + 1 + k) % members.Len()
		if i == self || d.complete() {
			continue
		}
		var cause error
		if err := d.connected(func(l *link) { cause = l.fill(&d.spool, members.At(i).ID, share) }); err != nil {
			return nil, err
		}
		if errors.Is(cause, errSilent) {
			r.silent.Add(i)
		}
		r.open = r.open || errors.Is(cause, errSilent) || errors.Is(cause, errSlow) || d.members != members
		r.causes = append(r.causes, fmt.Sprintf("replica %d: %v", members.At(i).ID, cause))
	}
	return r, nil
}

// connected calls f with a new client. Peers must not share one: a client believes the block that a single peer claims
// to have executed, and then refuses answers from below it (spec Q5).
func (d *download) connected(f func(*link)) error {
	c, key, err := d.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	signature, err := d.Key.Sign(permit(d.Genesis, key))
	if err != nil {
		return err
	}
	l := &link{ctx: d.Context, client: c, key: key, req: request{Member: d.Key.Public()}}
	copy(l.req.Signature[:], signature)
	f(l)
	if m := c.Members(); d.members == nil || m.Epoch() > d.members.Epoch() {
		d.members = m
	}
	if d.Context.Err() != nil {
		return chain.ErrInterrupted
	}
	return d.failed
}

// link asks one peer.
type link struct {
	ctx    context.Context
	client Client
	key    message.PublicKey // the client's
	req    request
}

// fill pushes a peer's batches until the spool is complete, the peer fails, or its share of the time has passed.
func (l *link) fill(s *spool, peer message.ReplicaID, share time.Duration) error {
	var batch []byte
	for end := time.Now().Add(share); !s.complete(); {
		if !time.Now().Before(end) {
			return errSlow
		}
		l.req.First, l.req.Last, l.req.Offset = s.first, s.next, uint32(len(batch))
		answer, err := l.ask(peer)
		switch {
		case err != nil:
		case len(answer) == 0 || len(batch)+len(answer) > batchMax:
			err = errWrong
		case answer[0] == answerBusy:
			time.Sleep(busyPause)
		case answer[0] == answerMore && len(answer) > pieceMax:
			batch = append(batch, answer[1:]...)
		default:
			err, batch = s.pushBatch(append(batch, answer[1:]...)), batch[:0]
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ask sends the request, and words a failure for the operator.
func (l *link) ask(peer message.ReplicaID) ([]byte, error) {
	query, err := binary.Append(nil, binary.BigEndian, &l.req)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(l.ctx, answerTimeout)
	defer cancel()
	answer, err := l.client.ReadStale(ctx, query, client.Stale{From: []message.ReplicaID{peer}})
	switch {
	case errors.Is(err, client.ErrKeyNotAllowed):
		err = fmt.Errorf("its client_keys or client_keys_dir lacks the key %s", crypto.FormatPublic(l.key))
	case errors.Is(err, client.ErrNoQuery):
		err = errors.New("it has no snapshot interval")
	case errors.Is(err, client.ErrQuery): // the text is the peer's
		err = fmt.Errorf("%.200q", strings.TrimPrefix(err.Error(), client.ErrQuery.Error()+": "))
	case errors.Is(err, context.DeadlineExceeded):
		err = errSilent
	case errors.Is(err, client.ErrConnectionLimit): // strangers can cause this, so it is no reason to give up
		err = fmt.Errorf("%w: %w", errSilent, err)
	}
	return answer, err
}

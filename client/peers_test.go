package client

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/internal/protocol/confirm"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// stranger is a peer that is no member, such as one that has just been removed.
var stranger = transport.Peer{9}

// fixedLinks is an endpoint that drops all frames, and whose links the test sets.
type fixedLinks map[transport.Peer]transport.Link

func (fixedLinks) Send(transport.Peer, transport.Frame) bool { return true }

func (fixedLinks) Close() error { return nil }

func (f fixedLinks) Links() (list []transport.Link) {
	for peer, l := range f {
		l.Peer = peer
		list = append(list, l)
	}
	return list
}

// ofFour returns a client without a sender, and its cluster of four members.
func ofFour(t *testing.T) (*Client, *certtest.Cluster) {
	cluster := certtest.New("test", 1, 1, 1, 1)
	c, err := assemble(Config{Genesis: cluster.Genesis, Key: cryptotest.NewRing(1).Signer(9), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	c.endpoint = fixedLinks{}
	return c, cluster
}

// No message of a peer that is no member counts for a member, or makes the client panic (spec D1, G11).
func TestMessagesOfStrangers(t *testing.T) {
	c, _ := ofFour(t)
	k, _ := certification(t, c)
	before := c.caller.Status()

	c.onUp(stranger)
	c.handle(stranger, nil)
	c.onReplies(stranger, new(message.Replies))
	c.onAnswers(stranger, new(message.Answers))
	c.onEvents(stranger, new(message.Events))
	c.onHello(stranger, new(message.Hello))
	c.onEpoch(stranger, &message.EpochStatus{Answer: true, Level: 1})
	c.onCertifyAnswer(stranger, &message.Certify{Refusal: message.RefusalOther})
	c.onCertifyAnswer(stranger, new(message.Result))

	require.Equal(t, before, c.caller.Status())
	require.Empty(t, k.Tag.(*signatures).arrived)
}

// certification begins to collect signatures for "result" in block 7.
func certification(t *testing.T, c *Client) (*caller.Certification, *signatures) {
	founders, err := c.voters()
	require.NoError(t, err)
	o := &caller.Op{Keep: true}
	require.NoError(t, c.caller.Submit(o))
	s := &signatures{founders: founders, request: certtest.Request("op"), block: 7, result: []byte("result"), news: make(chan struct{}, 1)}
	k := c.caller.Certify(o, c.clock.Now())
	k.Tag = s
	require.NoError(t, c.chooseSigners(k, s))
	return k, s
}

// Signatures that have arrived still form a proof after too many members have refused (spec X3).
func TestSignaturesOutweighRefusals(t *testing.T) {
	c, cluster := ofFour(t)
	k, s := certification(t, c)
	for member := range 2 {
		s.add(c.Members().At(member).Key, cluster.Sign(member, s.request, 7, "result"))
	}
	for member := range 4 {
		c.caller.Refused(k, member, message.RefusalForgotten)
	}

	p, err := c.collect(t.Context(), k, s)

	require.NoError(t, err)
	require.Equal(t, "result", string(p.Result()))
}

// A member may be removed while its signature is verified (spec G13).
func TestSignatureOfARemovedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := ofFour(t)
		k, s := certification(t, c)
		s.add(stranger, new(message.Result))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		_, err := c.collect(ctx, k, s)

		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

// No proof is collected for founders to whom the client's epochs do not belong (spec G13).
func TestSignersOfAnotherCluster(t *testing.T) {
	c, _ := ofFour(t)
	k, _ := certification(t, c)

	err := c.chooseSigners(k, &signatures{founders: certtest.New("other", 1).Members, block: 7})

	require.Error(t, err)
}

// Only an answer to FETCH-EPOCH has the member's state. An announcement does not (spec G14).
func TestAnnouncementIsNoAnswer(t *testing.T) {
	for _, answer := range []bool{false, true} {
		c, _ := ofFour(t)
		s := newSurvey()
		c.epochs.surveys = []*survey{s}

		for member := range 2 {
			c.onEpoch(c.Members().At(member).Key, &message.EpochStatus{Answer: answer})
		}

		require.Equal(t, answer, len(s.answers) > 0)
	}
}

// What the client keeps about peers that claim a later epoch is bounded (spec D1).
func TestClaimsOfPeersAreBounded(t *testing.T) {
	c, _ := ofFour(t)
	s := newSurvey()
	c.epochs.surveys = []*survey{s}
	claim := &message.EpochStatus{Epoch: 1, Answer: true}

	c.onEpoch(stranger, claim)
	c.onEpoch(stranger, claim)
	require.Len(t, c.epochs.due, 1)

	for i := range peersMax {
		c.epochs.takeDue()
		c.onEpoch(transport.Peer{0, byte(i), byte(i >> 8)}, claim)
	}
	require.Len(t, c.epochs.ahead, peersMax)
	require.Len(t, s.answers, peersMax)
}

// Epochs succeeds without a quorum only if some peer has answered and the caller has not canceled it.
func TestEpochsNeedsAnAnswer(t *testing.T) {
	for name, tc := range map[string]struct {
		answered, canceled bool
		timeout            time.Duration
		want               error
	}{
		"silence":    {false, false, 5 * time.Second, context.DeadlineExceeded},
		"one answer": {true, false, time.Millisecond, nil},
		"canceled":   {true, true, time.Millisecond, context.Canceled},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := ofFour(t)
			ctx, cancel := context.WithTimeout(t.Context(), tc.timeout)
			defer cancel()
			go func() {
				synctest.Wait()
				if tc.answered {
					c.onEpoch(stranger, &message.EpochStatus{Answer: true})
				}
				synctest.Wait()
				if tc.canceled {
					cancel()
				}
			}()

			_, err := c.Epochs(ctx)

			require.ErrorIs(t, err, tc.want, name)
		})
	}
}

// A submission keeps only the first confirmation of its step from each member that it has asked (spec G14).
func TestConfirmationsThatAreKept(t *testing.T) {
	c, _ := ofFour(t)
	member, digest := c.Members().At(0).Key, message.Digest{1}
	step := &submission{collector: new(confirm.Collector), digest: digest, answers: map[transport.Peer]*message.Confirmation{member: nil}}
	plain := &submission{answers: map[transport.Peer]*message.Confirmation{member: nil}}
	c.epochs.submissions = []*submission{step, plain}
	first := &message.Confirmation{Step: digest}

	c.onConfirmation(member, new(message.Confirmation))
	c.onConfirmation(stranger, first)
	c.onConfirmation(member, first)
	c.onConfirmation(member, &message.Confirmation{Step: digest})

	require.Len(t, step.answers, 1)
	require.Same(t, first, step.answers[member])
	require.Nil(t, plain.answers[member])
}

// A reason counts only if f+1 members give it now, and blocks the client only if too few others may serve it (spec X2).
func TestLinkRefusal(t *testing.T) {
	up, replaced := transport.Link{Connected: true}, transport.Link{LastErr: transport.ReasonReplaced}
	refused, down := transport.Link{LastErr: transport.ReasonNotAdmitted}, transport.Link{LastErr: context.DeadlineExceeded}
	type four = [4]transport.Link
	for name, tc := range map[string]struct {
		before, now four
		want        refusal
	}{
		"connected":          {now: four{up, up, up, up}},
		"others not dialled": {now: four{refused, refused}, want: refusal{ErrKeyNotAllowed, false}},
		"others down":        {now: four{refused, refused, down, down}, want: refusal{ErrKeyNotAllowed, true}},
		"replaced, then up":  {before: four{replaced, replaced}, now: four{up, up}, want: refusal{ErrKeyInUse, false}},
		"replaced, and down": {before: four{replaced, replaced}, now: four{down, down}},
	} {
		c, _ := ofFour(t)
		var got refusal

		for _, links := range []four{tc.before, tc.now} {
			for member, l := range links {
				c.endpoint.(fixedLinks)[c.Members().At(member).Key] = l
			}
			got = c.linkRefusal(clock.At(1))
		}

		require.Equal(t, tc.want, got, name)
	}
}

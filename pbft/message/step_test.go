package message_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// stepFixture is a cluster of four voters and two observers, and a step in which observer 4 takes the power of voter 3.
type stepFixture struct {
	*fixture

	step *Change
}

func newStepFixture(t *testing.T, forced bool) stepFixture {
	w := founded(t).after(8, 1, 1, 1, 1, 0, 0)
	c := &Change{From: w.members.Digest(), To: w.listOf(1, 1, 1, 0, 1, 0), Step: StepID{Plan: Digest{7}, Index: 1}, Forced: forced}
	for i := range 3 {
		require.NoError(t, c.Sign(w.cluster, memberID(i), w.signer(i)))
	}
	return stepFixture{w, c}
}

// confirm returns confirmations up to block 20, each of which alter may change before it is signed.
func (w stepFixture) confirm(alter func(*Confirmation), signers ...int) (list []Confirmation) {
	for _, i := range signers {
		m := Confirmation{Step: w.step.Digest(w.cluster), Again: 1, Last: 20, Signer: memberID(i)}
		if alter != nil {
			alter(&m)
		}
		var err error
		m.Sig, err = w.signer(i).Sign(m.AppendSigned(nil))
		require.NoError(w.t, err)
		list = append(list, m)
	}
	return list
}

func (w stepFixture) request(list []Confirmation) Request {
	return w.step.ConfirmedRequest(w.signer(outsider).Public(), w.epoch, list)
}

func (w stepFixture) verify(r Request) error {
	require.NoError(w.t, w.validator.SignRequest(w.signer(outsider), &r))
	_, err := w.validator.VerifyClient(r.Client, &Requests{List: []Request{r}})
	return err
}

// A step needs the confirmations of all who gain power and of a quorum of the next list, in one generation (spec G14).
func TestStepNeedsConfirmations(t *testing.T) {
	w := newStepFixture(t, false)
	require.NoError(t, w.verify(w.request(w.confirm(nil, 0, 1, 4))))

	ofGainer := func(alter func(*Confirmation)) []Confirmation {
		return slices.Concat(w.confirm(nil, 0, 1), w.confirm(alter, 4))
	}
	for name, list := range map[string][]Confirmation{
		"none":                      nil,
		"not the one that gains":    w.confirm(nil, 0, 1, 2),
		"no quorum":                 w.confirm(nil, 0, 4),
		"a voter that loses power":  w.confirm(nil, 0, 3, 4),
		"an observer besides":       w.confirm(nil, 0, 1, 4, 5),
		"one of them twice":         w.confirm(nil, 0, 1, 1, 4),
		"two generations":           ofGainer(func(m *Confirmation) { m.Again++ }),
		"one of them for another":   ofGainer(func(m *Confirmation) { m.Step[0]++ }),
		"one of them by a stranger": slices.Concat(w.confirm(nil, 0, 1), w.confirm(func(m *Confirmation) { m.Signer = memberID(4) }, 5)),
	} {
		require.Error(t, w.verify(w.request(list)), name)
	}

	prolonged := w.confirm(nil, 0, 1, 4)
	prolonged[2].Last++
	require.ErrorIs(t, w.verify(w.request(prolonged)), ErrSignature)
	for name, alter := range map[string]func(*Request){
		"a later last block": func(r *Request) { r.Number++ },
		"another epoch":      func(r *Request) { r.Awaited++ },
		"in a session":       func(r *Request) { r.Session.Seq = 1 },
	} {
		r := w.request(w.confirm(nil, 0, 1, 4))
		alter(&r)
		require.Error(t, w.verify(r), name)
	}
}

// The voters sign whether a step is forced, and its place in its plan. No step passes for a change without a plan,
// which needs no confirmations (spec G15).
func TestVotersSignTheWholeStep(t *testing.T) {
	forced := newStepFixture(t, true)
	require.NoError(t, forced.verify(forced.request(nil)))
	require.Error(t, forced.verify(forced.request(forced.confirm(nil, 0, 1, 4))), "it has one encoding")

	for name, alter := range map[string]func(*Change){
		"forced":       func(c *Change) { c.Forced = true },
		"first":        func(c *Change) { c.Step.Index = 0 },
		"another plan": func(c *Change) { c.Step.Plan[0]++ },
		"no plan":      func(c *Change) { c.Step = StepID{} },
	} {
		w := newStepFixture(t, false)
		alter(w.step)
		_, err := w.validator.Change(w.step)
		require.ErrorIs(t, err, ErrChange, name)
		_, err = w.validator.VerifyClient(PublicKey{}, &FetchConfirmation{Step: w.step})
		require.Error(t, err, name)
	}

	w := newStepFixture(t, false)
	require.ErrorIs(t, w.verify(Request{Type: RequestChange, Client: w.signer(outsider).Public(), Number: 2, Op: w.step.AppendFlat(nil)}), ErrForm)
	plain := w.change(w.step.To, 0, 1, 2)
	_, err := w.validator.VerifyClient(PublicKey{}, &FetchConfirmation{Step: plain})
	require.ErrorIs(t, err, ErrForm)
	plain.Forced = true
	_, err = w.validator.Change(plain)
	require.ErrorContains(t, err, "need Step.Plan")
}

// A block with a step has the kind of level 2, and lies within the life of all its confirmations (spec F4, G14).
func TestBlockWithAStep(t *testing.T) {
	w := newStepFixture(t, false)
	r := w.request(slices.Concat(w.confirm(nil, 0, 1), w.confirm(func(m *Confirmation) { m.Last = 15 }, 4)))
	require.NoError(t, w.validator.SignRequest(w.signer(outsider), &r))
	valid := func(seq Seq, kind PayloadKind) bool {
		raw, h := AppendBatch(nil, []Request{r}), Header{Epoch: w.epoch, Seq: seq, PayloadKind: kind}
		h.SetPayload(raw)
		_, err := w.validator.Payload(&h, raw)
		return err == nil
	}

	require.EqualValues(t, PlanLevel, r.MinLevel())
	require.True(t, valid(15, PayloadBatch+PlanLevel))
	require.False(t, valid(16, PayloadBatch+PlanLevel))
	require.False(t, valid(15, PayloadBatch+ChangeLevel))
}

// Each byte of a step's request is checked.
func TestCorruptStep(t *testing.T) {
	for _, forced := range []bool{false, true} {
		w := newStepFixture(t, forced)
		good := w.request(nil)
		if !forced {
			good = w.request(w.confirm(nil, 0, 1, 4))
		}
		c, _, err := good.Change()
		require.NoError(t, err)
		require.Equal(t, w.step, c)
		require.Equal(t, c.Step, good.Step())
		for i := 0; i < len(good.Op); i += 1 + i%3 {
			r := good
			r.Op = slices.Clone(r.Op)
			r.Op[i] ^= 2
			require.Error(t, w.verify(r), "byte %d", i)
			r.Op = good.Op[:i]
			require.Error(t, w.verify(r), "%d bytes", i)
		}
	}
}

// Only the first step of a plan may take effect in an epoch that its predecessor did not begin (spec G15).
func TestStepFollowsItsPredecessor(t *testing.T) {
	plan, other := Digest{1}, Digest{2}
	first, third := StepID{Plan: plan}, StepID{Plan: plan, Index: 2}
	for began, want := range map[StepID]bool{
		{Plan: plan, Index: 1}:  true,
		{Plan: plan, Index: 0}:  false,
		{Plan: plan, Index: 2}:  false,
		{Plan: other, Index: 1}: false,
		{}:                      false,
	} {
		require.Equal(t, want, third.Follows(began), began)
		require.True(t, first.Follows(began), began)
	}
}

// The voters' signatures on a change without a plan cover no index, so it must have none (spec G15).
func TestChangeWithoutAPlanHasNoIndex(t *testing.T) {
	w := founded(t)
	c := w.change(w.members.List(), 0, 1, 2)
	c.Step.Index = 1

	_, err := w.validator.Change(c)

	require.ErrorIs(t, err, ErrChange)
}

// A step travels only in a request of type RequestStep, and a change without a plan only in one of type RequestChange.
// The type decides the feature level, and whether the order of the plan is checked (spec G15).
func TestRequestTypeMatchesTheChange(t *testing.T) {
	w := newStepFixture(t, true)
	client := w.signer(outsider).Public()
	plain := w.change(w.step.To, 0, 1, 2)
	require.NoError(t, w.verify(w.step.Request(client, w.epoch)))
	require.NoError(t, w.verify(plain.Request(client, w.epoch)))

	stepAsChange := plain.Request(client, w.epoch)
	stepAsChange.Op = w.step.AppendFlat(nil)
	changeAsStep := plain.ConfirmedRequest(client, w.epoch, nil)

	require.ErrorIs(t, w.verify(stepAsChange), ErrForm)
	require.ErrorIs(t, w.verify(changeAsStep), ErrForm)
}

// A request has a place in a plan only if it carries a step, whatever its last bytes are (spec G15).
func TestOtherRequestsHaveNoStep(t *testing.T) {
	step := newStepFixture(t, true).request(nil)
	for _, r := range []Request{{Type: RequestChange, Op: step.Op}, {Type: RequestStep, Op: []byte("short")}} {
		require.Zero(t, r.Step())
	}
}

// A step may add an observer, which need not confirm it (spec G2, G14).
func TestStepThatAddsAnObserver(t *testing.T) {
	w := newStepFixture(t, false)
	w.step.To = w.listOf(1, 1, 1, 1, 0, 0, 0)
	for i := range 3 {
		require.NoError(t, w.step.Sign(w.cluster, memberID(i), w.signer(i)))
	}

	require.NoError(t, w.verify(w.request(w.confirm(nil, 0, 1, 2))))
}

func TestFetchConfirmationWithoutAStep(t *testing.T) {
	_, err := founded(t).validator.VerifyClient(PublicKey{}, &FetchConfirmation{})

	require.ErrorIs(t, err, ErrForm)
}

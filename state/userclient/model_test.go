package userclient

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/storequery"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// model is the store of one user, and the network before it. Its mutex also guards the devices.
type model struct {
	t   *testing.T
	key crypto.Signer

	mu      sync.Mutex
	rng     *rand.Rand
	calm    bool              // no fault is drawn
	nonces  []uint64          // sorted
	usedFor map[uint64]string // the payload of each nonce
	copies  [][]byte          // of all that was sent, which a faulty party may submit at any time
	effects map[string]int    // by payload
	told    map[string]int    // the number of effects that a caller was told of
	reached map[string]bool
}

func (m *model) draw(n int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.rng.IntN(n)
}

func (m *model) fault(percent int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.calm && m.rng.IntN(100) < percent
}

// execute refuses withdrawals, and the payloads that end in 0.
func (m *model) execute(envelope []byte) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	e, _ := signed.Parse(envelope)
	payload := string(e.Payload)
	refused := payload == signed.Withdrawal || payload[len(payload)-1] == '0'
	repeat := func(text string) []byte { return fmt.Appendf(nil, "=%x %s", sha256.Sum256(envelope), text) }
	above, _ := slices.BinarySearch(m.nonces, e.Nonce+1)
	switch first := m.usedFor[e.Nonce]; {
	case len(m.nonces)-above >= signed.Remembered:
		return repeat("too-old")
	case first == payload && refused:
		return repeat("refused 1 no")
	case first == payload:
		return repeat("succeeded 1 yes")
	case first != "":
		return repeat("taken")
	}
	m.nonces = slices.Insert(m.nonces, above, e.Nonce)
	m.usedFor[e.Nonce] = payload
	if refused {
		return []byte("-no")
	}
	m.effects[payload]++
	return []byte("+yes")
}

// fillWindow stands for a busy client whose clock is ahead.
func (m *model) fillWindow() {
	m.mu.Lock()
	defer m.mu.Unlock()
	first := max(slices.Max(m.nonces)+1, uint64(time.Now().Add(time.Hour).UnixMicro()))
	for i := range uint64(signed.Remembered) {
		m.nonces = append(m.nonces, first+i)
		m.usedFor[first+i] = "other"
	}
}

// link connects one process to the model, until that process ends.
type link struct {
	*model

	alive context.Context
}

func (l link) Do(ctx context.Context, envelope []byte) ([]byte, error) {
	time.Sleep(time.Duration(l.draw(int(100 * time.Millisecond))))
	switch {
	case l.alive.Err() != nil:
		return nil, client.ErrClosed
	case l.fault(5):
		return nil, client.ErrTooLarge
	}
	l.mu.Lock()
	l.copies = append(l.copies, envelope)
	l.mu.Unlock()
	switch {
	case l.fault(10):
		return nil, client.ErrRejected
	case l.fault(30):
		return nil, client.ErrSessionsFull
	}
	reply := l.execute(envelope)
	if l.fault(30) {
		return nil, client.ErrForgotten
	}
	return reply, ctx.Err()
}

func (l link) Read(ctx context.Context, query []byte) ([]byte, error) {
	if l.fault(30) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return storequery.Answer(query, slices.Max(l.nonces)), nil
}

// device is a caller who follows docs/users.md.
type device struct {
	*model

	user   *Client
	kill   context.CancelFunc
	skew   time.Duration
	stored []string
}

func (d *device) restart() {
	d.kill()
	alive, kill := context.WithCancel(context.Background())
	d.kill = kill
	d.user = New(nil, "shop", d.key)
	d.user.cluster = link{d.model, alive}
	d.user.window.offset = uint64(d.draw(3)) // so that the devices' nonces meet
	d.user.window.now = func() time.Time { return time.Now().Add(d.skew).Truncate(time.Second) }
	for _, envelope := range slices.Clone(d.stored) {
		d.settle(d.user.Resolve, envelope)
	}
}

func (d *device) patience() context.Context {
	if d.fault(50) {
		return within(d.t, time.Duration(d.draw(int(200*time.Millisecond))))
	}
	return within(d.t, time.Minute)
}

func (d *device) save(envelope []byte) error {
	if d.fault(5) {
		return errors.New("the disk is full")
	}
	d.stored = append(d.stored, string(envelope))
	if d.fault(10) {
		return context.DeadlineExceeded
	}
	return nil
}

func (d *device) submit(payload string) error {
	_, err := d.user.SaveAndDo(d.patience(), []byte(payload), d.save)
	d.record(payload, err)
	return err
}

func (d *device) settle(how func(context.Context, []byte) ([]byte, error), envelope string) {
	_, err := how(d.patience(), []byte(envelope))
	d.record(payloadOf(envelope), err)
}

func payloadOf(envelope string) string {
	e, _ := signed.Parse([]byte(envelope))
	return string(e.Payload)
}

// record notes what the caller was told. A crash may keep it from deleting the envelope.
func (d *device) record(payload string, err error) {
	crashes := d.fault(20)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, kind := range []error{nil, ErrNotSent, ErrWithdrawn, ErrTaken, ErrTooOld, result.Error("no")} {
		if errors.Is(err, kind) {
			d.reached[fmt.Sprint(kind)] = true
		}
	}
	if !isUnknown(err) {
		effects := 0
		if err == nil {
			effects = 1
		}
		earlier, wasTold := d.told[payload]
		assert.True(d.t, !wasTold || earlier == effects, "%s has two outcomes, the second %v", payload, err)
		d.told[payload] = effects
	}
	if !crashes && (!isUnknown(err) || errors.Is(err, ErrTooOld)) {
		d.stored = slices.DeleteFunc(d.stored, func(envelope string) bool { return payloadOf(envelope) == payload })
	}
}

func (d *device) step(payload string) {
	time.Sleep(time.Duration(d.draw(int(time.Millisecond))))
	switch action := d.draw(50); {
	case action == 0:
		d.fillWindow()
	case action < 4:
		d.skew = time.Duration(d.draw(3)-1) * 24 * time.Hour
	case action < 8:
		d.restart()
	case action < 18 && len(d.stored) > 0:
		d.settle(d.user.Withdraw, d.stored[d.draw(len(d.stored))])
	case action < 22 && len(d.stored) > 0:
		d.settle(d.user.Resolve, d.stored[d.draw(len(d.stored))])
	default:
		_ = d.submit(payload)
	}
}

func (m *model) run() {
	devices := []*device{{model: m, kill: func() {}}, {model: m, kill: func() {}}}
	var running sync.WaitGroup
	for i, d := range devices {
		d.restart()
		running.Go(func() {
			time.Sleep(time.Duration(i + 1)) // the seed decides the order of the draws only if their times differ
			for step := range 40 {
				d.step(fmt.Sprint("operation ", i, step))
			}
		})
	}
	running.Wait()
	time.Sleep(time.Hour)
	m.mu.Lock()
	m.calm = true
	m.mu.Unlock()
	for i, d := range devices {
		if d.submit(fmt.Sprint(i, " may meet the other's nonces")) != nil {
			require.NoError(m.t, d.submit(fmt.Sprint(i, " is not locked out")))
		}
		d.restart()
		require.Empty(m.t, d.stored)
		require.NoError(m.t, d.submit(fmt.Sprint(i, " succeeds at once")))
	}
}

// Two devices share a key. Each success has exactly one effect, and a refused, withdrawn or unsent operation has none, even
// after all that was ever sent has been replayed.
func TestModel(t *testing.T) {
	key := newClient(t, nil).key
	reached := map[string]bool{}
	for seed := range uint64(50) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &model{
					t: t, key: key, rng: rand.New(rand.NewPCG(seed, 0)), reached: reached,
					nonces: []uint64{0}, usedFor: map[uint64]string{}, effects: map[string]int{}, told: map[string]int{},
				}

				m.run()
				for _, envelope := range m.copies {
					m.execute(envelope)
				}

				for payload, effects := range m.told {
					require.Equal(t, effects, m.effects[payload], payload)
				}
				for payload, effects := range m.effects {
					require.Equal(t, 1, effects, payload)
				}
			})
		})
	}
	require.Len(t, reached, 6)
}

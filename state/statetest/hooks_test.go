package statetest_test

import (
	"errors"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	envelopes "github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

const hookLine = `.*panic +\S*hooks_test.go:\d+`

// counter returns rules of edition 2 that count their operations.
func counter() state.Config {
	return state.Config{Migrate: editions(2), Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		if string(op.Data) == envelopes.Withdrawal {
			return nil, errors.New("withdrawn")
		}
		add(tx, "count", 1)
		return nil, nil
	}}
}

func checkingSigned(rules state.Config) func(testing.TB) {
	rules.Migrate = func(tx *state.Tx) error {
		tx.RequireSignatures("test")
		return nil
	}
	test := among()
	test.Steps = 4
	test.Workload = func(d *statetest.Draw, _ *state.View) []byte { return d.Sign("alice", []byte(`{"n":1}`)) }
	return func(t testing.TB) { statetest.Check(t, rules, test) }
}

func TestPanicInAdmitClient(t *testing.T) {
	valid := func(e envelopes.Envelope) bool { return crypto.Ed25519{}.Verify(e.User, e.Message, e.Signature) }
	for name, panics := range map[string]func(envelopes.Envelope, error) bool{
		"no envelope":   func(_ envelopes.Envelope, err error) bool { return err != nil },
		"empty payload": func(e envelopes.Envelope, err error) bool { return err == nil && len(e.Payload) == 0 && valid(e) },
		"forgery":       func(e envelopes.Envelope, err error) bool { return err == nil && !valid(e) },
		"odd field":     func(e envelopes.Envelope, _ error) bool { return string(e.Payload) == `{"n":null}` },
	} {
		rules := counter()
		rules.AdmitClient = func(_ message.PublicKey, op []byte) error {
			if panics(envelopes.Parse(op)) {
				panic(name)
			}
			return nil
		}

		require.Regexp(t, "(?s)^AdmitClient panics: "+name+hookLine+".*the operation.*signed.Parse", failure(t, checkingSigned(rules)))
	}
}

func TestPanicInAdmitWatcher(t *testing.T) {
	rules := counter()
	rules.AdmitWatcher = func(v *state.View, _ message.PublicKey) error {
		if number(v.Get("count")) == 2 {
			panic("two")
		}
		return nil
	}

	report := failure(t, checking(rules))

	require.Regexp(t, "(?s)^AdmitWatcher panics: two"+hookLine+`.* 3\. client <stranger> asks to watch.*Any client`, report)
}

func TestPanicInMetrics(t *testing.T) {
	rules := counter()
	rules.Metrics = prometheus.CollectorFunc(func(chan<- prometheus.Metric) { panic("no store") })

	require.Regexp(t, "(?s)^Metrics panics: no store"+hookLine, failure(t, checking(rules)))

	rules.Metrics = prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "late"}, func() float64 { panic("no value") })

	require.Regexp(t, "(?s)^Metrics panics: no value"+hookLine, failure(t, checking(rules)))
}

func TestPanicInExpectIsAWarning(t *testing.T) {
	rules := counter()
	rules.Expect = func(_ *state.View, op pbft.Op) *state.Signature { return &state.Signature{Bytes: op.Data[1:]} }

	require.Regexp(t, `(?s)warning: Expect panics.*the operation ""`+hookLine, passing(t, checking(rules)))
	require.Contains(t, passing(t, checkingSigned(rules)), "not tested: Expect")
}

func TestHooksMayRefuse(t *testing.T) {
	rules := counter()
	rules.AdmitClient = func(message.PublicKey, []byte) error { return errors.New("closed") }
	rules.AdmitWatcher = func(*state.View, message.PublicKey) error { return errors.New("closed") }
	rules.Expect = func(*state.View, pbft.Op) *state.Signature { return nil }
	rules.Metrics = prometheus.NewCounter(prometheus.CounterOpts{Name: "calls"})

	require.NotRegexp(t, "warning|not tested: Expect", passing(t, checking(rules)))
}

package statetest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// A client withdraws an envelope by signing signed.Withdrawal in its place. Before edition 3, Apply gets that payload.
// Whether the rules accept it may depend on the user and on the state. So after each run, the test withdraws the run's
// operations, each on a copy of the state that it has met. It does that as the operation's user and as a new one, because the
// rules may refuse the workload's users for another reason, such as a vote that they have cast in an earlier version.

// withdrawalsMax bounds those experiments in each version, which are two for each operation. The later ones are not withdrawn.
const withdrawalsMax = 2 * 200

// newUser is the name of a user who signs nothing but withdrawals.
const newUser = "a new user"

// withdrawals is what the experiments have shown of one version.
type withdrawals struct {
	byStore bool // the store refuses them, so nothing is tried
	tried   int
	fault   string // the first one, as in "accepts a withdrawal"
	call    *call  // that has this fault
	site    string // of its panic
}

// tryWithdrawals withdraws the operations of a run that has passed.
func (c *checker) tryWithdrawals(m *machine) {
	for _, s := range m.sent {
		e, err := signed.Parse(s.data)
		version := s.call.version
		if err != nil || !s.intact() || version < c.rules.OldestVersion {
			continue
		}
		if c.withdrawals[version] == nil {
			c.withdrawals[version] = new(withdrawals)
		}
		for _, user := range []string{nameOf(e.User), newUser} {
			if w := c.withdrawals[version]; !w.byStore && w.fault == "" && w.tried < withdrawalsMax {
				w.try(c.readers[0].rewound(s.call), s.input, user)
			}
		}
	}
}

// try executes a user's withdrawal in place of an operation, if the store requires signatures.
func (w *withdrawals) try(r *replica, original *input, user string) {
	in := &input{client: original.client, payload: []byte(signed.Withdrawal)}
	r.Read(func(v *state.View) {
		w.byStore = access.Of(v).Edition() >= 3
		if !w.byStore && access.Of(v).Deployment() != "" {
			in.data = envelope(v, Key(user), in.payload)
		}
	})
	if in.data == nil {
		return
	}
	defer func() {
		if p := recover(); p != nil {
			w.fault, w.site = fmt.Sprintf("panics on a withdrawal (%v)", p), panicSite()
		}
		w.call = r.log[0]
	}()
	w.tried++
	switch c := r.apply(in.client, in.data, in.String()); {
	case c.succeeded():
		w.fault = "accepts a withdrawal"
	case differ(c.before, c.after, shownKeys): // no client can learn of this
		w.fault = "refuses a withdrawal, but keeps writes"
	}
}

// checkWithdrawals returns a report if the newest version has a fault.
func (c *checker) checkWithdrawals() (report string) {
	w := c.withdrawals[c.rules.NewestVersion]
	if w == nil || w.fault == "" {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "in version %d, Apply %s\n\nwhere to look\n%s%s", c.rules.NewestVersion, w.fault, c.locate("Apply"), w.site)
	b.WriteString("\nthe operation\n")
	c.writeCalls(&b, []*call{w.call})
	b.WriteString("\nwhat to do\n" + storeprobe.Paragraph(indent, takesWithdrawal))
	return b.String()
}

// olderWithdrawals returns a line for each older version that has a fault. Those may be deployed, and then must not change.
func (c *checker) olderWithdrawals() (lines string) {
	safe := "a version has begun that this test has shown to refuse them"
	if w := c.withdrawals[c.rules.NewestVersion]; w != nil && (w.byStore || w.tried > 0) && w.fault == "" {
		safe = fmt.Sprintf("version %d has begun", c.rules.NewestVersion)
	}
	for _, version := range slices.Sorted(maps.Keys(c.withdrawals)) {
		if fault := c.withdrawals[version].fault; fault != "" {
			lines += fmt.Sprintf("note: in version %d, Apply %s; if that version is deployed, leave it so, "+
				"and let clients withdraw only once %s\n", version, fault, safe)
		}
	}
	return lines
}

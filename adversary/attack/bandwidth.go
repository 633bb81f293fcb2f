package attack

import "github.com/twothirds-bft/twothirds/clock"

// bandwidth are attacks on the rules that adapt to the rate of the links: timeouts, flow control and dispersal.
var bandwidth = []*Attack{
	{
		ID: "A75", Name: "slow links, real and feigned",
		About: "Byzantine replicas answer pulls slowly to lengthen the timeouts, and a Byzantine primary hides " +
			"censorship and stalls behind full links. In another scenario clients send more than the links carry in " +
			"seconds.",
		Falls:  "timeouts that one peer can inflate; unlimited allowances for full links; unbounded queues on links",
		Source: "spec B4, T1, T2, T8, T9", Oracles: []string{"I13", "I16"},
		Worlds: []World{
			{File: "a75-slow-backup", Want: Want{Views: 1, Latency: clock.Second}}, {File: "a75-slow-primary", Want: Want{Views: 1}},
			{File: "a75-censor", Seeds: 1, Want: Want{Views: 1, Latency: 2500 * clock.Millisecond}}, {File: "a75-saved-credit", Seeds: 1, Want: Want{Views: 1}},
			{File: "a75-backlog", Want: Want{Transit: 450 * clock.Millisecond}},
			{File: "a75-light-load", Want: Want{Views: 1, Latency: 700 * clock.Millisecond}},
		},
		Weak: []string{"M194", "M195"},
	},
	{
		ID: "A93", Name: "false pieces of dispersed blocks",
		About: "Pieces are not signed. Byzantine relays forge them to get a correct primary blamed or to fill memory, and " +
			"Byzantine primaries send pieces that give no block.",
		Falls:  "blaming the primary for what f relays say; keeping every piece; keeping a primary whose blocks must all be pulled",
		Source: "spec P3, P4", Oracles: []string{"I11", "I13"},
		Worlds: []World{{File: "a93-relays", Want: Want{Burned: none}}, {File: "a93-primaries", Want: Want{Views: 2}}},
		Weak:   []string{"M540", "M542", "M561", "M563"},
	},
}

package attack

import "github.com/twothirds-bft/twothirds/clock"

// prompt allows no view change, and no operation that waits until it is overdue or sent again.
var prompt = Want{Burned: none, Latency: 50 * clock.Millisecond}

// load are attacks on throughput, fairness and memory by slow primaries, floods and clients.
var load = []*Attack{
	{
		ID: "A45", Name: "a primary that stays just below the timeout",
		About: "The primary delays each proposal for as long as the timeouts allow. It can do so until its term ends " +
			"(spec T8). Another primary delays all of its messages, by increasing amounts. Four correct primaries " +
			"must keep their views: one has more requests than fit into its window, two get their checkpoints late, " +
			"and the network of the last delays proposals but not pings.",
		Falls:  "views that last for as long as they make progress; timeouts that adapt to the primary",
		Source: "Clement et al.: Aardvark, NSDI 2009; Amir et al.: Prime, DSN 2008", Oracles: []string{"I16"},
		Worlds: []World{
			{File: "a45-slow-drip", Want: Want{Share: 0.015}}, {File: "a45-slower-than-the-timeout", Want: Want{Views: 1, Share: 0.2}},
			{File: "a45-drag", Want: Want{Views: 1}}, {File: "a45-below-the-timeout", Want: Want{Views: 1, Burned: 4, Share: 0.75}},
			{File: "a45-saturated", Seeds: 1, Want: Want{Burned: none}}, {File: "a45-misjudged", Seeds: 1, Want: Want{Burned: none}},
			{File: "a45-own-window", Want: Want{Burned: none}}, {File: "a45-full-windows", Want: Want{Burned: none}},
		},
		Weak: []string{"M26", "M61", "M115"},
	},
	{
		ID: "A46", Name: "censorship of a client",
		About: "The primary orders everything except the requests of one client. That client waits until the backups " +
			"depose the primary for neglect (spec T11), or at most until the term ends (spec T8). The primary loses its " +
			"view however many blocks are decided between the suspicions of two replicas. If nothing is decided, the " +
			"progress timer ends the view sooner (spec T1), even if only one backup has the request (spec T9).",
		Falls:  "terms and suspicions that any decision resets",
		Source: "Aardvark; Prime", Oracles: []string{"I13", "I16"},
		Worlds: []World{
			{File: "a46-censor", Want: Want{Views: 1, Fair: 0.25, Share: 0.5, Latency: 1600 * clock.Millisecond}},
			{File: "a46-under-load", Want: Want{Views: 1}},
			{File: "a46-slow-suspicions", Seeds: 1, Want: Want{Views: 1}}, {File: "a46-namesake", Want: Want{Views: 1}},
			// T11 ends the views above even if T1 or T9 is broken. It cannot end the following ones.
			{File: "a46-after-deposition", Want: Want{Views: 2, Latency: 400 * clock.Millisecond}},
			{File: "a46-lone-witness", Want: Want{Views: 1, Latency: 500 * clock.Millisecond}},
		},
		Weak: []string{"M26", "M27", "M79", "M105", "M591"},
	},
	{
		ID: "A47", Name: "requests that only some replicas accept",
		About: "Whether a request is valid follows from its bytes and the key in them, so it is the same for all " +
			"replicas (spec N1). The Byzantine replica forwards corrupted copies beside good ones and, as " +
			"primary, signs blocks whose payload is not a batch, or hides a forged request among hundreds of valid ones.",
		Falls:  "MACs that only the primary can verify; one verdict per batch",
		Source: "Aardvark, the big MAC attack", Oracles: []string{"I3", "I13", "I16"},
		Worlds: []World{
			{File: "a47-half-valid", Want: Want{Burned: none, Share: 0.9, Traffic: 1.3}},
			{File: "a47-bad-payload", Want: Want{Views: 1, Evidence: 1}},
			{File: "a47-smuggle", Want: Want{Views: 1, Evidence: 1}},
		},
		Weak: []string{"M606"},
	},
	{
		ID: "A48", Name: "floods that crowd out clients",
		About: "An attacker competes with the clients for the request pool, the session table and the space in blocks, " +
			"on client connections or through the Byzantine replica. The pool and the blocks are divided by source, so a " +
			"flood mainly delays itself, and it does not depose a correct primary (spec T10).",
		Falls:  "queues that serve requests in order of arrival, or by client key",
		Source: "Clement et al.: Aardvark, NSDI 2009; Shreedhar and Varghese: deficit round robin, SIGCOMM 1995", Oracles: []string{"I13", "I16"},
		Worlds: []World{
			{File: "a48-openings", Seeds: 1, Want: prompt}, {File: "a48-forwarded-first", Seeds: 1, Want: prompt},
			{File: "a48-full-pool", Seeds: 1, Want: prompt}, {File: "a48-own-operations", Want: prompt}, {File: "a48-early", Seeds: 1, Want: prompt},
			{File: "a48-long", Seeds: 1, Want: Want{Burned: none, Latency: 250 * clock.Millisecond}},
			{File: "a48-overdue", Want: Want{Burned: none, Latency: 250 * clock.Millisecond}},
			{File: "a48-full-table", Seeds: 4, Want: Want{Burned: none}}, {File: "a48-rationed", Seeds: 1, Want: Want{Burned: none}},
			{File: "a48-forwarded-operations", Seeds: 1, Want: prompt},
		},
		Weak: []string{"M175", "M200", "M201", "M202", "M203", "M204", "M206", "M210", "M211"},
	},
	{
		ID: "A49", Name: "a storm of view changes",
		About: "f replicas ask for the next views all the time, for many at once, and in the name of others. They " +
			"also support every suspicion, including that of a replica that is cut off. A view change needs f+1 " +
			"replicas, so this costs at most one view.",
		Falls:  "joining a view change without f+1 distinct senders",
		Source: "Castro and Liskov, OSDI 1999, section 4.5.2: f+1 and not f", Oracles: []string{"I13", "I16"},
		Worlds: []World{
			{File: "a49-storm", Want: Want{Burned: none, Share: 0.9, Traffic: 1.3}}, {File: "a49-seconded", Want: Want{Share: 0.2}},
			{File: "a49-lone-runner", Want: Want{Views: 1}},
		},
		Weak: []string{"M24", "M68"},
	},
	{
		ID: "A51", Name: "votes for the far future",
		About: "The Byzantine replica sends valid signatures on votes and proposals for increasing views and " +
			"sequence numbers. A replica keeps a constant amount of state for each peer (spec N8, D1).",
		Falls:  "unbounded buffers for messages of later views",
		Source: "go-f3, sim/adversary/spam.go", Oracles: []string{"I11"},
		Worlds: []World{{File: "a51-future", Want: Want{Share: 0.9, Traffic: 1.3}}},
		Tests:  []string{"adversary/attack.TestFloodsFillNoMemory", "pbft/core.TestVotesGiveWayInPlace"},
	},
	{
		ID: "A52", Name: "bad signatures and impersonated votes",
		About: "The Byzantine replica sends each vote many times with a wrong signature, and forwards votes of other " +
			"replicas as its own. The simulation does not measure CPU time. Tests of pbft/verify show that cheap " +
			"checks come first.",
		Falls:  "verifying signatures before checking whether a message is relevant",
		Source: "Aardvark, section 4.1", Oracles: []string{"I12", "I16"},
		Worlds:  []World{{File: "a52-bad-signatures", Want: Want{Burned: none, Share: 0.9, Traffic: 1.3}}, {File: "a52-masks", Want: Want{Burned: none, Share: 0.9, Traffic: 1.3}}},
		Tests:   []string{"pbft/verify.TestFilter", "pbft/verify.TestMembersAreNotStarved"},
		Waiting: "per-peer verification counts in the simulator",
	},
	{
		ID: "A80", Name: "floods under invented keys",
		About: "An attacker sends requests under invented keys to all replicas or through the Byzantine one. " +
			"Once it slows the established clients, new keys are rate-limited, and all that one member forwards is one " +
			"source. An overdue request comes first, or a flood at the backups would starve their clients (spec D2, T9, T10).",
		Falls:  "fair shares for each client key, when keys are free",
		Source: "Douceur: The Sybil Attack, IPTPS 2002", Oracles: []string{"I12", "I13"},
		Worlds: []World{
			{File: "a80-new-keys", Seeds: 1, Want: Want{Burned: none, Checks: 2.5}},
			{File: "a80-forwarded", Seeds: 1, Want: Want{Burned: none, Checks: 2.5, Share: 0.75}},
			{File: "a80-overdue", Seeds: 1, Want: Want{Burned: none, Latency: clock.Second}},
		},
		Weak: []string{"M207"},
	},
	{
		ID: "A81", Name: "a primary with a goal",
		About: "The primary omits the change that replaces it, one request, or a feature level that a quorum " +
			"supports. Meanwhile it orders openings of invented clients, at any pace. Nothing that it orders extends " +
			"its term, so each task finishes within a term and a few timeouts (spec T8, F3, G5).",
		Falls:  "excuses for the primary whose trigger costs it nothing",
		Source: "a review of this engine", Oracles: []string{"I13"},
		Worlds: []World{
			{File: "a81-keep-seat", Want: Want{Epochs: 3, Burned: 3}}, {File: "a81-censor-one", Seeds: 2},
			{File: "a81-hold-level", Seeds: 2},
		},
		Weak: []string{"M590", "M591"},
	},
	{
		ID: "A92", Name: "a signed plan in the wrong hands",
		About: "A Byzantine member submits the steps of a plan before the new machine runs, with confirmations that are " +
			"about to lapse, and after the plan was cancelled. A step takes effect only once the members are ready, and " +
			"only as part of its own plan (spec G14, G15).",
		Falls:  "changes of members whose readiness only the submitter checks",
		Source: "a review of this engine", Oracles: []string{"I2", "I13"},
		Worlds: []World{{File: "a92-leaked-plan", Want: Want{Epochs: 3}}},
		Tests:  []string{"client.TestStepWaitsForTheNewMember", "client.TestAbandonedStepIsVoid"},
		Weak:   []string{"M460", "M461"},
	},
	{
		ID: "A94", Name: "attacks on the length of terms",
		About: "A Byzantine member tries to lead for more than its share of the time. It ignores the end of its term, " +
			"makes its view seem idle, or tries to end the views of others early. Each replica measures the term " +
			"for itself, and no claim of a peer shortens or extends it.",
		Falls:  "rotation that relies on the primary; terms that pause between blocks; resigning at one backup's request",
		Source: "spec T8", Oracles: []string{"I13", "I20"},
		Worlds: []World{
			{File: "a94-overstay", Want: Want{Views: 1}}, {File: "a94-stretch-term", Want: Want{Views: 1}},
			{File: "a94-cut-terms", Seeds: 1, Want: Want{Burned: 2, Share: 0.9}},
			{File: "a94-hidden-load", Want: Want{Views: 1, Burned: none}},
			{File: "a94-mute-voter", Want: Want{Burned: none}},
			{File: "a94-starved-successor", Want: Want{Burned: 1}},
		},
		Weak: []string{"M590", "M591", "M592", "M593", "M594", "M596", "M597", "M598", "M599"},
	},
	{
		ID: "A95", Name: "attacks on the rotation",
		About: "Faulty members in a row try to raise the timeout, and with it the length of their own terms. A convicted " +
			"member tries to lead again. A Byzantine member joins every suspicion while each correct member avoids another.",
		Falls:  "doubling the timeout for every failed view; evidence that ends only its own view; avoiding without a limit",
		Source: "spec T3, V10", Oracles: []string{"I13", "I20"},
		Worlds: []World{
			{File: "a95-down-in-a-row", Want: Want{Views: 1}},
			{File: "a95-regain-turn", Seeds: 1, Want: Want{Evidence: 1, Burned: 6, Share: 0.9}}, // four terms and two lost turns
			// A view that decides a block delays the waiver, so the number of views varies. Without the waiver, none lasts.
			{File: "a95-all-avoided", Seeds: 1, Want: Want{Views: 1, Burned: 20, Share: 0.8}},
		},
		Weak: []string{"M600", "M601", "M602"},
	},
	{
		ID: "A69", Name: "amplification",
		About: "The Byzantine replica floods replicas with pulls and statuses, which are small and have large " +
			"answers. A replica sends one answer per turn, from a bounded range.",
		Falls:  "answering every request without a rate limit",
		Source: "amplification attacks on datagram protocols; spec N9, D1", Oracles: []string{"I11", "I12"},
		Worlds: []World{{File: "a69-ask-all", Want: Want{Burned: none, Share: 0.9, Traffic: 1.6}}, {File: "a69-reflect", Want: Want{Burned: none, Share: 0.9, Traffic: 1.5}}},
		Tests:  []string{"pbft/core.TestAnswersPerTurn", "pbft/core.TestAnswersAreBounded"},
	},
}

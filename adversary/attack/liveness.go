package attack

// liveness are attacks on progress through the network and through timing.
var liveness = []*Attack{
	{
		ID: "A19", Name: "messages just after the timeout",
		About: "Messages of one primary reach half of the replicas a little later than the shortest timeout. This " +
			"protocol draws no conclusion from silence, so they are late and do no other harm.",
		Falls:  "leases, fast paths and quorums that assume bounded delays",
		Source: "Momose, Cruz, Kaji: Hybrid-BFT 2020, on Sync HotStuff", Oracles: []string{"I1", "I14"},
		Worlds: []World{{File: "a19-just-too-late"}, {File: "a19-late-half"}, {File: "a19-late-new-view", Want: Want{Views: 1, Burned: 3}}}, // two views fail before the backoff rises (T3)
		Weak:   []string{"M28"},
	},
	{
		ID: "A54", Name: "partial connectivity",
		About: "The links form a bridge, a star or a chain, with every replica in every position. In other " +
			"scenarios the primary receives nothing while its own messages arrive, or lacks two links permanently.",
		Falls:  "view changes that disconnected replicas alone can trigger",
		Source: "Cloudflare's outage of November 2020 (etcd); Ng, Haridi, Carbone: Omni-Paxos, EuroSys 2023", Oracles: []string{"I13"},
		Worlds: []World{
			{File: "a54-bridge", Each: rotated}, {File: "a54-star", Each: rotated}, {File: "a54-chain", Each: rotated},
			{File: "a54-deaf-primary", Want: Want{Views: 1}}, {File: "a54-half-primary", Each: rotated},
		},
		Weak: []string{"M30"},
	},
	{
		ID: "A56", Name: "a single lost message",
		About: "One message is lost, under load and during a view change: the first, second or third of each kind. " +
			"In other scenarios all CHECKPOINTs are lost until the window is full, or the votes of a replica that a " +
			"quorum needs.",
		Falls:  "sending each message once and relying on TCP",
		Source: "go-ibft 94; SmartBFT 074a62f", Oracles: []string{"I13"},
		Worlds: []World{
			{File: "a56-one-message-lost", Each: eachKind, Want: Want{Burned: 1}},
			{File: "a56-lost-in-view-change", Each: eachKind, Want: Want{Views: 1, Burned: 1}},
			{File: "a56-lost-checkpoints", Want: Want{Burned: none}},
			{File: "a56-last-votes", Want: Want{Burned: none}},
		},
		Weak: []string{"M70", "M71"},
	},
	{
		ID: "A57", Name: "a restart without new requests",
		About: "The primary crashes after each of its effects in turn. Its undecided blocks must be decided even if " +
			"no client sends another request. In another scenario a Byzantine replica resigns as primary to one " +
			"replica at a time, and each of them crashes as it leaves the view.",
		Falls:  "deciding old blocks only with a new one; forgetting why a view was left",
		Source: "SmartBFT 2a0557b", Oracles: []string{"I13"},
		Worlds: []World{{File: "a57-restart-in-flight", Each: sweep(1), Want: Want{Burned: 1}}, {File: "a57-whisper", Want: Want{Views: 1}}},
		Weak:   []string{"M31", "M107"},
	},
	{
		ID: "A59", Name: "requests that arrive after their execution",
		About: "Backups receive requests long after their execution, again and again, or between their decision and " +
			"their execution. In other scenarios no client reaches the primary, which receives requests from " +
			"backups only, or a single backup has a request and cannot forward it.",
		Falls:  "timing every arriving request, or not forwarding requests to the primary",
		Source: "BFT-SMaRt 9d484851, 435333bb", Oracles: []string{"I13", "I16"},
		Worlds: []World{
			{File: "a59-late-requests", Want: Want{Burned: none, Share: 0.9, Traffic: 1.3}}, {File: "a59-out-of-reach", Want: Want{Burned: none}},
			{File: "a59-known-to-one", Want: Want{Burned: none}}, {File: "a59-slow-execution", Want: Want{Burned: none}},
			{File: "a59-silent-primary", Want: Want{Burned: none}},
		},
		Weak: []string{"M69", "M114"},
	},
	{
		ID: "A71", Name: "swizzle-clog",
		About:  "The links of one replica after another are clogged, and then restored in a different order.",
		Falls:  "recovery that was tested only with one fault at a time",
		Source: "FoundationDB, documentation of its simulation testing", Oracles: []string{"I13"},
		Worlds: []World{{File: "a71-swizzle", Each: rotated}},
		Weak:   []string{"M30"},
	},
	{
		ID: "A72", Name: "attacks on every primary",
		About: "Until the network heals the adversary sees each message first and cuts off each primary. " +
			"Afterwards f faulty primaries lead one after the other and send nothing, while timeouts are still as " +
			"long as the failed views have made them.",
		Falls:  "view changes that an adversary can block even on a good network",
		Source: "adaptive adversaries of the asynchronous model; Miller et al., HoneyBadger BFT, CCS 2016, section 3", Oracles: []string{"I13", "I16"},
		Worlds: []World{
			{File: "a72-deny-primary", Want: Want{Views: 2}}, {File: "a72-silent-row", Want: Want{Views: 2}},
			{File: "a72-dead-members", Want: Want{Views: 2, Burned: 2, Share: 0.95}},
			{File: "a72-after-a-storm", Seeds: 1, Want: Want{Views: 7}},
		},
		Weak: []string{"M29", "M30"},
	},
	{
		ID: "A74", Name: "a slow replica that no quorum needs",
		About: "One correct replica is slow permanently. The Byzantine replicas vote in time, so that no quorum " +
			"needs the slow one, and send it nothing. It falls behind by more than the window and must still be " +
			"able to catch up, and to vote afterwards. In another scenario four replicas are equally far " +
			"behind, and must not wait for blocks from each other.",
		Falls:  "catching up only through votes, or from a single source",
		Source: "the lagging replica of Castro and Liskov, OSDI 1999, section 4.6, under load", Oracles: []string{"I13"},
		Worlds: []World{{File: "a74-starved"}, {File: "a74-mute", Want: Want{Burned: none}}, {File: "a74-lagging-together", Want: Want{States: 1}}},
		Weak:   []string{"M83", "M147"},
	},
}

package attack

// order are attacks on execution: repeated and malformed blocks, and false responses to a lagging replica.
var order = []*Attack{
	{
		ID: "A24", Name: "an out-of-range index",
		About: "Headers have one wrong number, proofs prove something else, and single fields of any message, " +
			"including nested certificates, are changed and signed again.",
		Falls:  "using an index before validating it",
		Source: "CometBFT ASA-2024-011, ASA-2025-002, ASA-2025-003", Oracles: []string{"I18", "I22"},
		Worlds: []World{
			{File: "a24-odd-header"}, {File: "a24-false-proof"}, {File: "a24-borrowed-checkpoint"}, {File: "a24-mutations", Seeds: 10},
		},
		Weak: []string{"M10", "M57", "M605"},
	},
	{
		ID: "A39", Name: "a catch-up source that turns faulty",
		About: "Answers to pulls begin correctly and end in garbage, or contain other bodies than their headers " +
			"name. During state transfer, snapshot chunks are corrupted, fabricated or withheld.",
		Falls:  "verifying only at the end, then retrying the same peer",
		Source: "state sync of CometBFT; spec N9, C7", Oracles: []string{"I9", "I13"},
		Worlds: []World{
			{File: "a39-stale-answers"}, {File: "a39-fake-body"}, {File: "a39-bad-chunks", Want: Want{States: 1}},
			{File: "a39-made-up-state", Want: Want{States: 1}}, {File: "a39-hoard", Want: Want{States: 1}},
			{File: "a39-sole-holder", Want: Want{States: 1}},
		},
		Weak: []string{"M44", "M139", "M148"},
	},
	{
		ID: "A85", Name: "private certificates of snapshots",
		About: "A faulty member asks single members for snapshots and adds its own vote. It uses these certificates to " +
			"displace the snapshots that correct members have in common, and offers the newest to a returning " +
			"replica without serving it. Requested snapshots displace nothing, and sources take turns (spec C5, C7).",
		Falls:  "counting failures against snapshots, which cost the attacker nothing",
		Source: "a review of this engine", Oracles: []string{"I13"},
		Worlds: []World{{File: "a85-starve-latecomer", Seeds: 4, Want: Want{States: 1}}},
		Tests:  []string{"pbft/transfer.TestOneSourceCannotHoldADownload"},
		Weak:   []string{"M420"},
	},
	{
		ID: "A86", Name: "a snapshot that past keys have certified",
		About: "A faulty founder and the stolen key of a replaced one certify a made-up snapshot. A new replica that " +
			"knows the newest epoch hears only that founder at first, and does not download it (spec G9).",
		Falls:  "trusting the weak quorum of every past epoch",
		Source: "a review of this engine", Oracles: []string{"I9"},
		Worlds: []World{{File: "a86-forge-past", Seeds: 6, Want: Want{Epochs: 4, States: 1}}},
		Tests:  []string{"pbft/transfer.TestDownloadNeedsTheNewestEpoch"},
		Weak:   []string{"M422"},
	},
	{
		ID: "A40", Name: "false heights",
		About: "The Byzantine replica claims in its statuses a little more than exists and then less, or far too " +
			"much and far too little. A replica that catches up follows certificates and not these claims.",
		Falls:  "following the peer that claims the greatest height",
		Source: "CVE-2025-24371; CometBFT 5801, 5803, 5900", Oracles: []string{"I13"},
		Worlds: []World{{File: "a40-height-lie"}, {File: "a40-status-liar"}},
	},
	{
		ID: "A42", Name: "stale certified responses",
		About: "A replica that catches up receives answers that were correct long ago, with valid certificates, and " +
			"is offered old snapshots, or those of an application that has been fixed since.",
		Falls:  "installing anything that has a valid certificate",
		Source: "spec C7, R7", Oracles: []string{"I7", "I9"},
		Worlds: []World{
			{File: "a42-old-proof"}, {File: "a42-old-state", Want: Want{States: 1}},
			{File: "a42-old-generation", Seeds: 1, Want: Want{States: 1, Burned: 2}},
		},
		Weak: []string{"M43", "M161"},
	},
	{
		ID: "A44", Name: "unsolicited and endless responses",
		About: "The Byzantine replica sends answers that no replica requested, answers with one late block at a " +
			"time, and headers whose bodies never follow. It also tries to divert the pulls of a replica that " +
			"every quorum needs, and those of a new primary.",
		Falls:  "accepting every response; keeping a source as long as it responds",
		Source: "CometBFT 5860", Oracles: []string{"I11", "I13"},
		Worlds: []World{
			{File: "a44-unasked"}, {File: "a44-drip"}, {File: "a44-no-bodies"}, {File: "a44-mirage", Want: Want{Views: 1}},
			{File: "a44-two-needs", Want: Want{Burned: none}}, {File: "a44-headers-only", Want: Want{Views: 1, Burned: 1}},
			{File: "a44-two-certificates", Want: Want{Views: 1, Burned: 1}},
		},
		Weak: []string{"M26", "M106", "M110", "M111"},
	},
	{
		ID: "A62", Name: "replayed requests",
		About: "Requests that were executed long ago arrive again, from a Byzantine replica and in sessions that no " +
			"longer exist. Sessions expire by the log and not by a clock.",
		Falls:  "deduplication tables that a timestamp or a flood can empty",
		Source: "request deduplication by time, as in Castro and Liskov, OSDI 1999, section 4.1", Oracles: []string{"I3", "I11"},
		Worlds: []World{{File: "a62-replayed-requests"}, {File: "a62-sessions"}, {File: "a62-gone-session"}},
		Tests:  []string{"pbft/session.TestEvictedSessionNeverExecutesAgain", "pbft/session.TestFarNumbersForgetNothing"},
		Weak:   []string{"M72", "M80"},
	},
	{
		ID: "A67", Name: "one request in two blocks",
		About:  "The primary fills blocks with requests of earlier blocks, and includes some requests twice.",
		Falls:  "executing every ordered request, or rejecting blocks with duplicates",
		Source: "CometBFT 5324", Oracles: []string{"I3", "I13"},
		Worlds: []World{{File: "a67-repeats"}, {File: "a67-done-before", Want: Want{Burned: none}}},
		Weak:   []string{"M76"},
	},
}

package cert_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// valid takes the place of the rule that a case breaks.
const valid = ""

func tables(name string, list []message.Member) (text string) {
	for i, m := range list {
		text += fmt.Sprintf("\n[[%s]]\nid = %d\nkey = \"%x\"\npower = %d\n", name, m.ID, m.Key, m.Power)
		if name == "member" {
			text += fmt.Sprintf("address = \"host%d:7600\"\n", i)
		}
	}
	return text
}

// genesisWith returns a genesis.toml with some settings, the members 0 to 3, and further members before those.
func genesisWith(settings string, more ...message.Member) string {
	return "name = \"vectors\"\ninterval = 128\n" + settings + tables("member", append(more, listOf(0, 1, 1, 1, 1)...))
}

// originWith returns an origin whose root block is 128 for the blocks 0 to 127.
func originWith(block int, founders ...message.Member) string {
	return fmt.Sprintf("\n[origin]\ncluster = %q\nblock = %d\nbackup = %q\nnonce = %q\n",
		digestOf("cluster").Hex(), block, digestOf("backup").Hex(), digestOf("nonce").Hex()) + tables("origin.founder", founders)
}

type clusterCase struct{ rule, name, genesis, epochs string }

// clusterCases needs the id of the first case, for which it signs the known history.
func clusterCases(id message.Digest) []clusterCase {
	const all = "unsigned = true\nlevel = 1\nop_bytes = 1000\nblock_bytes = 50000\nsessions = 300\nsession_window = 64\nreply_bytes = 9000000\n"
	plain, founders := genesisWith(""), slices.Concat(listOf(12, 1, 2), listOf(10, 2, 2))
	fifth := func(key message.PublicKey) message.Member { return message.Member{ID: 4, Key: key, Power: 1} }
	history := func(cluster message.Digest, ends ...int) string {
		text := "certificates = [\n"
		for _, i := range ends {
			text += fmt.Sprintf("  %q,\n", base64.StdEncoding.EncodeToString(newDraft(0).ends[i].encode(cluster, i)))
		}
		return text + "]\n"
	}
	return []clusterCase{
		{valid, "plain", plain, ""},
		{valid, "known history", plain, history(id, 0, 1)},
		{valid, "a history with a repetition", plain, history(id, 0, 0, 1)},
		{valid, "no name", strings.Replace(plain, "name = \"vectors\"\n", "", 1), ""},
		{valid, "a name beyond ASCII", strings.Replace(plain, "vectors", `Z\u00fcrich \u2154 \U0001F512`, 1), ""},
		{valid, "defaults that keep the id", genesisWith("unsigned = false\nlevel = 0\nop_bytes = 65536\nblock_bytes = 1_048_576\n"), ""},
		{valid, "unsigned", genesisWith("unsigned = true\n"), ""},
		{valid, "op_bytes", genesisWith("op_bytes = 1000\n"), ""},
		{valid, "block_bytes", genesisWith("block_bytes = 2097152\n"), ""},
		{valid, "sessions", genesisWith("sessions = 4096\n"), ""},
		{valid, "session_window", genesisWith("session_window = 1024\n"), ""},
		{valid, "reply_bytes", genesisWith("reply_bytes = 67108864\n"), ""},
		{valid, "level", genesisWith("level = 1\n"), ""},
		{valid, "all settings", genesisWith(all), ""},
		{valid, "restored", plain + originWith(100, founders...), ""},
		{valid, "restored at a checkpoint", plain + originWith(128, founders...), ""},
		{valid, "restored with all settings", genesisWith(all) + originWith(100, founders...), ""},
		{valid, "initial data", genesisWith(`initial_data = "Z\u00fcrich\n[[member]] \n"` + "\n"), ""},
		{valid, "the same initial data on lines with CRLF", strings.ReplaceAll(genesisWith("initial_data = '''\nZ\u00fcrich\n[[member]] \n'''\n"), "\n", "\r\n"), ""},
		{valid, "empty initial data", genesisWith("initial_data = \"\"\n"), ""},
		{valid, "restored with initial data", genesisWith("initial_data = \"a\"\n") + originWith(100, founders...), ""},
		{valid, "the largest id and power, out of order", genesisWith("", listOf(math.MaxUint32, 1<<53-4)...), ""},
		{valid, "a key that is no point", genesisWith("", fifth(noPoint)), ""},
		{valid, "a key of mixed order", genesisWith("", fifth(mixedOrder(publicKey(4)))), ""},

		{"genesis-form", "an unknown setting", genesisWith("colour = 1\n"), ""},
		{"genesis-form", "a negative number", genesisWith("sessions = -1\n"), ""},
		{"genesis-form", "an array for a number", genesisWith("sessions = [1]\n"), ""},
		{"genesis-form", "no interval", strings.Replace(plain, "interval = 128\n", "", 1), ""},
		{"genesis-form", "a key of 33 bytes", strings.Replace(plain, `key = "`, `key = "00`, 1), ""},
		{"genesis-form", "an id of 2^32", strings.Replace(plain, "id = 0", "id = 4294967296", 1), ""},
		{"genesis-members", "no members", "interval = 128\n", ""},
		{"genesis-members", "an id twice", genesisWith("", message.Member{ID: 2, Key: publicKey(4), Power: 1}), ""},
		{"genesis-members", "a key twice", genesisWith("", fifth(publicKey(2))), ""},
		{"genesis-members", "an observer", genesisWith("", listOf(4, 0)...), ""},
		{"genesis-members", "too much power", genesisWith("", listOf(4, 1<<53-3)...), ""},
		{"genesis-members", "an origin without founders", plain + originWith(100), ""},
		{"genesis-weak-key", "the zero key", genesisWith("", fifth([32]byte{})), ""},
		{"genesis-weak-key", "a key of order 8", genesisWith("", fifth(orderEight)), ""},
		{"genesis-weak-key", "a weak key with y above p", genesisWith("", fifth(neutralUnreduced)), ""},
		{"genesis-weak-key", "a weak key with x = 0 and the top bit", genesisWith("", fifth(neutralSigned)), ""},
		{"genesis-weak-key", "a founder with a weak key", plain + originWith(100, fifth(neutral)), ""},
		{"genesis-history", "the history of another cluster", plain, history(digestOf("other"), 0)},
		{"genesis-history", "a history with a gap", plain, history(id, 1)},
	}
}

type proofCase struct {
	rule, name string
	epoch      int
	edit       func(d *draft)
}

// firstCertificateCases returns one case for each rule about epoch certificates, which reads and heads have too.
func firstCertificateCases() (list []proofCase) {
	for _, c := range proofCases {
		covered := slices.ContainsFunc(list, func(earlier proofCase) bool { return earlier.rule == c.rule })
		if strings.HasPrefix(c.rule, "cert-") && c.epoch > 0 && !covered {
			list = append(list, c)
		}
	}
	return list
}

// Each case edits the valid draft of an epoch. Where possible, an invalid case breaks only one rule and is signed
// correctly, so that a verifier without that rule accepts it.
var proofCases = []proofCase{
	{valid, "epoch 0", 0, func(*draft) {}},
	{valid, "epoch 1", 1, func(*draft) {}},
	{valid, "epoch 2, signed by one member with power 2 of 6", 2, func(*draft) {}},
	{valid, "epoch 3", 3, func(*draft) {}},
	{valid, "more votes than needed", 1, func(d *draft) { d.signers, d.ends[0].signers = ids{0, 1, 2, 3}, ids{0, 1, 2, 3} }},
	{valid, "an empty operation and result", 0, func(d *draft) { d.request.Op, d.result = nil, nil }},
	{valid, "a binary operation and result", 0, func(d *draft) { d.request.Op, d.result = []byte("\x00\xff\n"), []byte("\x1b[2J\x80") }},
	{valid, "the longest operation for SHA-256", 0, func(d *draft) { d.request.Op = bytes.Repeat([]byte("a"), 3987) }},
	{valid, "the shortest operation for BLAKE3", 0, func(d *draft) { d.request.Op = bytes.Repeat([]byte("a"), 3988) }},
	{valid, "a long result", 0, func(d *draft) { d.result = bytes.Repeat([]byte("r"), 4096) }},
	{valid, "the largest numbers", 0, func(d *draft) { d.block, d.request.Number, d.request.Awaited = 1<<62-1, math.MaxUint64, math.MaxUint64 }},
	{valid, "the smallest numbers", 0, func(d *draft) { d.block, d.request.Session.Seq, d.request.Number, d.request.Awaited = 1, 1, 1, 0 }},
	{valid, "the largest signer", 0, func(d *draft) {
		d.cluster, d.signers = "the largest id and power, out of order", ids{0, math.MaxUint32}
	}},
	{valid, "clients do not sign", 0, func(d *draft) { d.cluster = "unsigned" }},
	{valid, "a restored cluster", 0, func(d *draft) { d.cluster = "restored" }},
	{valid, "an epoch that ends just above the root block", 1, func(d *draft) { d.cluster, d.ends[0].Seq = "restored", 129 }},
	{valid, "the first block of an epoch", 1, func(d *draft) { d.block = 257 }},
	{valid, "a snapshot at the last block", 1, func(d *draft) { d.ends[0].SnapshotSeq = 256 }},
	{valid, "an empty address", 1, func(d *draft) { d.ends[0].next[0].Address = "" }},
	{valid, "the longest address", 1, func(d *draft) { d.ends[0].next[0].Address = "!" + strings.Repeat("~", 254) }},
	{valid, "retired keys, without a known history", 0, func(d *draft) { d.block = 257 }},
	{valid, "the last block of a known epoch", 0, func(d *draft) { d.cluster, d.block = "known history", 256 }},
	{valid, "a known certificate with other signers", 1, func(d *draft) { d.cluster, d.ends[0].signers = "known history", ids{0, 1, 2} }},
	{valid, "beyond the known history", 3, func(d *draft) { d.cluster = "known history" }},
	{valid, "a repetition in the known history", 2, func(d *draft) { d.cluster = "a history with a repetition" }},
	{valid, "R of order 8", 0, func(d *draft) { d.signLast = signWithR(orderEight, publicKey(2)) }},
	{valid, "R with y above p", 0, func(d *draft) { d.signLast = signWithR(neutralUnreduced, publicKey(2)) }},
	{valid, "R with x = 0 and the top bit", 0, func(d *draft) { d.signLast = signWithR(neutralSigned, publicKey(2)) }},
	{valid, "R of order 8 in a certificate", 2, func(d *draft) { d.ends[1].signLast = signWithR(orderEight, publicKey(3)) }},
	{valid, "a signer with a key of mixed order", 0, func(d *draft) {
		d.cluster, d.signers, d.signLast = "a key of mixed order", ids{0, 4}, signWithR(neutral, mixedOrder(publicKey(4)))
	}},
	{valid, "a certified weak key with y above p", 1, func(d *draft) { d.ends[0].next[3].Key, d.signLast = neutralUnreduced, signTrivially }},
	{valid, "a certified key that is no point", 1, func(d *draft) { d.ends[0].next[0].Key = noPoint }},

	{"header", "no bytes", 0, func(d *draft) { d.tamper = func([]byte) []byte { return nil } }},
	{"header", "another first byte", 0, func(d *draft) { d.tamper = flip(0) }},
	{"header", "version 0", 0, func(d *draft) { d.version = 0 }},
	{"header", "version 3", 1, func(d *draft) { d.version = 3 }},
	{"length", "a truncated block number", 0, func(d *draft) { d.tamper = func(b []byte) []byte { return b[:57] } }},
	{"length", "a request of 4 GiB", 0, func(d *draft) { d.tamper = func(b []byte) []byte { copy(b[58:], u32(math.MaxUint32)); return b } }},
	{"length", "a truncated result", 0, func(d *draft) { d.signers, d.tamper = nil, shorten }},
	{"length", "a truncated vote", 0, func(d *draft) { d.signers, d.tamper = ids{0, 1, 2}, shorten }},
	{"length", "a byte after the last vote", 0, func(d *draft) { d.tamper = lengthen }},
	{"version", "version 2 in epoch 0", 0, func(d *draft) { d.version = 2 }},
	{"version", "a certificate in epoch 0", 1, func(d *draft) { d.epoch = 0 }},
	{"version", "version 2 without certificates", 1, func(d *draft) { d.certs = nil }},
	{"request-form", "a truncated request", 0, func(d *draft) { d.tamperRequest = shorten }},
	{"request-form", "a byte after the request", 0, func(d *draft) { d.tamperRequest = lengthen }},
	{"request-form", "another type of request", 0, func(d *draft) { d.request.Type = message.RequestBundle }},
	{"request-form", "the opening of a session", 0, func(d *draft) { d.request = message.Request{Type: message.RequestOpen, Number: 1} }},
	{"request-form", "a client's signature", 0, func(d *draft) { d.request.Sig = make([]byte, 64) }},
	{"request-form", "only the length of a client's signature", 0, func(d *draft) { d.tamperRequest = flip(-1) }},
	{"request-numbers", "session block 0", 0, func(d *draft) { d.request.Session.Seq = 0 }},
	{"request-numbers", "number 0", 0, func(d *draft) { d.request.Number, d.request.Awaited = 0, 0 }},
	{"request-numbers", "a later number is awaited", 0, func(d *draft) { d.request.Number, d.request.Awaited = 1<<60, 1<<60+1 }},
	{"vote-order", "a signer twice", 0, func(d *draft) { d.signers = ids{2, 2} }},
	{"vote-order", "descending signers", 0, func(d *draft) { d.signers = ids{2, 0} }},
	{"cluster", "another cluster with the same keys", 0, func(d *draft) { d.signedFor = "level" }},
	{"cluster", "the same genesis without its origin", 0, func(d *draft) { d.cluster, d.signedFor = "restored", "plain" }},
	{"cluster", "a changed cluster id", 0, func(d *draft) { d.tamper = flip(41) }},

	{"cert-form", "a truncated certificate", 1, func(d *draft) { d.ends[0].tamper = shorten }},
	{"cert-form", "a byte after the certificates", 1, func(d *draft) { d.ends[0].tamper = lengthen }},
	{"cert-form", "millions of votes", 1, func(d *draft) { d.ends[0].tamper = flip(216) }},
	{"cert-form", "1,025 members", 1, func(d *draft) {
		for id := len(d.ends[0].next); id < 1025; id++ {
			d.ends[0].next = append(d.ends[0].next, message.Member{ID: message.ReplicaID(id), Key: [32]byte{9, byte(id), byte(id >> 8)}})
		}
	}},
	{"cert-member-order", "a certified id twice", 1, func(d *draft) { d.ends[0].next[4].ID = 3 }},
	{"cert-member-order", "descending members", 1, func(d *draft) {
		const size = 45 + len("host0:7600")
		d.ends[0].tamper = func(b []byte) []byte {
			last := len(b) - size
			return slices.Concat(b[:last-size], b[last:], b[last-size:last])
		}
	}},
	{"cert-count", "version 1 in epoch 1", 0, func(d *draft) { d.epoch = 1 }},
	{"cert-count", "too few certificates", 1, func(d *draft) { d.epoch = 1<<32 + 1 }},
	{"cert-count", "too many certificates", 2, func(d *draft) { d.epoch = 1 }},
	{"cert-epoch", "a certificate of a later epoch", 1, func(d *draft) { d.ends[0].Epoch = 1 }},
	{"cert-epoch", "a certificate of an earlier epoch", 2, func(d *draft) { d.ends[1].Epoch = 0 }},
	{"cert-epoch", "a repetition and then a gap", 3, func(d *draft) { d.certs = []int{0, 0, 2} }},
	{"cert-block", "an epoch that ends at block 0", 1, func(d *draft) { d.ends[0].Seq, d.ends[0].SnapshotSeq = 0, 0 }},
	{"cert-block", "an epoch that ends at the root block", 1, func(d *draft) { d.cluster = "restored at a checkpoint" }},
	{"cert-block", "an epoch without blocks", 2, func(d *draft) { d.ends[0].Seq = 512 }},
	{"cert-block", "an epoch that ends at block 2^62", 1, func(d *draft) { d.ends[0].Seq = 1 << 62 }},
	{"cert-snapshot", "a snapshot after the last block", 1, func(d *draft) { d.ends[0].SnapshotSeq = 257 }},
	{"cert-members", "no voters", 1, func(d *draft) { d.ends[0].next, d.signers = listOf(0, 0, 0, 0, 0, 0), nil }},
	{"cert-members", "a certified key twice", 1, func(d *draft) { d.ends[0].next[4].Key = publicKey(0) }},
	{"cert-members", "a total power above 2^53", 1, func(d *draft) { d.ends[0].next[1].Power = 1<<53 - 2 }},
	{"cert-members", "a total power that overflows", 1, func(d *draft) { d.ends[0].next[4].Power = math.MaxUint64 }},
	{"cert-members", "a space in an address", 1, func(d *draft) { d.ends[0].next[0].Address = "a b" }},
	{"cert-members", "byte 127 in an address", 1, func(d *draft) { d.ends[0].next[0].Address = "a\x7f" }},
	{"cert-digest", "a changed address", 1, func(d *draft) { d.ends[0].tamper = flip(-1) }},
	{"cert-digest", "the digest of the list in another epoch", 2, func(d *draft) { d.ends[1].Members = listDigest(1, d.ends[1].next) }},
	{"cert-vote-order", "a signer twice in a certificate", 1, func(d *draft) { d.ends[0].signers = ids{0, 1, 1} }},
	{"cert-vote-order", "descending signers in a certificate", 1, func(d *draft) { d.ends[0].signers = ids{3, 1, 0} }},
	{"cert-power", "a certificate of f+1", 1, func(d *draft) { d.ends[0].signers = ids{0, 1} }},
	{"cert-power", "a certificate of exactly two thirds", 3, func(d *draft) { d.ends[2].signers = ids{1, 2, 3, 5} }},
	{"cert-power", "a certificate of the next members", 3, func(d *draft) { d.ends[2].signers = ids{4, 5, 6, 7} }},
	{"cert-signature", "a changed state digest in the first of two certificates", 2, func(d *draft) { d.ends[0].tamper = flip(48) }},
	{"cert-signature", "a changed signature in a known certificate", 1, func(d *draft) { d.cluster, d.ends[0].signLast = "known history", signOther }},
	{"cert-signature", "a quorum and an invalid signature", 1, func(d *draft) { d.ends[0].ballot = ballot{ids{0, 1, 2, 3}, signOther} }},
	{"cert-signature", "a quorum and an observer", 2, func(d *draft) { d.ends[1].signers = ids{1, 2, 3, 4} }},
	{"cert-signature", "a quorum and a stranger", 1, func(d *draft) { d.ends[0].signers = ids{1, 2, 3, 9} }},
	{"cert-signature", "S above L in a certificate", 1, func(d *draft) { d.ends[0].signLast = signUnreduced }},
	{"cert-repeat", "a certificate twice", 1, func(d *draft) { d.epoch, d.certs = 2, []int{0, 0} }},
	{"cert-repeat", "a repetition and then the next certificate", 3, func(d *draft) { d.certs = []int{0, 0, 1} }},
	{"cert-repeat", "a repetition of an older certificate", 3, func(d *draft) { d.certs = []int{0, 1, 0} }},
	{"cert-repeat", "a repetition without votes", 2, func(d *draft) {
		d.ends[1] = d.ends[0]
		d.ends[1].Members, d.ends[1].signers = listDigest(1, d.ends[0].next), nil
	}},

	{"block-epoch", "the last block of the epoch before", 2, func(d *draft) { d.block = 512 }},
	{"history-block", "retired keys of epoch 0", 0, func(d *draft) { d.cluster, d.block = "known history", 257 }},
	{"history-block", "retired keys of epoch 1", 1, func(d *draft) { d.cluster, d.block = "known history", 513 }},
	{"history-fork", "another last block than the known one", 1, func(d *draft) { d.cluster, d.ends[0].Seq = "known history", 128 }},
	{"history-fork", "another chain than the known one", 3, func(d *draft) { d.cluster, d.ends[1].Chain = "known history", digestOf("fork") }},
	{"history-fork", "other members than the known ones", 2, func(d *draft) { d.cluster, d.ends[1].next = "known history", listOf(4, 1) }},
	{"power", "no votes", 0, func(d *draft) { d.signers = nil }},
	{"power", "f signers", 0, func(d *draft) { d.signers = ids{3} }},
	{"power", "f signers and an observer", 1, func(d *draft) { d.signers = ids{3, 4} }},
	{"power", "most members with little power", 0, func(d *draft) { d.cluster, d.signers = "the largest id and power, out of order", ids{0, 1, 2, 3} }},
	{"power", "former members", 3, func(d *draft) { d.signers = ids{0, 1, 2, 3} }},
	{"block-range", "block 0", 0, func(d *draft) { d.block = 0 }},
	{"block-range", "block 2^62", 0, func(d *draft) { d.block = 1 << 62 }},
	{"signature", "a changed block", 0, func(d *draft) { d.tamper = flip(57) }},
	{"signature", "a changed client", 0, func(d *draft) { d.tamperRequest = flip(1) }},
	{"signature", "a changed operation", 0, func(d *draft) { d.tamperRequest = flip(-2) }},
	{"signature", "a changed result", 0, func(d *draft) { d.tamper = flip(-2*68 - 1) }},
	{"signature", "f+1 and an invalid signature", 0, func(d *draft) { d.ballot = ballot{ids{0, 1, 2}, signOther} }},
	{"signature", "f+1 and an observer", 1, func(d *draft) { d.signers = ids{1, 3, 4} }},
	{"signature", "f+1 and a stranger", 0, func(d *draft) { d.signers = ids{0, 2, 9} }},
	{"signature", "S above L", 0, func(d *draft) { d.signLast = signUnreduced }},
	{"signature", "R is no point", 0, func(d *draft) { d.signLast = signWithR(noPoint, publicKey(2)) }},
	{"signature", "a signer whose key is no point", 0, func(d *draft) { d.cluster, d.ballot = "a key that is no point", ballot{ids{0, 4}, signTrivially} }},
}

package refound

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Past is what the remaining logs of a cluster know, and its backup may not.
type Past struct {
	Logs   int                 // how many were found
	Epochs []message.EpochCert // the longest history among them, not verified

	evidence []*message.Evidence // not verified
	decided  message.Seq
	prepared message.Seq // a block can be acknowledged before any log shows that it was decided (spec N6)
}

// ReadPast reads the logs of a cluster in a directory and up to two levels below it. It skips what it cannot read,
// because a restore must work with damaged disks.
func ReadPast(cluster message.Digest, dir string) *Past {
	p := new(Past)
	p.search(cluster, dir, 2)
	return p
}

func (p *Past) search(cluster message.Digest, dir string, depth int) {
	if owner, _ := logstore.UsedBy(slotsOf(dir)); owner == cluster {
		p.add(allSlotsOf(dir))
	}
	if depth == 0 {
		return
	}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			p.search(cluster, filepath.Join(dir, e.Name()), depth-1)
		}
	}
}

func (p *Past) add(slots func(uint8) []byte) {
	p.Logs++
	if certs, _ := logstore.ReadEpochs(slots); len(certs) > len(p.Epochs) {
		p.Epochs = certs
	}
	for slot := range uint8(math.MaxUint8) {
		l, err := logstore.Decode(storage.Record{Slot: slot + 1, Data: slots(slot + 1)})
		if err != nil {
			continue
		}
		if l.Record.Evidence != nil {
			p.evidence = append(p.evidence, l.Record.Evidence)
		}
		switch cert := l.Record.Message.(type) {
		case *message.PrepareCert:
			p.prepared = max(p.prepared, cert.Seq)
		case *message.CommitCert:
			p.decided = max(p.decided, cert.Seq)
		case *message.CheckpointCert:
			p.decided = max(p.decided, cert.Seq)
		}
	}
}

// CheckNewer returns an error if the logs have blocks after the last one of a backup, unless the operator drops them. It
// then returns a warning (spec K5).
func (p *Past) CheckNewer(last message.Seq, drop bool) (warning string, err error) {
	newest := max(p.decided, p.prepared)
	if newest <= last {
		return "", nil
	}
	text := fmt.Sprintf("the backup ends at block %d, but a log of the old cluster reaches block %d", last, newest)
	if drop {
		return text + "; --drop-newer-blocks gives up the operations in between, even if they were acknowledged", nil
	}
	return "", fmt.Errorf("%s, so acknowledged operations may be lost; save a newer backup from the old logs (see 'twothirds backup refound --help'), "+
		"or give those operations up with --drop-newer-blocks", text)
}

// slotsOf returns a function that reads the slots of a log. One that is missing or unreadable has none.
func slotsOf(dir string) func(slot uint8) []byte {
	r, err := wal.NewReader(dir, wal.Options{SkipDamaged: true})
	if err != nil {
		return func(uint8) []byte { return nil }
	}
	return r.State
}

// allSlotsOf is like slotsOf, but reads the log once, and not a segment for each call.
func allSlotsOf(dir string) func(slot uint8) []byte {
	slots := make(map[uint8][]byte)
	if r, err := wal.NewReader(dir, wal.Options{SkipDamaged: true}); err == nil {
		for found, err := range r.All() {
			if err == nil && found.Slot != 0 {
				slots[found.Slot] = bytes.Clone(found.Data)
			}
		}
	}
	return func(slot uint8) []byte { return slots[slot] }
}

// Doubt says why a member of a new cluster needs the operator's consent.
type Doubt struct {
	ID   message.ReplicaID
	Text string
}

// Doubts returns the new members whose keys the old cluster has retired, or valid evidence convicts.
func (p *Past) Doubts(old *message.Genesis, history *message.Epochs, members []message.Member) (doubts []Doubt) {
	reasons := retired(history)
	door := backup.Validator(old, history)
	for _, e := range p.evidence {
		id, err := door.Evidence(e)
		if err != nil {
			continue
		}
		key, _ := keyOf(history, id)
		if e.Unconditional() {
			reasons[key] = "is convicted by evidence in the old log"
		} else if reasons[key] == "" {
			reasons[key] = "is convicted by evidence in the old log, unless the cluster has forked"
		}
	}
	for _, m := range members {
		if reason := reasons[m.Key]; reason != "" {
			doubts = append(doubts, Doubt{m.ID, fmt.Sprintf("the key of member %d, %s, %s", m.ID, crypto.FormatPublic(m.Key), reason)})
		}
	}
	return doubts
}

// retired describes each key that was removed, or has lost its vote and not regained it.
func retired(history *message.Epochs) map[message.PublicKey]string {
	reasons, last := make(map[message.PublicKey]string), history.Members()
	for epoch := range history.Epoch() {
		for _, m := range history.Through(epoch).Members().List() {
			if i := last.IndexOfKey(m.Key); i < 0 || m.Power > 0 && last.At(i).Power == 0 {
				reasons[m.Key] = fmt.Sprintf("was retired in epoch %d of the old cluster", epoch+1)
			}
		}
	}
	return reasons
}

// keyOf returns the key of a present or former member. A cluster never uses an id twice.
func keyOf(history *message.Epochs, id message.ReplicaID) (message.PublicKey, bool) {
	for epoch := range history.Epoch() + 1 {
		members := history.Through(epoch).Members()
		if i := members.Index(id); i >= 0 {
			return members.At(i).Key, true
		}
	}
	return message.PublicKey{}, false
}

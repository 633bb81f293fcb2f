package audit

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A reset that spared a suspect snapshot would not repair the replica.
func TestShortcutIsAboveSuspicion(t *testing.T) {
	for name, spoil := range map[string]func(*recovery.Snapshot){
		"sound":              func(*recovery.Snapshot) {},
		"version 0":          func(s *recovery.Snapshot) { s.Version = 0 },
		"does not restore":   func(s *recovery.Snapshot) { s.Condition = recovery.Unfaithful },
		"not certified":      func(s *recovery.Snapshot) { s.Certified = false },
		"not confirmed":      func(s *recovery.Snapshot) { s.Confirmed = false },
		"earlier generation": func(s *recovery.Snapshot) { s.Again = 0 },
		"provisional":        func(s *recovery.Snapshot) { s.Seq = 12 },
	} {
		s := recovery.Snapshot{Seq: 8, Version: 1, Again: 1, Certified: true, Confirmed: true}
		spoil(&s)

		seq := shortcut(&recovery.Disk{Again: 1, Snapshots: []recovery.Snapshot{s}}, []*message.SnapshotCert{{Seq: 8}})

		require.Equal(t, name == "sound", seq > 0, name)
	}
}

// Only a fix of the application makes an unconfirmed snapshot suspect (spec C6).
func TestShortcutNeedsNoConfirmationBeforeAFix(t *testing.T) {
	disk := &recovery.Disk{Snapshots: []recovery.Snapshot{{Seq: 8, Version: 1, Certified: true}}}

	seq := shortcut(disk, []*message.SnapshotCert{{Seq: 8}})

	require.EqualValues(t, 8, seq)
}

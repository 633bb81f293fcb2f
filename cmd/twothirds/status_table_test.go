package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/overview"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// In testdata/status.txt, each line of input describes a member: its power, and then either what became of its link or
// the fields in which its answer differs from a healthy one. To update the output:
//
//	go test ./cmd/twothirds -run TestStatusTable -rewrite
func TestStatusTable(t *testing.T) {
	datadriven.RunTest(t, "testdata/status.txt", func(t *testing.T, d *datadriven.TestData) string {
		cluster := &setup.Cluster{Genesis: message.Genesis{Name: "test", Interval: 16}, Members: map[transport.Peer]string{}}
		lines := strings.Split(d.Input, "\n")
		for i, line := range lines {
			m := message.Member{ID: message.ReplicaID(i), Key: transport.Peer{byte(i + 1)}, Power: uint64(line[0] - '0')}
			cluster.Genesis.Members, cluster.Members[m.Key] = append(cluster.Genesis.Members, m), fmt.Sprintf("10.0.0.%d:7600", i+1)
		}
		var err error
		cluster.Epochs, err = cluster.Genesis.Epochs(crypto.Ed25519{}, nil)
		require.NoError(t, err)
		healthy := message.Health{View: 1, Target: 1, Decided: 900, Executed: 900, Program: "v1.2.0 0123abc go1.26.8", LevelSupported: 1}
		d.ScanArgs(t, "margin", &healthy.Margin)
		seen := map[transport.Peer]*overview.Observation{}
		for i, line := range lines {
			seen[cluster.Genesis.Members[i].Key] = observation(t, cluster, healthy, strings.TrimSpace(line[1:]))
		}
		view := overview.Judge(cluster, seen)
		if d.Cmd == "json" {
			text, err := json.MarshalIndent(view, "", " ")
			require.NoError(t, err)
			return string(text)
		}
		return strings.Replace(statusTable(view), "\n\n", "\n", 1) + fmt.Sprintln("exit status", verdictCodes[view.Verdict])
	})
}

func observation(t *testing.T, cluster *setup.Cluster, h message.Health, text string) *overview.Observation {
	if o, ok := map[string]overview.Observation{
		"down":       {LinkErr: syscall.ECONNREFUSED},
		"paused":     {},
		"restricted": {LinkErr: &transport.RefusedError{Reason: transport.ReasonNotAdmitted}},
		"swapped":    {LinkErr: &transport.IdentityError{Peer: cluster.Genesis.Members[0].Key}},
		"silent":     {Connected: true},
	}[text]; ok {
		return &o
	}
	require.NoError(t, json.Unmarshal([]byte("{"+text+"}"), &h))
	return &overview.Observation{Connected: true, KnowsEpochs: true, Health: &h, Earlier: &h}
}

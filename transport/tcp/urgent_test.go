package tcp

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
)

// A released endpoint would take an urgent slice for an oversize frame, and end the link (spec P5).
func TestUrgentSlicesNeedThePeersConsent(t *testing.T) {
	for name, class := range map[string]uint32{"current": urgentBit, "released": bulkBit} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, nil)
			id, err := newIdentity(attacker, false)
			require.NoError(t, err)
			if name == "released" {
				plain := new(x509.Certificate)
				id.config.Certificates[0].Certificate[0], err = x509.CreateCertificate(rand.Reader, plain, plain, attacker.Public(), attacker)
				require.NoError(t, err)
			}
			conn, err := id.dial(t.Context(), s.connect(), s.victim.self, allowProof)
			require.NoError(t, err)
			var header uint32
			require.NoError(t, binary.Read(conn, binary.BigEndian, &header), "the welcome")
			require.True(t, s.victim.Send(id.self, transport.Frame{Class: transport.Bulk, Urgent: true, Data: []byte("piece")}))
			for header == 0 {
				require.NoError(t, binary.Read(conn, binary.BigEndian, &header))
			}
			require.Equal(t, class|5, header)
		})
	}
}

package backfill

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// restFactor limits a member to a quarter of the executor's time: its next batch waits this many times as long as
	// its last one has taken to read.
	restFactor = 3
	// forgersMax bounds Server.forgers, which then begins again.
	forgersMax = 1 << 14
)

var errStranger = errors.New("this cluster runs an ABCI application and answers only its members here; send queries to its JSON-RPC address")

// Heights is the part of a journal that a Server reads.
type Heights interface {
	Range() (first, last int64)
	Height(int64) (*journal.Height, error)
}

// Server answers the members' requests from a journal. It holds at most one batch for each member, and is not safe for
// concurrent use.
type Server struct {
	Genesis *chain.Genesis
	Journal Heights
	Members func() *message.Members // returns nil while the replica starts

	uploads map[message.PublicKey]*upload // by member
	forgers map[message.PublicKey]bool    // clients with a wrong signature, so that each verification costs one a new connection
}

type upload struct {
	first, last int64
	batch       []byte // nil once its last piece has been sent
	notBefore   time.Time
}

// Query implements pbft.Querier.
func (s *Server) Query(q pbft.Query) ([]byte, error) {
	if s.Members() == nil {
		return []byte{answerBusy}, nil
	}
	var req request
	if n, _ := binary.Decode(q.Data, binary.BigEndian, &req); n == 0 || n < len(q.Data) || !s.permits(&req, q.Client) {
		return nil, errStranger
	}
	u := s.uploadFor(req.Member)
	if u.batch == nil || u.first != req.First || u.last != req.Last {
		began := time.Now()
		if began.Before(u.notBefore) {
			return []byte{answerBusy}, nil
		}
		batch, err := s.read(req.First, req.Last)
		*u = upload{req.First, req.Last, batch, time.Now().Add(restFactor * time.Since(began))}
		if err != nil {
			return nil, err
		}
	}
	rest := u.batch[min(req.Offset, uint32(len(u.batch))):]
	if len(rest) > pieceMax {
		return append([]byte{answerMore}, rest[:pieceMax]...), nil
	}
	u.batch = nil
	return append([]byte{answerLast}, rest...), nil
}

func (s *Server) permits(req *request, client message.PublicKey) bool {
	if s.forgers[client] || s.Members().IndexOfKey(req.Member) < 0 {
		return false
	}
	if (crypto.Ed25519{}).Verify(req.Member, permit(s.Genesis, client), req.Signature[:]) {
		return true
	}
	if s.forgers == nil || len(s.forgers) == forgersMax {
		s.forgers = make(map[message.PublicKey]bool)
	}
	s.forgers[client] = true
	return false
}

func (s *Server) uploadFor(member message.PublicKey) *upload {
	if s.uploads == nil {
		s.uploads = make(map[message.PublicKey]*upload)
	}
	if s.uploads[member] == nil {
		s.uploads[member] = new(upload)
	}
	return s.uploads[member]
}

// read returns a batch. It refuses unless the journal has all the heights, so that nobody downloads in vain.
func (s *Server) read(first, last int64) (batch []byte, err error) {
	if from, to := s.Journal.Range(); first < from || last > to {
		return nil, fmt.Errorf("its journal has the heights %d to %d", from, to)
	}
	for height, size := last, 0; height >= first && size < batchTarget; height-- {
		h, err := s.Journal.Height(height)
		if err != nil {
			return nil, fmt.Errorf("it cannot read height %d from its journal", height) // err names local files
		}
		batch = journal.AppendField(batch, encodeEntry(h))
		size += h.Request.Size() + h.Response.Size()
	}
	return batch, nil
}

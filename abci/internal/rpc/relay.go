package rpc

import (
	"context"

	"github.com/twothirds-bft/twothirds/abci/internal/relay"
)

// RelayMethod is the route of package relay, which CometBFT does not have.
const RelayMethod = "twothirds_relay"

// ResultRelay is the result of RelayMethod.
type ResultRelay struct {
	Reports []byte `json:"reports"`
}

// relayer is a Backend that has a mempool.
type relayer interface {
	Relay(ctx context.Context, height int64, items []relay.Item) ([]relay.Report, error)
}

func bindRelay(p *params) action {
	height := p.number("height")
	items, err := relay.DecodeItems(p.bytes("items", asBase64))
	p.check("items", err == nil, "the queue of a gateway")
	return func(ctx context.Context, b Backend) (any, error) {
		r, ok := b.(relayer)
		if !ok {
			return nil, Errorf(codeMethod, "only replicas serve %s", RelayMethod)
		}
		reports, err := r.Relay(ctx, height, items)
		return &ResultRelay{relay.EncodeReports(reports)}, err
	}
}

// Relay serves RelayMethod.
func (r *Replica) Relay(ctx context.Context, height int64, items []relay.Item) ([]relay.Report, error) {
	n, err := r.node()
	if err != nil {
		return nil, err
	}
	return n.Relay(ctx, height, items)
}
